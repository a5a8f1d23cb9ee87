import { useMemo } from "react";
import { type Polled, usePolled } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import type { ListResponse, Row } from "../../gen/snapshots_pb";
import { useOfCustomer } from "../../lib/customer";

/** The node's list, and the rows of the chosen customer in it, retired ones too. */
export function useBackups(every: number): { list: Polled<ListResponse>; rows: Row[] } {
	const enabled = Boolean(useWhoami().data?.technician);
	const list = usePolled(["backups", "list"], async (call) => (await import("./service")).snapshots.list({ retired: true }, call), { every, enabled });
	const ofCustomer = useOfCustomer();
	return { list, rows: useMemo(() => list.data?.rows.filter((r) => ofCustomer(r.customer)) ?? [], [list.data, ofCustomer]) };
}

/** The colours of rows, the worst first. */
export const tones = ["bad", "warn", "ok", "off"] as const;
type Tone = (typeof tones)[number];

export const tooSlow = (r: Row): boolean => r.maxRestoreSeconds > 0n && r.restoreSeconds > r.maxRestoreSeconds;

/** The word and the colour of a row. An answer that has grown old does not stay green. */
export function standing(r: Row, now: number): [state: string, tone: Tone] {
	const late = now > r.due;
	if (r.retired) {
		return ["retired", "off"];
	}
	if (r.state !== "ok") {
		return [r.state, r.state === "unverified" || (r.state === "never" && !late) ? "warn" : "bad"];
	}
	if (late) {
		return ["overdue", "bad"];
	}
	if (r.shrunkFrom > 0n) {
		return ["shrunk", "warn"];
	}
	if (r.maxRestoreSeconds > 0n && r.restoreSeconds === 0n) {
		return ["unverified", "warn"];
	}
	return tooSlow(r) ? ["slow", "warn"] : ["ok", "ok"];
}

export function tally(rows: Row[], now: number): Record<Tone, number> {
	const counts = { bad: 0, warn: 0, ok: 0, off: 0 };
	for (const r of rows) {
		counts[standing(r, now)[1]]++;
	}
	return counts;
}
