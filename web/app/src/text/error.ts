import { noNode, type Problem } from "../api/fault";
import type { Text } from ".";
import { plain, saidOf } from "./said";

/** An error in the page's language. */
export interface ErrorWords {
	what: string;
	/** Whether the change was made, and what to do. */
	next: string;
	/** The node's or another program's own words. */
	details: string;
	/** The sentences do not say enough without the details. */
	needsDetails: boolean;
}

export function errorWords(p: Problem, t: Text): ErrorWords {
	if (p.isOwn) {
		return { what: p.message, next: "", details: "", needsDetails: false };
	}

	const coded = p.id === noNode ? t.errors.noNode : saidOf(p.said, t);
	const { kinds } = t.errors;
	const [what = "", advice = "", cause = ""] = coded ?? (Object.hasOwn(kinds, p.kind) ? kinds[p.kind as keyof typeof kinds] : kinds.internal);
	const next = [p.outcome && t.errors.outcomes[p.outcome], p.outcome !== "unknown" && advice].filter(Boolean).join(" ");
	if (coded !== undefined) {
		return { what, next, details: cause || p.message, needsDetails: cause !== "" };
	}
	const details = p.hint === "" ? p.message : `${p.message}\n${t.common.try} ${p.hint}`;
	return { what, next, details, needsDetails: !["unavailable", "internal"].includes(p.kind) };
}

/** What has happened, for a place that has room for one line only. */
export function errorLine(p: Problem, t: Text): string {
	const { what, details, needsDetails } = errorWords(p, t);
	return needsDetails ? `${what} (${plain(details)})` : what;
}
