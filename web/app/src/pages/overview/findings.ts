import { isAgentlessId, isOfSource, type Listed, listOf, type DeviceSetSource } from "../../agentless/model";
import { doubtOf, isFiring, isSilenced, nodesOf, toneOfSeverity } from "../../alerts/state";
import { problemOf } from "../../api/fault";
import type { Polled } from "../../api/polled";
import type { Alert, ListAlertsResponse } from "../../gen/alert_pb";
import type { Device, Problem } from "../../gen/local_pb";
import type { Site } from "../../gen/site_pb";
import { customerCode, distinctCustomers, shortSite } from "../../lib/customer";
import { outageIn } from "../../lib/outage";
import { href, hrefWith } from "../../lib/router";
import { needsRenewal, stateOf, toneOf } from "../../lib/state";
import type { Text } from "../../text";
import { alertWords, isDown } from "../../text/alert";
import { errorLine } from "../../text/error";
import { problemWords } from "../../text/problem";
import { plain } from "../../text/said";

/** Something that is wrong, be it a problem of the mesh or an alert. */
export interface Finding {
	key: string;
	tone: "bad" | "warn" | "off";
	what: string;
	next?: string;
	/** The labels of the customers that it concerns. */
	customers?: string[];
	/** The site, and who has acknowledged it. */
	where?: string;
	since?: number;
	to?: string;
}

/** What only an admin can put right: others are told whom to ask. */
const forAdmins = new Set([
	"one-controller", "one-voter", "two-voters", "controllers-full", "near-limit", "few-open-files", "same-key", "log-differs", "history-differs",
	"admin-on-controller", "one-admin", "audit-contradicted", "audit-refuted", "audit-unsettled",
]);

export const isWrong = (p: Problem): boolean => p.severity !== "info";

/** Whether a list of customers' codes has one. The empty list stands for all. */
const isAmong = (code: string, codes = ""): boolean => codes === "" || codes.split(", ").includes(code);

/** The problems that concern a customer: those of their machines and sites, and those of the provider's own, on which all depend. */
export function problemsOf(problems: Problem[], code: string, members: Device[], sites: Pick<Site, "name" | "label">[]): Problem[] {
	const customerOf = new Map(members.filter((d) => !d.revoked).map((d) => [d.name, customerCode(d.customer)]));
	return problems.flatMap((p) => {
		switch (p.code) {
			case "devices-offline": {
				const names = members.filter((d) => customerOf.get(d.name) === code && stateOf(d) === "offline" && toneOf(d) === "bad").map((d) => d.name);
				const [target = ""] = names;
				return names.length > 1 ? { ...p, args: [String(names.length), names.slice(0, 3).join(", ")] } : target === "" ? [] : { ...p, code: "device-offline", target, args: [target] };
			}
			case "members-expired": {
				const names = members.filter((d) => customerOf.get(d.name) === code && needsRenewal(d)).map((d) => d.name);
				const [first] = names;
				return first === undefined ? [] : { ...p, args: [names.slice(0, 3).join(", ") + (names.length > 3 ? ", …" : ""), first] };
			}
			case "site-unreachable":
			case "gateway-failed-over":
				return sites.some((s) => s.name === p.args[0] || s.label === p.args[0]) ? p : [];
			case "receiver-failing":
				return isAmong(code, p.args[2]) ? p : [];
			case "alerts-unrouted":
				return isAmong(code, p.args[0]) ? { ...p, args: [p.args[0] ? code : ""] } : [];
			case "device-offline":
			case "device-never-up":
				return customerOf.get(p.target) === code ? p : [];
			default:
				return (customerOf.get(p.target) || code) === code ? p : [];
		}
	});
}

const order = { bad: 0, warn: 1, off: 2 };

/**
 * All that is wrong, the worst first and nothing twice. Among equals the mesh's
 * own problems lead, since alerts depend on it, and acknowledged alerts come last.
 */
export function findingsOf(problems: Problem[], alerts: Polled<ListAlertsResponse>, admin: boolean, t: Text, agentless: Listed[] = [], sources: DeviceSetSource[] = []): Finding[] {
	const firing = alerts.data?.alerts.filter(isFiring) ?? [];
	const down = new Set(firing.filter(isDown).flatMap((a) => (a.node === "" ? a.machines : [a]).flatMap((m) => (isAgentlessId(m.node) ? [] : m.device))));
	const alerted = (p: Problem): boolean =>
		p.code === "devices-offline" ? down.size >= Number(p.args[0]) : (p.code === "device-offline" || p.code === "controller-down") && down.has(p.target);
	// An outage of the controllers is a finding already.
	const isImplied = (p: Problem): boolean => p.code === "delivery-unknown" && doubtOf(alerts) === "unanswered";
	const loud = firing.filter((a) => !isSilenced(a));
	const silenced = firing.length - loud.length;
	const wrong = problems.filter((p) => isWrong(p) && !alerted(p) && !isImplied(p));
	const isUnrouted = (p: Problem): boolean => p.code === "alerts-unrouted" || p.code === "own-unrouted";
	const all = [
		...wrong.filter((p) => !isUnrouted(p)).map((p) => ofProblem(p, admin, t)),
		...ofDoubt(alerts, problems, t),
		...ofAlerts(loud.filter((a) => a.acknowledgedBy === ""), t),
		...ofAlerts(loud.filter((a) => a.acknowledgedBy !== ""), t),
		...ofAgentless(agentless, firing, t),
		...ofSources(sources, firing, t),
		// A missing route can last, and must not keep what is new out of the headline.
		...wrong.filter(isUnrouted).map((p) => ofProblem(p, admin, t)),
	];
	if (silenced > 0) {
		all.push({ key: "silenced", tone: "off", what: t.fleet.silenced(silenced), next: t.fleet.silencedHint, to: href("alerts") });
	}
	return all.sort((a, b) => order[a.tone] - order[b.tone]);
}

