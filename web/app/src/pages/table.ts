import { fold } from "../lib/filter";
import type { Page, Viewer } from "../lib/page";
import type { Language } from "../lib/settings";

type Title = Record<Language, string>;

/**
 * The page table: the entries of the navigation, at most eleven, each with its pages. Each name is a
 * folder here with a page.ts, and is the first part of the page's address.
 */
const table: { title: Title; pages: string[] }[] = [
	{ title: { en: "Overview", de: "Übersicht" }, pages: ["owner", "overview"] },
	{ title: { en: "Tickets", de: "Tickets" }, pages: ["tickets"] },
	{ title: { en: "Monitoring", de: "Überwachung" }, pages: ["alerts", "compare", "reports"] },
	{ title: { en: "Customers", de: "Kunden" }, pages: ["customers"] },
	{ title: { en: "Devices", de: "Geräte" }, pages: ["devices", "sources", "sites", "network"] },
	{ title: { en: "Patches", de: "Patches" }, pages: ["patches"] },
	{ title: { en: "Backups", de: "Sicherungen" }, pages: ["backups", "continuity"] },
	{ title: { en: "Remote access", de: "Fernzugriff" }, pages: ["terminal", "assist", "sessions", "recordings"] },
	{ title: { en: "Automation", de: "Automatisierung" }, pages: ["jobs", "scripts"] },
	{ title: { en: "Register", de: "Register" }, pages: ["register", "secrets", "due", "readiness", "loans", "savings"] },
	{ title: { en: "Administration", de: "Verwaltung" }, pages: ["access", "technicians", "invites", "audit", "mesh"] },
];

const declared = import.meta.glob<Page>("./*/page.ts", { eager: true, import: "page" });

export interface NamedPage extends Page {
	name: string;
}

function named(name: string): NamedPage {
	const page = declared[`./${name}/page.ts`];
	if (page === undefined) {
		throw new Error(`the page table names ${name}, but there is no pages/${name}/page.ts`);
	}
	return { ...page, name };
}

const entries = table.map(({ title, pages }) => ({ title, pages: pages.map(named) }));
const overview = named("overview");

/** The page of that name. An unknown address shows the overview. */
export const pageNamed = (name: string): NamedPage => entries.flatMap((e) => e.pages).find((p) => p.name === name) ?? overview;

/** An entry of the navigation. It has its first page's icon, and leads there unless another has something urgent. */
export interface Entry {
	title: Title;
	pages: [NamedPage, ...NamedPage[]];
}

/** The entries that are there for somebody. One with a single page has that page's title. */
export function entriesFor(who: Viewer): Entry[] {
	return entries.flatMap(({ title, pages }): Entry[] => {
		const [first, ...others] = pages.filter((p) => p.listed?.(who) ?? who.technician !== "");
		return first === undefined ? [] : [{ title: others.length === 0 ? first.title : title, pages: [first, ...others] }];
	});
}

/** The pages that have, for each word of a text, a synonym or a title in any language that begins with it. A tab's synonyms give its address too. */
export function pagesKnownAs(text: string, who: Viewer): (NamedPage & { tab?: string })[] {
	const words = fold(text).split(/\s+/);
	const matches = (known: string): boolean => words.every((word) => fold(` ${known}`).includes(` ${word}`));
	return entriesFor(who)
		.flatMap((e) => e.pages)
		.flatMap((page) => {
			if (matches(`${page.title.en} ${page.title.de} ${page.synonyms ?? ""}`)) {
				return [page];
			}
			const [tab] = Object.entries(page.tabSynonyms ?? {}).find(([, synonyms]) => matches(synonyms)) ?? [];
			return tab === undefined ? [] : [{ ...page, tab }];
		});
}
