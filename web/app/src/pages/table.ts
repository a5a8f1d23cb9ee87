import type { Page, Viewer } from "../lib/page";
import type { Language } from "../lib/settings";

type Title = Record<Language, string>;

/**
 * The page table: the entries of the navigation, at most eight, each with its pages. Each name is a
 * folder here with a page.ts, and is the first part of the page's address.
 */
const table: { title: Title; pages: string[] }[] = [
	{ title: { en: "Overview", de: "Übersicht" }, pages: ["owner", "overview"] },
	{ title: { en: "Customers", de: "Kunden" }, pages: ["customers"] },
	{ title: { en: "Devices", de: "Geräte" }, pages: ["devices", "sources", "sites", "network"] },
	{ title: { en: "Register", de: "Register" }, pages: ["register", "due", "readiness", "loans", "savings", "backups", "continuity", "secrets"] },
	{ title: { en: "Monitoring", de: "Überwachung" }, pages: ["alerts", "desk", "compare", "reports"] },
	{ title: { en: "Remote access", de: "Fernzugriff" }, pages: ["terminal", "assist", "sessions", "recordings"] },
	{ title: { en: "Automation", de: "Automatisierung" }, pages: ["jobs", "scripts", "patches"] },
	{ title: { en: "Administration", de: "Verwaltung" }, pages: ["access", "invites", "audit", "mesh"] },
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
