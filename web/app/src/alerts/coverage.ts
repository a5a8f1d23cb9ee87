import { isAgentless } from "../agentless/model";
import type { Device } from "../gen/local_pb";
import type { Adjustment } from "../gen/threshold_pb";
import type { Text } from "../text";

/** Which machines' alerts a technician gets. An empty list says nothing about the others. */
export interface Coverage {
	readable: number;
	hidden: ReadonlySet<string>;
	/** The rules that are switched off for some of them. */
	switchedOff?: Adjustment[];
}

/** Any verb but ping lets a technician read a machine, and so do a mandate and a grant of "monitor". Private machines and clients have no alerts. Of the devices without an agent, only readable ones are listed. */
export function coverageOf(devices: Device[], places: { device: string; verbs: string[] }[], deviceSetSources = 0): Coverage {
	const granted = new Set(places.filter((p) => p.verbs.some((v) => v !== "ping")).map((p) => p.device));
	const monitored = devices.filter((d) => !d.revoked && d.ownership !== "byod" && d.role !== "client");
	const hidden = new Set(monitored.filter((d) => !granted.has(d.id) && !d.monitored && !isAgentless(d)).map((d) => d.id));
	return { readable: monitored.length - hidden.size + deviceSetSources, hidden };
}

/** What to say in place of an all-clear; undefined where all machines are covered. */
export function caveatOf(coverage: Coverage | undefined, t: Text): { what: string; next?: string } | undefined {
	if (coverage === undefined) {
		return { what: t.fleet.checking };
	}
	const off = coverage.switchedOff?.length ? t.alerts.rulesOff([...new Set(coverage.switchedOff.map((a) => a.rule))].join(", ")) : undefined;
	if (coverage.hidden.size === 0) {
		return off === undefined ? undefined : { what: t.alerts.noneButOff, next: off };
	}
	return { what: coverage.readable === 0 ? t.alerts.noAccess : t.alerts.noneOfYours, next: [t.alerts.hidden(coverage.hidden.size), off].filter(Boolean).join(" ") };
}
