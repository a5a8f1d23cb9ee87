import { create } from "@bufbuild/protobuf";
import type { AgentlessRecord, DeviceRecord } from "../gen/catalog_pb";
import { type Device, DeviceSchema } from "../gen/local_pb";
import type { SourceStatus } from "../gen/status_pb";
import { hrefWith } from "../lib/router";
import type { Drawing } from "../ui/Icon";
import type { Tone } from "../ui/parts";

/** A row of the device list: a member, or a device without an agent. */
export type Listed = Device & { agentless?: AgentlessRecord | undefined };

export const isAgentless = (d: { role?: string }): boolean => d.role === "agentless";

/** A NodeID has another length. */
export const isAgentlessId = (id: string): boolean => id.length === 40;

/** A machine that somebody has stopped is offline to the node, and no fault. */
export const polledStates = ["online", "offline", "stopped", "unknown"] as const;
export type PolledState = (typeof polledStates)[number];

/** A word of a later version's is not taken for good news. */
export const polledState = (state: string): PolledState => polledStates.find((known) => known === state) ?? "unknown";

export const toneOfPolled = (state: string): Tone => (({ online: "ok", offline: "bad", stopped: "off", unknown: "warn" }) as const)[polledState(state)];

export function listedOf(r: DeviceRecord): Listed {
	const { id, name, role, tags, site, customer, addresses } = r;
	const state = r.state === "offline" && r.agentless?.stopped ? "stopped" : polledState(r.state);
	return { ...create(DeviceSchema, { id, name, role, tags, site, customer, addresses, state, online: state === "online", joined: r.joined / 1000n }), agentless: r.agentless };
}

/** Only controllers know these devices, so while none answers, their states are unknown. */
export const unconfirmed = (d: Listed): Listed => ({ ...d, online: false, state: "unknown", agentless: d.agentless && { ...d.agentless, reason: "", poller: "" } });

export function countStates(devices: readonly { state: string }[]): Record<PolledState, number> {
	const counts = { online: 0, offline: 0, stopped: 0, unknown: 0 };
	for (const d of devices) {
		counts[polledState(d.state)]++;
	}
	return counts;
}

/** The classes that come by the thousand, and have lists of their own. */
export const deviceSetClasses = ["vm", "sensor"] as const;
export type DeviceSetClass = (typeof deviceSetClasses)[number];

/** A broker or an account, with the number of its devices in each state. */
export interface DeviceSetSource {
	/** The ID that its own alerts have. */
	id: string;
	name: string;
	class: DeviceSetClass;
	site: string;
	customer: string;
	state: PolledState;
	reason: string;
	devices: number;
	counts: Record<PolledState, number>;
}

export function deviceSetSourceOf(s: SourceStatus): DeviceSetSource {
	const { name = "", kind, site = "", customer = "" } = s.source ?? {};
	const state = polledState(s.state);
	const { online = 0, offline = 0, stopped = 0 } = state === "online" ? s.states : {};
	const counts = { online, offline, stopped, unknown: Math.max(s.devices - online - offline - stopped, 0) };
	return { id: s.device, name, class: kind === "mqtt" ? "sensor" : "vm", site, customer, state, reason: s.reason, devices: s.devices, counts };
}

export const devicesOf = (sources: readonly DeviceSetSource[] = [], state?: PolledState): number => sources.reduce((n, s) => n + (state ? s.counts[state] : s.devices), 0);

/** A device's ID begins with its source's. */
export const isOfSource = (device: string, source: DeviceSetSource): boolean => device !== source.id && isAgentlessId(device) && device.slice(0, sourceIdLength) === source.id.slice(0, sourceIdLength);
const sourceIdLength = 16;

/** The list of a source's devices. */
export const listOf = (s: DeviceSetSource, state?: PolledState): string => hrefWith("devices", { class: s.class, source: s.name, state });

/** Other devices are behind one of these classes. */
export const forwards = (name = ""): boolean => ["switch", "router", "firewall"].includes(name);

const other = { path: "M4 7h16v10H4zM8 12h.2M12 12h4" };

const icons = new Map<string, Drawing>([
	["switch", { path: "M2.500 8h19v8h-19zM6 11v2M9.500 11v2M13 11v2M17.800 12h.2" }],
	["router", { path: "M3 13h18v6H3zM7 13V6M17 13V6M6.500 16h.2M10 16h.2" }],
	["firewall", { path: "M3 6h18v12H3zM3 10h18M3 14h18M9 6v4M15 6v4M12 10v4M9 14v4M15 14v4" }],
	["access point", { path: "M4 10a11.300 11.300 0 0 1 16 0M7.500 13.500a6.400 6.400 0 0 1 9 0M12 17.500h.2" }],
	["pdu", { path: "M2.500 8h19v8h-19zM6.500 11v2M9 11v2M15 11v2M17.500 11v2" }],
	["printer", { path: "M7 9V4h10v5M7 17H4V9h16v8h-3M7 14h10v6H7z" }],
	["ups", { path: "M3 7h16v10H3zM21.500 10.500v3M12 9.500 9.500 12h3L10 14.500" }],
	["storage", { path: "M5 6c0-3.300 14-3.300 14 0s-14 3.300-14 0v12c0 3.300 14 3.300 14 0V6M5 12c0 3.300 14 3.300 14 0" }],
	["server", { path: "M4 4h16v7H4zM4 13h16v7H4zM7.500 7.500h.2M7.500 16.500h.2" }],
	["vm", "mesh"],
	["sensor", "gauge"],
	["service", "globe"],
]);

export const iconOfClass = (name = ""): Drawing => icons.get(name) ?? other;
