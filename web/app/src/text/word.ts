/** What a table of the language has for a word that a machine sent; the word itself where it has none. */
export const word = (table: Record<string, string>, key: string): string => (Object.hasOwn(table, key) ? (table[key] ?? key) : key);
