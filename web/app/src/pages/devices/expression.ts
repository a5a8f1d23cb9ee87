import { among, isExpression } from "../../search/query";
import { type Detail, detailNames, details, type Filters } from "./address";

/** As many words as a selector may have. */
export const mostIds = 1000;

const is = (field: string, value: string): string => `device.${field} == ${JSON.stringify(value)}`;

/** An empty value stands for the devices that have none. */
export const hasDetail = (name: Detail, value: string): string => (value === "" ? `(!has(device.${details[name]}) || ${is(details[name], "")})` : is(details[name], value));

export function inState(state: string): string {
	return state === "offline" || state === "stopped" ? `${is("state", "offline")} && ${state === "stopped" ? "" : "!"}device.stopped` : is("state", state);
}

export const allOf = (...parts: (string | false | undefined)[]): string => parts.filter(Boolean).join(" && ") || "true";

/** The filters, except those by alerts and usage, as one expression. A job gets the same one as the list. named has the labels of the customers whose name the typed words match, which the node does not know. */
export function expressionOf(f: Filters, saved: readonly { name: string; query: string }[] = [], named: string[] = []): string {
	const typed = f.q?.trim() ?? "";
	const query = saved.find((s) => s.name === typed)?.query ?? typed;
	const text = `text(${JSON.stringify(query)})`;
	const words = named.length === 0 ? text : `(${text} || ${among("customer", named)})`;
	return allOf(
		...(["class", "site", "customer"] as const).map((name) => f[name] !== undefined && is(name, f[name])),
		f.state !== undefined && inState(f.state),
		...detailNames.map((name) => f[name] !== undefined && hasDetail(name, f[name])),
		// A line break ends a comment.
		query !== "" && (isExpression(query) ? `(${query}${query.includes("//") ? "\n" : ""})` : words),
	);
}
