import { sentences } from "./de.sentences";
import { plain } from "./said";

const verb = /%(?:\[\d\])?(?:\.\d+)?[sdqvf]/;

/**
 * Makes a translator from a table whose keys are Go's format strings. In a translation, $1 is what
 * stood for the first verb, which is translated in turn. A sentence that the table lacks stays as it is.
 */
export function translator(table: Record<string, string>): (english: string) => string {
	const formats = Object.entries(table)
		.sort(([a], [b]) => b.length - a.length)
		.map(([format, translation]) => {
			const parts = format.split(verb).map((part) => part.replace(/[.*+?^${}()|[\]\\]/g, "\\$&"));
			const holes = [...format.matchAll(new RegExp(verb, "g"))].map(([v]) => (/[df]$/.test(v) ? "([\\d.]+)" : "(.+?)"));
			return { pattern: new RegExp(`^${parts.map((part, i) => part + (holes[i] ?? "")).join("")}$`), translation };
		});
	const translate = (english: string): string => {
		// Machines write some of these, and matching takes longer than they are long.
		for (const { pattern, translation } of english.length > longest ? [] : formats) {
			const match = pattern.exec(english);
			if (match) {
				return translation.replace(/\$(\d)/g, (_, n) => translate(match[Number(n)] ?? ""));
			}
		}
		return english;
	};
	return translate;
}

const longest = 400;

let german: ((english: string) => string) | undefined;

export const inGerman = (english: string): string => (german ??= translator(sentences))(plain(english));
