import type { Customer } from "../../gen/customers_pb";
import { type DevicePosture, PostureState } from "../../gen/posture_pb";

/** How a customer can be doing, the worst first, each with its tone. */
export const standings = { critical: "bad", alerts: "warn", leaving: "warn", unknown: "warn", left: "", empty: "", offline: "", well: "ok" } as const;

/** Only a customer whose machines all answer, and whose alerts were counted, is well. */
export function standingOf(c: Pick<Customer, "alerts" | "machines" | "online" | "unknown" | "profile"> & { isCritical?: boolean }): keyof typeof standings {
	if (c.profile?.offboarding) {
		return c.profile.offboarded ? "left" : "leaving";
	}
	if (c.alerts) {
		return c.isCritical ? "critical" : "alerts";
	}
	if (c.machines === 0) {
		return "empty";
	}
	if (c.alerts === undefined || c.unknown > 0) {
		return "unknown";
	}
	return c.online < c.machines ? "offline" : "well";
}

/** The mean of the scores that there are, and the checks that fail, the commonest first. */
export function postureTally(devices: DevicePosture[]): { score: number | undefined; unscored: number; failing: [check: string, on: DevicePosture[]][] } {
	const scores = devices.flatMap((d) => d.score ?? []);
	const failing = new Map<string, DevicePosture[]>();
	for (const d of devices) {
		for (const { id } of d.checks.filter((c) => c.state === PostureState.FAIL)) {
			failing.set(id, [...(failing.get(id) ?? []), d]);
		}
	}
	return {
		score: scores.length === 0 ? undefined : Math.floor(scores.reduce((a, b) => a + b) / scores.length),
		unscored: devices.length - scores.length,
		failing: [...failing].sort((a, b) => b[1].length - a[1].length),
	};
}
