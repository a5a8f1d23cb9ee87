import { s } from "./en.plural";

const devices = (n: number): string => `${n} device${s(n)} without an agent`;

export const agentless = {
	role: "Agentless",
	classes: {
		switch: "Switch",
		router: "Router",
		firewall: "Firewall",
		"access point": "Access point",
		printer: "Printer",
		ups: "UPS",
		pdu: "PDU",
		storage: "Storage",
		server: "Server",
		vm: "Virtual machine",
		sensor: "Sensor",
		service: "Service",
		other: "Other device",
	},
	devices,
	countOf: { sensor: (n: number) => `${n} sensor${s(n)}`, vm: (n: number) => `${n} virtual machine${s(n)}` },
	details: { area: "Area", model: "Model", firmware: "Firmware", size: "Size", zone: "Zone", host: "Host", source: "Source" },
	/** A rule that fires for many devices of one source; undefined where the node's words do. */
	alerting: (rule: string, n: number, source: string): string | undefined => (rule === "DeviceDown" ? `${n} device${s(n)} of ${source} ${n === 1 ? "is" : "are"} offline` : undefined),
	lastSeen: "Last seen",
	drift: "drift",
	offline: (n: number, name: string) => (n === 1 ? `${name} is offline` : `${devices(n)} are offline`),
	unknown: (n: number, name: string) => `The status of ${n === 1 ? name : devices(n)} is unknown`,
	seeSources: "The Sources page says why.",
	/** By the annotation "advice" of a device that is down although something has answered. */
	advice: {
		credentials: "It answers, but refuses the login. Check the credentials of its source.",
		service: "It answers, but not as it should. Read the log of its service.",
		port: "Check that its service runs and uses that port, and that no firewall rejects the poller.",
		name: "Check the name in its source, and the DNS server of its poller.",
		certificate: "It answers, but its certificate is not accepted. Renew the certificate or correct the source.",
		other: "Remove the cause that the alert names, then test its source.",
	},
	lookThere: "Look for the cause on the management page of the device.",
	unlisted: "No controller answers, so devices without an agent are missing here, or their status is unknown.",
	source: "Source",
	kind: "Kind",
	target: "Target",
	poller: "Poller",
	noPoller: "none known",
	add: "Add source",
	test: "Test",
	testIt: (name: string) => `Test ${name}`,
	testing: "Polling once…",
	passed: (poller: string) => `The test from ${poller} passed.`,
	failed: (poller: string) => `The test from ${poller} failed.`,
	notPolled: (poller: string) => `${poller} could not poll it.`,
	unread: (section: string, why: string) => `Could not read ${section}: ${why}`,
	every: (ms: number) =>
		ms % 3_600_000 === 0 ? (ms === 3_600_000 ? "Every hour" : `Every ${ms / 3_600_000} hours`) : ms % 60_000 === 0 ? (ms === 60_000 ? "Every minute" : `Every ${ms / 60_000} minutes`) : `Every ${ms / 1000} s`,
};
