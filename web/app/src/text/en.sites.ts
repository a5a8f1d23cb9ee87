export const sites = {
	inviteGateway: "Invite a gateway",
	states: {
		ready: "reachable",
		degraded: "needs attention",
		"no-lan": "LAN unreachable",
		offline: "offline",
		"no-access": "no access",
		"no-gateway": "no gateway",
		unknown: "unknown",
		connected: "connected",
		idle: "idle",
		never: "not connected",
		expired: "expired",
	},
	gains: (who: string) => `${who} gains:`,
	loses: (who: string) => `${who} loses:`,
	allPorts: "all ports",
};

export const hosts = {
	noFiles: "Files cannot be uploaded to a LAN host",
};

export const clients = {
	gateway: "Gateway",
	handshake: "Last handshake",
	revokeWhat: "Its configuration stops working immediately. To come back, it has to be added again.",
};
