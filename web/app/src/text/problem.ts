import type { Problem } from "../gen/local_pb";
import type { Language } from "../lib/settings";
import type { Text } from ".";
import { problems as de } from "./de.problem";
import { problems as en, type Problems } from "./en.problem";
import type { Told } from "./en.said";
import { plain } from "./said";

/** These are not among the shared words, because the console for phones shows no problems. */
const problems: Record<Language, Problems> = { en, de };

/** A problem in the page's language; in English where it is of a later version's. */
export function problemWords(p: Pick<Problem, "code" | "args" | "summary" | "hint">, t: Text): Told {
	if (!Object.hasOwn(en, p.code)) {
		return p.hint === "" ? [capital(p.summary)] : [capital(p.summary), `${t.common.try} ${p.hint}`];
	}
	const sentence = problems[t.language][p.code as keyof Problems];
	if (typeof sentence !== "function") {
		return sentence;
	}
	// A gateway may report a code without its arguments.
	return sentence(...Array.from({ length: Math.max(sentence.length, p.args.length) }, (_, i) => plain(p.args[i] ?? "")));
}

const capital = (s: string): string => s.charAt(0).toUpperCase() + s.slice(1);
