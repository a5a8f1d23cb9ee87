import type { Event } from "../gen/inventory_pb";
import type { Text } from ".";
import { plain } from "./said";
import { word } from "./word";

type Said = Pick<Event, "kind" | "subject" | "before" | "after" | "summary"> & Partial<Pick<Event, "origin" | "method" | "count">>;

/** Events that an earlier release has stored have only the English summary of a login. */
function loginWords({ kind, subject, summary, origin, method, count = 0 }: Said, t: Text): string {
	const w = t.changes.logins;
	if (kind === "login.omitted" && count > 0) {
		return w.omitted(count);
	}
	if (!method) {
		return plain(summary);
	}

	const user = plain(subject);
	const whence = `${origin ? w.from(plain(origin)) : ""} (${word(w.methods, plain(method))})`.trim();
	switch (kind) {
		case "login.succeeded":
			return w.succeeded(user, whence);
		case "login.new_network":
			return w.newNetwork(user, whence);
		case "login.after_failures":
			return w.afterFailures(user, whence, count);
		case "login.failed":
			return w.failed(user, whence, count);
		default:
			return plain(summary);
	}
}

/** A change on a machine in the page's language; in English where its kind is a later version's. */
export function eventWords(e: Said, t: Text): string {
	const [noun = "", verb = ""] = e.kind.split(".");
	if (noun === "login") {
		return loginWords(e, t);
	}

	const { nouns, kinds } = t.changes;
	const [before, after] = [e.before, e.after].map((value) => (noun === "setting" || noun === "tag" ? plain(value) : word(t.inventory.states, plain(value))));
	const detail = verb !== "changed" && (after || before) ? ` (${after || before})` : "";
	if (Object.hasOwn(kinds, e.kind)) {
		return kinds[e.kind]?.(plain(e.subject)) + detail;
	}
	if (!Object.hasOwn(nouns, noun) || (verb !== "added" && verb !== "removed" && verb !== "changed")) {
		return plain(e.summary);
	}
	const what = e.kind === "vm.changed" ? word(t.changes.ofVm, plain(e.subject)) : `${word(nouns, noun)} ${plain(e.subject)}`.trim();
	return verb === "changed" ? `${what}: ${before || "–"} → ${after || "–"}` : t.changes[verb](what) + detail;
}

/** The same, with a line below it for each rule of a firewall that came or went. */
export const eventLines = (e: Said & Pick<Event, "difference">, t: Text): string => [eventWords(e, t), ...e.difference.map((line) => plain(line))].join("\n");
