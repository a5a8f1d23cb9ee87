import { create } from "@bufbuild/protobuf";
import type { AgentlessRecord, DeviceRecord } from "../gen/catalog_pb";
import { type Device, DeviceSchema } from "../gen/local_pb";
import type { Drawing } from "../ui/Icon";
import type { Tone } from "../ui/parts";

/** A row of the device list: a member, or a device without an agent. */
export type Listed = Device & { agentless?: AgentlessRecord | undefined };

export const isAgentless = (d: { role?: string }): boolean => d.role === "agentless";

/** A NodeID has another length. */
export const isAgentlessId = (id: string): boolean => id.length === 40;

export type PolledState = "online" | "offline" | "unknown";

/** A word of a later version's is not taken for good news. */
export const polledState = (state: string): PolledState => (state === "online" || state === "offline" ? state : "unknown");

export const toneOfPolled = (state: string): Tone => (({ online: "ok", offline: "bad", unknown: "warn" }) as const)[polledState(state)];

export function listedOf(r: DeviceRecord): Listed {
	const { id, name, role, tags, site, customer, addresses } = r;
	const state = polledState(r.state);
	return { ...create(DeviceSchema, { id, name, role, tags, site, customer, addresses, state, online: state === "online", joined: r.joined / 1000n }), agentless: r.agentless };
}

/** Only controllers know these devices, so while none answers, their states are unknown. */
export const unconfirmed = (d: Listed): Listed => ({ ...d, online: false, state: "unknown", agentless: d.agentless && { ...d.agentless, reason: "", poller: "" } });

export function countStates(devices: readonly { state: string }[]): Record<PolledState, number> {
	const counts = { online: 0, offline: 0, unknown: 0 };
	for (const d of devices) {
		counts[polledState(d.state)]++;
	}
	return counts;
}

const other = { path: "M4 7h16v10H4zM8 12h.2M12 12h4" };

const icons = new Map<string, Drawing>([
	["switch", { path: "M2.500 8h19v8h-19zM6 11v2M9.500 11v2M13 11v2M17.800 12h.2" }],
	["printer", { path: "M7 9V4h10v5M7 17H4V9h16v8h-3M7 14h10v6H7z" }],
	["ups", { path: "M3 7h16v10H3zM21.500 10.500v3M12 9.500 9.500 12h3L10 14.500" }],
	["storage", { path: "M5 6c0-3.300 14-3.300 14 0s-14 3.300-14 0v12c0 3.300 14 3.300 14 0V6M5 12c0 3.300 14 3.300 14 0" }],
	["server", { path: "M4 4h16v7H4zM4 13h16v7H4zM7.500 7.500h.2M7.500 16.500h.2" }],
	["vm", "mesh"],
	["sensor", "gauge"],
	["service", "globe"],
]);

export const iconOfClass = (name = ""): Drawing => icons.get(name) ?? other;
