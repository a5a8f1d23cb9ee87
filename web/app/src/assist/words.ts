/** The four words in what somebody has typed or pasted, with dashes between them. */
export function wordsIn(text: string): string | undefined {
	const fragment = text.slice(text.lastIndexOf("#") + 1).replaceAll(/%[\da-f]{2}/gi, " ");
	const words = fragment.toLowerCase().match(/\p{L}{1,30}/gu) ?? [];
	return words.length === 4 ? words.join("-") : undefined;
}

/** One line without invisible characters, with which a program's name could look like a picture's. */
export const plainLine = (text: string): string =>
	text
		.replaceAll(/\s+/g, " ")
		.replaceAll(/[\p{C}\ufffd]/gu, "")
		.trim();

/** The fields of a JSON object that the other browser has sent; none if it is something else. */
export function fieldsOf(data: unknown): Record<string, unknown> {
	try {
		const value: unknown = typeof data === "string" ? JSON.parse(data) : undefined;
		return typeof value === "object" ? { ...value } : {};
	} catch {
		return {};
	}
}
