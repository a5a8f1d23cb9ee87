import type { ReactElement } from "react";
import { access } from "../api/bearer";
import { useWhoami } from "../api/queries";
import { line } from "../api/watch";
import { useAct } from "../lib/act";
import { later } from "../lib/later";
import { type Page, useTitle } from "../lib/page";
import { href, useRoute } from "../lib/router";
import { useStore } from "../lib/store";
import { unlocking } from "../lib/unlock";
import { page as allAlerts } from "../pages/alerts/page";
import { page as assist } from "../pages/assist/page";
import { page as terminal } from "../pages/terminal/page";
import { page as tickets } from "../pages/tickets/page";
import { Icon, Mark } from "../ui/Icon";
import { Await, Button, Empty, Name } from "../ui/parts";
import { Removed } from "../ui/Removed";
import { Toasts } from "../ui/toast";
import { Alerts } from "./Alerts";
import { signOut } from "./passkey";
import { Stranded } from "../ui/Dialog";
import { Ending, SignIn } from "./SignIn";
import { useText } from "./text";

const UnlockDialog = later(() => import("../ui/UnlockDialog"), () => null);

const pages = new Map<string, Page>(Object.entries({ alerts: { ...allAlerts, View: Alerts }, tickets, terminal, assist }));

export function OnCall(): ReactElement {
	const way = useStore(access);
	const unlocked = useStore(unlocking);
	const token = /^pair=(\w+)$/.exec(useRoute().page)?.[1];
	if (way.kind === "removed") {
		return <Removed problem={way.problem} />;
	}
	if (way.kind !== "in" || token !== undefined) {
		return <SignIn token={token} expired={way.kind === "expired"} />;
	}
	return (
		<>
			<Frame />
			{unlocked && <UnlockDialog done={unlocked} />}
			<Stranded />
			<Toasts />
		</>
	);
}

function Frame(): ReactElement {
	const t = useText();
	const who = useWhoami();
	const route = useRoute();
	const { busy, run } = useAct();
	const lost = useStore(line) === "lost";
	const here = route.page === "overview" ? "alerts" : route.page;
	const page = pages.get(here);
	return (
		<div className="main on-call">
			<header className="top">
				<Mark />
				<Name className="grow">{who.data === undefined ? "" : `${who.data.technician} · ${who.data.mesh}`}</Name>
				<Button slim disabled={busy} onClick={() => void run(signOut)}>
					{t.onCall.signOut}
				</Button>
			</header>
			{lost && (
				<div className="banner" role="status">
					{t.onCall.lost}
				</div>
			)}
			<Ending />
			<main id="main" className={page?.fills?.(route.args) ? "content full" : "content"}>
				<Await query={who}>{() => (page === undefined ? <Empty icon="access" title={t.onCall.onlyLocal} /> : <page.View args={route.args} />)}</Await>
			</main>
			<nav aria-label={t.nav.main}>
				{[...pages].map(([name, one]) => (
					<PageLink key={name} name={name} page={one} current={name === here} />
				))}
			</nav>
		</div>
	);
}

function PageLink({ name, page, current }: { name: string; page: Page; current: boolean }): ReactElement {
	const count = page.useCount?.();
	return (
		<a href={href(name)} aria-current={current ? "page" : undefined}>
			<span className="bar">
				<Icon name={page.icon} />
				{count !== undefined && count.n > 0 && <span className={count.urgent ? "count call" : "count"}>{count.n}</span>}
			</span>
			{useTitle(page)}
		</a>
	);
}
