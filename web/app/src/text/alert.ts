import { isAgentlessId } from "../agentless/model";
import { machineCount } from "../alerts/state";
import type { Alert } from "../gen/alert_pb";
import { shortSite } from "../lib/customer";
import type { Text } from ".";
import { adviceForConsole } from "./en.rules";
import type { Told } from "./en.said";
import { plain } from "./said";
import { word } from "./word";

/** Whether it is about devices that are not online. */
export const isDown = (a: Alert): boolean => ["MachineDown", "DeviceDown", "NoPoller", "SourceDown", "SensorSilent"].includes(a.name) || (a.machines.length > 0 && a.cause !== "source");

const named = 3;

/** What is wrong and what to do: in the page's language for a default rule, else in the words of whoever wrote the rule. */
export function alertWords(a: Alert, t: Text): Told {
	const [what, next, details] = t.alerts.deadline(a) ?? ruleWords(a, t);
	const operations = a.operations.map((o) => plain(o.name) || "…").join(", ");
	const title = operations !== "" || a.criticalComponent ? `${what}; ${t.alerts.affects(operations)}` : what;
	return details ? [title, next, details] : [title, next];
}

function ruleWords(a: Alert, t: Text): Told {
	if (a.defaultRule && a.labels.search) {
		return t.alerts.matchesSearch(plain(a.device), plain(a.labels.search));
	}
	const sentence = a.defaultRule || a.name === "ControllerStorageFailing" ? t.rule(a.name) : undefined;
	if (a.cause === "source") {
		return sourceWords(a, sentence !== undefined, t);
	}
	const told = a.machines.length > 1 ? groupWords(a, t) : sentence?.(plain(a.machines[0]?.device ?? a.device), plain(a.thing), a.value);
	if (!told) return [plain(a.summary), (a.defaultRule && agentlessAdvice(a, t)) || adviceOf(a, t)];
	const what = told[0];
	const action = agentlessAdvice(a, t) ?? told[1];
	return [what + (a.unpolled > 0 ? `; ${t.alerts.leftUnpolled(a.unpolled)}` : "") + thresholdWords(a, t), action, a.annotations.output && plain(a.annotations.output)];
}

/** The advice of an alert's rule. That of a default rule names pages, and no commands. */
function adviceOf(a: Alert, t: Text): string {
	const own = t.rule(a.name)?.("", "", a.value)[1] ?? (Object.hasOwn(adviceForConsole, a.name) ? adviceForConsole[a.name] : undefined);
	return (a.defaultRule && own) || plain(a.action);
}

/** What to do where the advice of the rule does not fit a device without an agent. */
function agentlessAdvice(a: Alert, t: Text): string | undefined {
	if (isAgentlessId(a.node) && ["MemoryLow", "CPUBusy"].includes(a.name)) {
		return t.agentless.lookThere; // it has no live view
	}
	const code = a.annotations.advice;
	if (code === undefined) {
		return undefined;
	}
	return Object.hasOwn(t.agentless.advice, code) ? word(t.agentless.advice, code) : plain(a.action);
}

/** A threshold with its unit. */
export const quantity = (value: number, unit: string, t: Text): string => `${String(value).replace(".", t.common.decimal)} ${word(t.alerts.units, unit)}`.trim();

/** The adjusted threshold that an alert went by, and for what it was set. */
export const thresholdOf = ({ threshold, thresholdUnit }: Alert, t: Text): string =>
	threshold ? t.alerts.threshold(quantity(threshold.value ?? 0, thresholdUnit, t), word(t.alerts.setFor, threshold.on)) : "";

/** An alert with the annotation shows its threshold apart from its summary. */
const thresholdWords = (a: Alert, t: Text): string => (a.threshold && !a.annotations.threshold ? ` (${thresholdOf(a, t)})` : "");

/** All devices of one source for which a rule fires. The node's words are English, and right for any rule. */
function sourceWords(a: Alert, translated: boolean, t: Text): Told {
	const told = translated ? t.agentless.alerting(a.name, machineCount(a), plain(a.thing)) : undefined;
	return [told || plain(a.summary), adviceOf(a, t)];
}

function groupWords(a: Alert, t: Text): Told {
	const w = t.alerts;
	const all = a.machines.filter((m) => a.cause !== "switch" || !m.head);
	const count = all.length + a.moreMachines;
	const newest = all.toSorted((x, y) => Number(y.since - x.since)).slice(0, named);
	const names = newest.map((m) => plain(m.device)).join(", ") + (all.length > named ? ", …" : "");
	switch (a.cause) {
		case "switch":
			return [w.behindSwitch(plain(a.device), count, names), w.behindSwitchHint(plain(a.device))];
		case "site":
			return [w.siteDown(plain(shortSite(a.site, a.customer)), count, names), a.device === "" ? w.outageHint : w.behindSwitchHint(plain(a.device))];
		case "unpolled":
			return [w.unpolled(count, names), t.agentless.seeSources];
		default:
			return [w.outage(count, names), w.outageHint];
	}
}
