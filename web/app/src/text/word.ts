/** What a table of the language has for a word that a machine sent; the word itself where it has none. */
export const word = (table: Record<string, string>, key: string): string => (Object.hasOwn(table, key) ? (table[key] ?? key) : key);

/** What a table has for a verb of a policy, with its bounds: "forward ports (tcp:80)". */
export function bounded(table: Record<string, string>, right: string): string | undefined {
	const [verb = "", ...bounds] = right.split(" ");
	return table[verb]?.concat(bounds.length > 0 ? ` (${bounds.join(", ")})` : "");
}
