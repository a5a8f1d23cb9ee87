import type { Row } from "../gen/snapshots_pb";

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
	if (!["ok", "slow", "shrunk"].includes(r.state)) {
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

/** What is the matter with a backup, as the overview counts it. "doubtful" ones exist, but are not known to restore. */
export function faultOf(r: Row, now: number): "failed" | "missing" | "unknown" | "doubtful" | undefined {
	const [state, tone] = standing(r, now);
	if (state === "failed" || state === "partial") {
		return "failed";
	}
	if (tone === "ok" || tone === "off") {
		return undefined;
	}
	if (state === "overdue" || state === "never") {
		return r.unreported ? "unknown" : "missing";
	}
	return tone === "warn" ? "doubtful" : "unknown";
}
