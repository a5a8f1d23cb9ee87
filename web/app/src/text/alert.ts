import type { Alert } from "../gen/alert_pb";
import type { Text } from ".";
import type { Told } from "./en.said";
import { plain } from "./said";

export const isDown = (a: Alert): boolean => ["MachineDown", "DeviceDown", "NoPoller"].includes(a.name) || a.machines.length > 0;

const named = 3;

/** What is wrong and what to do: in the page's language for a default rule, else in the words of whoever wrote the rule. */
export function alertWords(a: Alert, t: Text): Told {
	if (a.machines.length > 1) {
		const newest = a.machines.toSorted((x, y) => Number(y.since - x.since)).slice(0, named);
		const names = newest.map((m) => plain(m.device)).join(", ") + (a.machines.length > named ? ", …" : "");
		return [t.alerts.outage(a.machines.length, names), t.alerts.outageHint];
	}
	const sentence = a.defaultRule ? t.rule(a.name) : undefined;
	if (!sentence) return [plain(a.summary), plain(a.action)];
	const [what, action] = sentence(plain(a.machines[0]?.device ?? a.device), plain(a.thing), a.value);
	return [a.annotations.output ? `${what}: ${plain(a.annotations.output)}` : what, action];
}
