import type { Event } from "../gen/inventory_pb";
import type { Text } from ".";
import { plain } from "./said";
import { word } from "./word";

/** A change on a machine in the page's language; in English where its kind is a later version's. */
export function eventWords(e: Pick<Event, "kind" | "subject" | "before" | "after" | "summary">, t: Text): string {
	const [noun = "", verb = ""] = e.kind.split(".");
	const { nouns, added, removed, whole } = t.changes;
	if (Object.hasOwn(whole, e.kind)) {
		return word(whole, e.kind);
	}
	if (!Object.hasOwn(nouns, noun) || !["added", "removed", "changed"].includes(verb)) {
		return plain(e.summary);
	}
	const what = `${word(nouns, noun)} ${plain(e.subject)}`.trim();
	const [before, after] = [e.before, e.after].map((value) => word(t.inventory.states, plain(value)));
	if (verb === "changed") {
		return `${what}: ${before || "–"} → ${after || "–"}`;
	}
	const detail = after || before;
	return (verb === "added" ? added : removed)(what) + (detail ? ` (${detail})` : "");
}