/** Puts the items that have the same key together, in the order in which the keys first occur. */
function grouped<T>(items: T[], keyOf: (item: T) => string): [first: T, ...others: T[]][] {
	const groups = new Map<string, [T, ...T[]]>();
	for (const item of items) {
		const key = keyOf(item);
		const group = groups.get(key);
		if (group === undefined) {
			groups.set(key, [item]);
		} else {
			group.push(item);
		}
	}
	return [...groups.values()];
}

/** Each customer's devices without an agent that are not online, unless an alert says so already. */
function ofAgentless(devices: Listed[], firing: Alert[], t: Text): Finding[] {
	const alerted = new Set(firing.filter(isDown).flatMap(nodesOf));
	return (["offline", "unknown"] as const).flatMap((state): Finding[] => {
		const unalerted = devices.filter((d) => d.state === state && !alerted.has(d.id));
		return grouped(unalerted, (d) => customerCode(d.customer)).map(([first, ...others]) => {
			const what = t.agentless[state](others.length + 1, first.name);
			const about = others.length === 0 ? { next: plain(first.agentless?.reason ?? ""), to: href("devices", first.id) } : { next: t.agentless.seeSources, to: href("sources") };
			return { key: `agentless ${state} ${first.customer}`, tone: "warn", what, customers: [first.customer], ...about };
		});
	});
}

/** A broker or an account that is not online is one finding. Of the others, the devices that are not online, unless alerts name them all. */
function ofSources(sources: DeviceSetSource[], firing: Alert[], t: Text): Finding[] {
	const down = firing.filter(isDown);
	const alerted = down.flatMap(nodesOf);
	return sources.flatMap((s): Finding[] => {
		if (s.state !== "online") {
			const what = t.agentless[s.state === "offline" ? "offline" : "unknown"](1, s.name);
			return alerted.includes(s.id) ? [] : [{ key: s.id, tone: "warn", what, customers: [s.customer], next: plain(s.reason), to: hrefWith("sources", { q: s.name }) }];
		}
		const unlisted = down.reduce((n, a) => n + (a.thing === s.name ? a.moreMachines : 0), 0);
		const named = { offline: alerted.filter((id) => isOfSource(id, s)).length + unlisted, unknown: 0 };
		return (["offline", "unknown"] as const)
			.filter((state) => s.counts[state] > named[state])
			.map((state) => ({ key: `${s.id} ${state}`, tone: "warn", what: `${s.name}: ${t.agentless.countOf[s.class](s.counts[state])} ${t.state[state]}`, customers: [s.customer], to: listOf(s, state) }));
	});
}

function ofProblem(p: Problem, admin: boolean, t: Text): Finding {
	const [what, next] = problemWords(p, t);
	return {
		key: `${p.code} ${p.target} ${p.args}`,
		tone: toneOfSeverity(p.severity),
		what,
		next: !admin && forAdmins.has(p.code) ? t.overview.askAdmin : next,
		since: Number(p.since),
		to: pageAbout(p),
	};
}

function pageAbout(p: Problem): string | undefined {
	switch (p.code) {
		case "devices-offline":
			return hrefWith("devices", { state: "offline" });
		case "long-window":
			return href("alerts", "silences");
		case "receiver-failing":
		case "alerts-unrouted":
		case "own-unrouted":
		case "notify-impaired":
			return href("alerts", "receivers");
		case "report-unsent":
			return href("reports");
		case "site-unreachable":
		case "gateway-failed-over":
			return href("sites", p.args[0] ?? "");
		default:
			return p.target === "" ? undefined : href("devices", p.target, "path");
	}
}

function ofDoubt(alerts: Polled<ListAlertsResponse>, problems: Problem[], t: Text): Finding[] {
	const finding = (what: string, next?: string): Finding[] => [{ key: "unchecked", tone: "warn", what, next, to: href("alerts") }];
	switch (doubtOf(alerts)) {
		case "unanswered":
			return finding(t.fleet.unchecked, outageIn(problems) ? t.fleet.uncheckedHint : errorLine(problemOf(alerts.error), t));
		case "overdue":
			return finding(t.fleet.notAllChecked, t.fleet.overdue);
		case "incomplete":
			return finding(t.fleet.notAllChecked, alerts.data?.problems[0]);
		default:
			return [];
	}
}

/** An alert for machines that went down together can have several customers. */
const customersOf = (a: Alert): string[] => distinctCustomers([a.customer, ...a.machines.map((m) => m.customer)]);

/** One finding for all alerts that have the same rule, severity and customer. */
function ofAlerts(alerts: Alert[], t: Text): Finding[] {
	const keyOf = (a: Alert): string => [a.name, a.severity, ...customersOf(a).map(customerCode)].join(" ");
	return grouped(alerts, keyOf).map(([a, ...others]) => {
		const [what, next, details] = alertWords(a, t);
		const alone = others.length === 0;
		// The page of alerts compares text, so a label finds them all only if all spell it alike.
		const label = others.every((other) => other.customer === a.customer) ? a.customer : "";
		return {
			key: a.id,
			tone: toneOfSeverity(a.severity),
			what: alone ? what : t.fleet.andMore(what, others.length),
			next: alone && details ? `${next} (${details})` : next,
			customers: customersOf(a),
			where: [alone && shortSite(a.site, a.customer), a.acknowledgedBy && t.alerts.acknowledgedBy(a.acknowledgedBy)].filter(Boolean).join(" · "),
			since: Number(a.since),
			to: alone && a.node !== "" ? href("devices", a.node) : hrefWith("alerts", { q: `${a.name} ${label}`.trim() }),
		};
	});
}
