import type { Text } from ".";

export const sites: Text["sites"] = {
	inviteGateway: "Gateway einladen",
	states: {
		ready: "erreichbar",
		degraded: "eingeschränkt",
		"no-lan": "LAN nicht erreichbar",
		offline: "offline",
		"no-access": "kein Zugriff",
		"no-gateway": "kein Gateway",
		unknown: "unbekannt",
		connected: "verbunden",
		idle: "inaktiv",
		never: "nicht verbunden",
		expired: "abgelaufen",
	},
	gains: (who) => `${who} erhält:`,
	loses: (who) => `${who} verliert:`,
	allPorts: "alle Ports",
};

export const hosts: Text["hosts"] = {
	noFiles: "Auf einen Host im LAN lassen sich keine Dateien hochladen",
};

export const clients: Text["clients"] = {
	gateway: "Gateway",
	handshake: "Letzter Handshake",
	revokeWhat: "Seine Konfiguration wird sofort ungültig. Für einen neuen Zugang müssen Sie ihn neu anlegen.",
};
