import { isOfSource, type DeviceSetSource } from "../../agentless/model";
import type { Alert } from "../../gen/alert_pb";
import type { Device } from "../../gen/local_pb";
import { customerCode } from "../../lib/customer";
import { needsRenewal, stateOf } from "../../lib/state";

/** The machines of one site or customer. */
export interface Tally {
	/** Empty for those that have none. */
	name: string;
	machines: number;
	online: number;
	offline: number;
	unknown: number;
	alerting: number;
	/** How many of them this technician can know anything about. */
	accessible: number;
	/** How many may have alerts that this technician does not get. */
	hidden: number;
}

/** Counts devices by site or customer, the worst off first; nothing where no machine has one. unlisted are the alerts with more devices than they name. */
export function tally(devices: Device[], by: "site" | "customer", alerting: ReadonlySet<string>, hidden: ReadonlySet<string>, sources: DeviceSetSource[] = [], unlisted: Pick<Alert, "thing" | "moreMachines">[] = []): Tally[] {
	const groups = new Map<string, Tally>();
	const groupOf = (name: string): Tally => {
		const key = by === "customer" ? customerCode(name) : name;
		const g = groups.get(key) ?? { name, machines: 0, online: 0, offline: 0, unknown: 0, alerting: 0, accessible: 0, hidden: 0 };
		groups.set(key, g);
		return g;
	};
	for (const d of devices.filter((d) => !d.revoked)) {
		const g = groupOf(d[by]);
		const state = stateOf(d);
		g.machines++;
		g.online += Number(state === "online");
		g.offline += Number(state === "offline");
		g.unknown += Number(state === "unknown" || needsRenewal(d));
		g.alerting += Number(alerting.has(d.id));
		g.accessible += Number(state !== "no-access");
		g.hidden += Number(hidden.has(d.id));
	}
	for (const s of sources) {
		const g = groupOf(s[by]);
		g.machines += s.devices;
		g.accessible += s.devices;
		g.online += s.counts.online;
		g.offline += s.counts.offline;
		g.unknown += s.counts.unknown;
		g.alerting += [...alerting].filter((id) => isOfSource(id, s)).length + Math.max(0, ...unlisted.flatMap((a) => (a.thing === s.name ? a.moreMachines : [])));
	}
	const all = [...groups.values()].filter((g) => g.accessible > 0);
	all.sort((a, b) => b.alerting - a.alerting || b.offline - a.offline || b.unknown - a.unknown || Number(a.name === "") - Number(b.name === "") || a.name.localeCompare(b.name));
	return all.some((g) => g.name !== "") ? all : [];
}
