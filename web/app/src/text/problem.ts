import type { Problem } from "../gen/local_pb";
import type { Text } from ".";
import type { Told } from "./en.said";
import { plain } from "./said";

/** A problem in the page's language; in English where it is of a later version's. */
export function problemWords(p: Pick<Problem, "code" | "args" | "summary" | "hint">, t: Text): Told {
	if (!Object.hasOwn(t.problems, p.code)) {
		return p.hint === "" ? [capital(p.summary)] : [capital(p.summary), `${t.common.try} ${p.hint}`];
	}
	const sentence = t.problems[p.code as keyof Text["problems"]];
	if (typeof sentence !== "function") {
		return sentence;
	}
	// A gateway may report a code without its arguments.
	return sentence(...Array.from({ length: Math.max(sentence.length, p.args.length) }, (_, i) => plain(p.args[i] ?? "")));
}

const capital = (s: string): string => s.charAt(0).toUpperCase() + s.slice(1);
