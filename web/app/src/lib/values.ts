import type { AuditValue } from "../gen/audit_pb";
import type { Text } from "../text";
import { rightWord } from "../text/rights";

/** What a value of a record is called. */
export const valueWord = (name: string, t: Text): string => t.audit.values[name] ?? name;

type Value = Pick<AuditValue, "name" | "value">;

/** A list with room to break: "a, b". */
export const listed = (value: string): string => value.replace(/,(?=\S)/g, ", ");

/** A value in the page's language, as far as it is a word of warren's. */
export function valueSaid({ name, value }: Value, t: Text): string {
	if (name === "verb") {
		return rightWord(value, t);
	}
	const words = new Map(
		Object.entries(
			name === "role" || name === "roles"
				? t.invites.roles
				: name === "ownership"
					? { byod: t.device.byod, managed: t.device.managed }
					: { true: t.common.yes, false: t.common.no },
		),
	);
	return listed(value.split(",").map((v) => words.get(v) ?? v).join());
}

// Long, and of use to programs alone.
const ids = new Set(["session", "sha256", "epoch", "machine", "wireguard_key"]);

/** What a record changed in a line: "Tags: till → till, front"; what came to be has no arrow, and its name beside it. */
export function changeOf(before: Value[], after: Value[], t: Text): string {
	const values = (vs: Value[]): Map<string, Value> => new Map(vs.map((v) => [v.name, v]));
	const say = (v: Value | undefined): string => (v === undefined ? "–" : valueSaid(v, t));
	const [was, is] = [values(before), values(after)];
	const fresh = before.length === 0;
	// Of a document, only its changed settings have an earlier value.
	const isDocument = is.has("revision") && !was.has("revision");
	// A long line is clipped, and would look like an addition.
	if (after.length === 0 && (was.has("routes") || was.has("hosts"))) {
		return `${t.audit.removed} · ${changeOf([], before, t)}`;
	}
	return [...new Set([...was.keys(), ...is.keys()])]
		.filter((name) => !ids.has(name) && !(fresh && (name === "name" || is.get(name)?.value === "false")))
		.map((name) => `${valueWord(name, t)}: ${fresh || (isDocument && !was.has(name)) ? "" : `${say(was.get(name))} → `}${say(is.get(name))}`)
		.join(" · ");
}
