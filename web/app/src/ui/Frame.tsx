import { Dialog } from "radix-ui";
import { type ReactElement, type ReactNode, useEffect, useRef, useState } from "react";
import { left, line } from "../api/watch";
import { Transfers } from "../files/Transfers";
import type { WhoamiResponse } from "../gen/console_pb";
import { focusPage } from "../lib/focus";
import { useTitle } from "../lib/page";
import { rankWord } from "../lib/manages";
import { pageOf, useRoute } from "../lib/router";
import { useStore } from "../lib/store";
import { pageNamed } from "../pages/table";
import { useText } from "../text";
import { Crises } from "./Crises";
import { CustomerSwitch } from "./CustomerSwitch";
import { Ending } from "./Gate";
import { Icon, Mark } from "./Icon";
import { Entries } from "./Navigation";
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
	const address = [route.page, ...route.args].join("/");
	const previous = useRef(address);
	useEffect(() => {
		if (previous.current !== address) {
			previous.current = address;
			focusPage();
		}
	}, [address]);
	const page = pageNamed(pageOf(route, who.ownership));
	const title = useTitle(page);
	const full = page.fills?.(route.args);
	return (
		<div className="frame">
			<a className="skip" href="#main" onClick={(e) => (e.preventDefault(), document.getElementById("main")?.focus())}>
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
								<Side who={who} inDrawer />
							</Dialog.Content>
						</Dialog.Portal>
					</Dialog.Root>
					<div className="where">{title}</div>
					<CustomerSwitch />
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
				<Crises who={who} />
				<main id="main" className={`content ${full ? "full" : ""}`} tabIndex={-1}>
					{children}
				</main>
				<Transfers />
			</div>
			<Palette who={who} />
		</div>
	);
}

function Side({ who, inDrawer = false }: { who: WhoamiResponse; inDrawer?: boolean }): ReactElement {
	const t = useText();
	const state = useStore(line);
	const here = pageNamed(pageOf(useRoute(), who.ownership)).name;
	return (
		<aside className="side">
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
			<Entries who={who} here={here} unfolded={inDrawer} />
			<div className="side-foot">
				<div className="who small">
					<Name>{who.technician || t.common.nobody}</Name>
					{who.technician !== "" && (
						<div className="dim">
							{rankWord(who, t)} · {who.version}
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
		</aside>
	);
}
