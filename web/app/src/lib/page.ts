import type { ComponentType } from "react";
import type { WhoamiResponse } from "../gen/console_pb";
import type { Drawing } from "../ui/Icon";
import { type Language, useLanguage } from "./settings";

export type Viewer = Pick<WhoamiResponse, "technician" | "admin" | "ownership"> & Partial<Pick<WhoamiResponse, "mandates">>;

/** What the console knows of a page before it is opened. All of it is in the first load. */
export interface Page {
	title: Record<Language, string>;
	icon: Drawing;
	/** The everyday words by which the search finds it too, in both languages and in lower case. */
	synonyms?: string;
	/** Those that lead to one of its tabs, by the tab's address. */
	tabSynonyms?: Record<string, string>;
	/** args are the parts of the address after the page's name. Wrap it in later, so that its code is fetched on demand. */
	View: ComponentType<{ args: string[] }>;
	/** Starts to fetch its code and data, if the console opens at this page. */
	prefetch?: (args: string[]) => void;
	/** Who finds it in the navigation and the palette. The default is technicians, as the node refuses most calls of others. */
	listed?: (who: Viewer) => boolean;
	/** Whether it takes all the room beside the navigation, without margins. */
	fills?: (args: string[]) => boolean;
	/** A hook for the number beside its title. 0 is not shown. */
	useCount?: () => Count;
}

export interface Count {
	n: number;
	urgent?: boolean;
}

/** The number beside an entry of the navigation: all that is urgent on its pages, or else the first count that they have. */
export function rolledUp(counts: Count[]): Count | undefined {
	const n = counts.reduce((sum, c) => sum + (c.urgent ? c.n : 0), 0);
	return n > 0 ? { n, urgent: true } : counts.find((c) => c.n > 0);
}

export const useTitle = (page: Page): string => page.title[useLanguage()];
