import { type Language, useLanguage } from "../lib/settings";

/** The shared words and a page's own. A section that both have holds the words of both. */
export function joined<Shared extends object, Own extends object>(shared: Shared, own: Own): Shared & Own {
	const sections = Object.entries(own).map(([name, words]) => [name, name in shared ? { ...shared[name as keyof Shared], ...words } : words]);
	return { ...shared, ...Object.fromEntries(sections) };
}

/** Makes the hook by which a page reads its own words and the shared ones. */
export function pageText<Shared extends object, Own extends object>(shared: Record<Language, Shared>, own: { en: Own; de: NoInfer<Own> }): () => Shared & Own {
	const all = { en: joined(shared.en, own.en), de: joined(shared.de, own.de) };
	return () => all[useLanguage()];
}
