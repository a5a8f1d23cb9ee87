import type { ReactElement } from "react";
import { type Count, rolledUp, type Viewer } from "../lib/page";
import { href } from "../lib/router";
import { useLanguage } from "../lib/settings";
import { type Entry, entriesFor, type NamedPage } from "../pages/table";
import { useText } from "../text";
import { Icon } from "./Icon";

/**
 * The entries beside the page. here is the name of the page that is shown, and its entry lists its pages.
 * In a phone's drawer, which closes at each tap, all entries are unfolded.
 */
export function Entries({ who, here, unfolded }: { who: Viewer; here: string; unfolded: boolean }): ReactElement {
	const t = useText();
	return (
		<nav className="nav" aria-label={t.nav.main}>
			{entriesFor(who).map((entry) => (
				<EntryLinks key={entry.pages.map((p) => p.name).join()} {...{ entry, here, unfolded }} />
			))}
		</nav>
	);
}

function EntryLinks({ entry: { title, pages }, here, unfolded }: { entry: Entry; here: string; unfolded: boolean }): ReactElement {
	const language = useLanguage();
	// An entry stays with the same pages, so its hooks are the same each time.
	const counts = pages.map((p) => p.useCount?.() ?? { n: 0 });
	const to = pages[counts.findIndex((c) => c.urgent && c.n > 0)] ?? pages[0];
	const isOpen = pages.some((p) => p.name === here);
	const listsPages = pages.length > 1 && (isOpen || unfolded);
	return (
		<>
			<a href={href(to.name)} title={pages.map((p) => p.title[language]).join(", ")} aria-current={isOpen ? "true" : undefined}>
				<Icon name={pages[0].icon} />
				{title[language]}
				{!listsPages && <Counted count={rolledUp(counts)} />}
			</a>
			{listsPages && (
				<div className="siblings" role="group" aria-label={title[language]}>
					{pages.map((page, i) => (
						<PageLink key={page.name} page={page} count={counts[i]} here={here} />
					))}
				</div>
			)}
		</>
	);
}

function PageLink({ page, count, here }: { page: NamedPage; count: Count | undefined; here: string }): ReactElement {
	return (
		<a href={href(page.name)} aria-current={here === page.name ? "page" : undefined}>
			{page.title[useLanguage()]}
			<Counted count={count} />
		</a>
	);
}

function Counted({ count }: { count: Count | undefined }): ReactElement | null {
	return count?.n ? <span className={count.urgent ? "count call" : "count"}>{count.n}</span> : null;
}
