import type { Polled } from "../api/polled";
import type { Alert, ListAlertsResponse } from "../gen/alert_pb";

/** The machines that an alert is about. */
export const nodesOf = (a: Alert): string[] => (a.node === "" ? a.machines.map((m) => m.node) : [a.node]);

/** Of a grouped alert, which lists only so many. */
export const machineCount = (a: Alert): number => a.machines.length + a.moreMachines;

export const isFiring = (a: Alert): boolean => a.state === "firing";
export const isSilenced = (a: Alert): boolean => a.silencedUntil > 0n;

/** A severity of a rule's own counts as a warning. */
export const toneOfSeverity = (severity: string): "bad" | "warn" | "off" => (severity === "critical" ? "bad" : severity === "info" ? "off" : "warn");

const overdue = 10 * 60_000;

/** Why a list without alerts would prove nothing; undefined where it would. */
export function doubtOf({ data, at, error }: Polled<ListAlertsResponse>): "waiting" | "unanswered" | "overdue" | "incomplete" | undefined {
	if (error !== undefined) {
		return "unanswered";
	}
	if (data?.problems.length) {
		return "incomplete";
	}
	if (data === undefined || data.evaluatedAt === 0n) {
		return "waiting";
	}
	return at - Number(data.evaluatedAt) > overdue ? "overdue" : undefined;
}

export const isChecked = (alerts: Polled<ListAlertsResponse>): boolean => doubtOf(alerts) === undefined;

/** For each machine that has alerts firing: how many, and the severity of the worst, which is listed first. */
export function firingByNode(alerts: Alert[]): Map<string, { count: number; severity: string }> {
	const by = new Map<string, { count: number; severity: string }>();
	for (const a of alerts.filter(isFiring)) {
		for (const node of nodesOf(a)) {
			const { count = 0, severity = a.severity } = by.get(node) ?? {};
			by.set(node, { count: count + 1, severity });
		}
	}
	return by;
}

/** For each site or customer that has alerts firing: how many, and their colour. keyOf gives one key to all labels of a customer. */
export function firingBy(alerts: Alert[], by: "site" | "customer", keyOf = (label: string): string => label): Map<string, { count: number; tone: "bad" | "warn" }> {
	const groups = new Map<string, { count: number; tone: "bad" | "warn" }>();
	for (const a of alerts.filter(isFiring)) {
		const places = a.node === "" && a.machines.length > 0 ? a.machines : [a];
		for (const key of new Set(places.map((place) => keyOf(place[by])))) {
			const { count = 0, tone = "warn" } = groups.get(key) ?? {};
			groups.set(key, { count: count + 1, tone: a.severity === "critical" ? "bad" : tone });
		}
	}
	return groups;
}
