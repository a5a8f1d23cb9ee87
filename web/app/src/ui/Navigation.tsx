import type { ReactElement } from "react";
import { type Count, rolledUp, type Viewer } from "../lib/page";
import { useReveal } from "../lib/reveal";
import { href } from "../lib/router";
import { useLanguage } from "../lib/settings";
import { type Entry, entriesFor, type NamedPage } from "../pages/table";
import { useText } from "../text";
import { Icon } from "./Icon";

/** The entries beside the page. here is the name of the page that is shown. */
export function Entries({ who, here }: { who: Viewer; here: string }): ReactElement {
	const t = useText();
	return (
		<nav className="nav" aria-label={t.nav.main}>
			{entriesFor(who).map((entry) => (
				<EntryLink key={entry.pages.map((p) => p.name).join()} entry={entry} here={here} />
			))}
		</nav>
	);
}

function EntryLink({ entry: { title, pages }, here }: { entry: Entry; here: string }): ReactElement {
	const language = useLanguage();
	// A link stays with the same pages, so its hooks are the same each time.
	const counts = pages.map((p) => p.useCount?.() ?? { n: 0 });
	const to = pages[counts.findIndex((c) => c.urgent && c.n > 0)] ?? pages[0];
	return (
		<a href={href(to.name)} title={pages.map((p) => p.title[language]).join(", ")} aria-current={pages.some((p) => p.name === here) ? "true" : undefined}>
			<Icon name={pages[0].icon} />
			{title[language]}
			<Counted count={rolledUp(counts)} />
		</a>
	);
}

/** The pages of the entry that is open, above the page. */
export function Siblings({ who, here }: { who: Viewer; here: string }): ReactElement | null {
	const language = useLanguage();
	const links = useReveal<HTMLElement>(here);
	const entry = entriesFor(who).find((e) => e.pages.some((p) => p.name === here));
	if (entry === undefined || entry.pages.length === 1) {
		return null;
	}
	return (
		<nav ref={links} className="siblings" aria-label={entry.title[language]}>
			{entry.pages.map((page) => (
				<PageLink key={page.name} page={page} here={here} />
			))}
		</nav>
	);
}

function PageLink({ page, here }: { page: NamedPage; here: string }): ReactElement {
	return (
		<a href={href(page.name)} aria-current={here === page.name ? "page" : undefined}>
			{page.title[useLanguage()]}
			<Counted count={page.useCount?.()} />
		</a>
	);
}

function Counted({ count }: { count: Count | undefined }): ReactElement | null {
	return count?.n ? <span className={count.urgent ? "count call" : "count"}>{count.n}</span> : null;
}
