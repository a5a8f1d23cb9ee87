import { Dialog } from "radix-ui";
import { type ReactElement, type ReactNode, useEffect, useState } from "react";
import { left, line } from "../api/watch";
import { Transfers } from "../files/Transfers";
import type { WhoamiResponse } from "../gen/console_pb";
import { useTitle } from "../lib/page";
import { href, pageOf, useRoute } from "../lib/router";
import { useStore } from "../lib/store";
import { type NamedPage, pageNamed, pagesFor } from "../pages/table";
import { useText } from "../text";
import { Ending } from "./Gate";
import { Icon, Mark } from "./Icon";
import { Palette, palette } from "./Palette";
import { Button, Dot, Name } from "./parts";
import { Settings } from "./Settings";

const isMac = navigator.platform.startsWith("Mac");

export function Frame({ who, children }: { who: WhoamiResponse; children: ReactNode }): ReactElement {
	const t = useText();
	const route = useRoute();
	const state = useStore(line);
	const gone = useStore(left);
	const [drawer, setDrawer] = useState(false);
	useEffect(() => setDrawer(false), [route]);
	const page = pageNamed(pageOf(route, who.ownership));
	const title = useTitle(page);
	const full = page.fills?.(route.args);
	return (
		<div className="frame">
			<a className="skip" href={location.hash} onClick={(e) => (e.preventDefault(), document.getElementById("main")?.focus())}>
				{t.nav.skip}
			</a>
			<Side who={who} />
			<div className="main">
				<header className="top">
					<Dialog.Root open={drawer} onOpenChange={setDrawer}>
						<Dialog.Trigger asChild>
							<Button look="plain" icon="menu" className="burger" aria-label={t.nav.menu} />
						</Dialog.Trigger>
						<Dialog.Portal>
							<div className="veil" onClick={() => setDrawer(false)} />
							<Dialog.Content className="drawer" aria-describedby={undefined}>
								<Dialog.Title className="only-read">{t.nav.menu}</Dialog.Title>
								<Side who={who} />
							</Dialog.Content>
						</Dialog.Portal>
					</Dialog.Root>
					<div className="where">{title}</div>
					<button type="button" className="find" onClick={() => palette.set(true)}>
						<Icon name="search" />
						<span>{t.common.search}</span>
						<kbd>{isMac ? "⌘ K" : t.common.searchKey}</kbd>
					</button>
				</header>
				{state === "lost" && !gone && (
					<div className="banner" role="status">
						<Icon name="warn" />
						{t.line.lost}
					</div>
				)}
				<Ending />
				<main id="main" className={`content ${full ? "full" : ""}`} tabIndex={-1}>
					{children}
				</main>
				<Transfers />
			</div>
			<Palette who={who} />
		</div>
	);
}

function Side({ who }: { who: WhoamiResponse }): ReactElement {
	const t = useText();
	const state = useStore(line);
	const here = pageOf(useRoute(), who.ownership);
	return (
		<div className="side">
			<div className="brand">
				<Mark />
				<div>
					<strong>
						<Name>{who.mesh}</Name>
					</strong>
					<div className="sub with-dot">
						<Dot tone={state === "live" ? "ok" : "warn"} label={state === "live" ? t.line.live : t.line.connecting} />
						<Name>{who.name}</Name>
					</div>
				</div>
			</div>
			<nav className="nav" aria-label={t.nav.main}>
				{pagesFor(who).map((pages, i) => (
					<div key={pages[0]?.name} className="nav-group">
						{i > 0 && <div className="gap" />}
						{pages.map((p) => (
							<Item key={p.name} page={p} here={here} />
						))}
					</div>
				))}
			</nav>
			<div className="side-foot">
				<div className="who small">
					<Name>{who.technician || t.common.nobody}</Name>
					{who.technician !== "" && (
						<div className="dim">
							{who.admin ? t.common.admin : t.common.technician} · {who.version}
						</div>
					)}
					<div>
						<a href="/docs/" target="_blank" rel="noreferrer">
							{t.nav.manual}
						</a>
					</div>
				</div>
				<Settings />
			</div>
		</div>
	);
}

function Item({ page, here }: { page: NamedPage; here: string }): ReactElement {
	const title = useTitle(page);
	// An item stays with one page, so its hooks are the same each time.
	const count = page.useCount?.();
	return (
		<a href={href(page.name)} aria-current={here === page.name ? "page" : undefined}>
			<Icon name={page.icon} />
			{title}
			{count !== undefined && count.n > 0 && <span className={count.urgent ? "count call" : "count"}>{count.n}</span>}
		</a>
	);
}
