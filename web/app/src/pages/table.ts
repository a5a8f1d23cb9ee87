import type { Page, Viewer } from "../lib/page";

/**
 * The page table: the groups of the navigation, in order. Each name is a folder
 * here with a page.ts, and is the first part of the page's address.
 */
const table = [
	[
		"owner",
		"overview",
		"devices",
		"sites",
		"sources",
		"terminal",
		"sessions",
	],
	[
		"jobs",
		"scripts",
		"patches",
	],
	[
		"alerts",
		"compare",
		"reports",
	],
	[
		"invites",
		"access",
		"network",
	],
	[
		"audit",
		"mesh",
	],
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

const groups = table.map((names) => names.map(named));
const overview = named("overview");

/** The page of that name. An unknown address shows the overview. */
export const pageNamed = (name: string): NamedPage => groups.flat().find((p) => p.name === name) ?? overview;

/** The pages that are there for somebody, in groups. */
export function pagesFor(who: Viewer): NamedPage[][] {
	return groups.map((pages) => pages.filter((p) => p.listed?.(who) ?? who.technician !== "")).filter((pages) => pages.length > 0);
}
