/** The letters that Unicode does not decompose into a base and an accent. */
const undecomposed: Record<string, string> = { ß: "ss", æ: "ae", œ: "oe", þ: "th", đ: "d", ð: "d", ħ: "h", ı: "i", ł: "l", ø: "o", ς: "σ" };

/** A text in lower case and without accents, as Go's internal/fold makes it. */
export function fold(text: string): string {
	const lower = text.toLowerCase();
	if (!/\P{ASCII}/u.test(lower)) {
		return lower;
	}
	const bare = lower.normalize("NFD").replace(/[\u0300-\u036f]/g, "").normalize("NFC");
	return bare.replace(/\P{ASCII}/gu, (letter) => undecomposed[letter] ?? letter);
}

/** The spellings by which a text is found: "München" by "munchen" and by "muenchen". */
const spellingsOf = (text: string): string => (/[äöü]/i.test(text) ? `${fold(text)}\n${fold(text.replace(/[äöü]/gi, "$&e"))}` : fold(text));

const wordsOf = (filter: string): string[] => fold(filter).split(/\s+/).filter(Boolean);

/** Tells the texts that have every word of what was typed, in any letter case and with or without accents. */
export function finder(typed: string): (text: string) => boolean {
	const words = wordsOf(typed);
	return (text) => {
		const spellings = words.length === 0 ? "" : spellingsOf(text);
		return words.every((word) => spellings.includes(word));
	};
}

/** What is looked through of each row, computed once as long as the row is the same object. */
export class Haystack<T extends object> {
	private readonly known = new WeakMap<T, string>();

	constructor(private readonly words: (row: T) => string) {}

	private of(row: T): string {
		let text = this.known.get(row);
		if (text === undefined) {
			text = spellingsOf(this.words(row));
			this.known.set(row, text);
		}
		return text;
	}

	/** Tells rows that hold every word of the filter; a word behind "-" must not be there. */
	matcher(filter: string): (row: T) => boolean {
		const words = wordsOf(filter).filter((w) => w !== "-");
		if (words.length === 0) {
			return () => true;
		}
		const must = words.filter((w) => !w.startsWith("-"));
		const mustNot = words.filter((w) => w.startsWith("-")).map((w) => w.slice(1));
		return (row) => {
			const text = this.of(row);
			return must.every((w) => text.includes(w)) && !mustNot.some((w) => text.includes(w));
		};
	}
}
