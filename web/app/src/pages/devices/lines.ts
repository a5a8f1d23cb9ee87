import { useMemo } from "react";
import type { Listed } from "../../agentless/model";
import { firingByNode, isChecked, toneOfSeverity } from "../../alerts/state";
import { useAlerts, useIsTechnician } from "../../api/fleet";
import { usePolled } from "../../api/polled";
import type { DeviceSummary } from "../../gen/catalog_pb";
import type { Updates } from "../../gen/inventory_pb";
import { toneOf } from "../../lib/state";
import { askForSummaries, summariesKey } from "./summaries";

/** A row of the list: a device with what controllers know of it. */
export type Line = Listed & {
	summary: DeviceSummary | undefined;
	firing: { count: number; severity: string } | undefined;
	/** It is online, its readings are fresh, and rules were just checked without an alert on it. */
	healthy: boolean;
};

// Readings come every minute.
const freshFor = 5 * 60_000;
const listsFreshFor = 7 * 86_400_000;

export function useLines(devices: Listed[]): { lines: Line[]; unanswered: boolean } {
	const alerts = useAlerts();
	const checked = isChecked(alerts);
	const { data, at, error } = usePolled(summariesKey, askForSummaries, { every: (last) => (last.byId.size > 500 ? 60_000 : 10_000), enabled: useIsTechnician() });
	const unanswered = error !== undefined || Boolean(data?.noInventory);
	const lines = useMemo(() => {
		const byNode = firingByNode(alerts.data?.alerts ?? []);
		return devices.map((d): Line => {
			const summary = unanswered ? undefined : data?.byId.get(d.id);
			const firing = byNode.get(d.id);
			return { ...d, summary, firing, healthy: d.online && checked && !firing && at - Number(summary?.readings?.time ?? 0) < freshFor };
		});
	}, [devices, data, at, unanswered, alerts.data, checked]);
	return { lines, unanswered };
}

/** "Debian 12.5", "Windows 11 Pro" or "macOS 15.6". */
export function systemOf(d: Line): string {
	const os = d.summary?.inventory?.os;
	if (!os?.name) {
		return d.os;
	}
	return os.name === "windows" || os.name === "macos" ? os.prettyName || os.name : `${os.name.charAt(0).toUpperCase()}${os.name.slice(1)} ${os.version}`.trim();
}

/** Sorts the worst first. */
export function urgencyOf(d: Line): number {
	const tones = [d.firing && toneOfSeverity(d.firing.severity), toneOf(d)];
	return tones.includes("bad") ? 0 : tones.includes("warn") ? 1 : d.healthy ? 3 : 2;
}

/** Whether more security updates may be waiting than the machine counts. */
export const mayHaveMore = (u: Updates, now: number): boolean => u.securityUnknown || now - Number(u.listsTime) > listsFreshFor;
