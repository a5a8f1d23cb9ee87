import { cache, devicesQuery } from "../../api/queries";
import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

const Overview = later<{ args: string[] }>(() => import("./Overview"), Waiting);

/** A customer's page begins with it too. */
export const Headline = later(async () => ({ default: (await import("./Headline")).Headline }), Waiting);

export const page: Page = {
	title: { en: "Overview", de: "Übersicht" },
	icon: { path: "M4 5h7v6H4zM13 5h7v4h-7zM13 11h7v8h-7zM4 13h7v6H4z" },
	synonyms: "dashboard home start today startseite heute",
	View: Overview,
	prefetch() {
		void Overview.ahead();
		void cache.prefetchQuery(devicesQuery);
	},
	// An owner's first page is their own.
	listed: (who) => who.ownership !== "owner",
};
