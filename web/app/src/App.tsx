import { type ReactElement, useEffect } from "react";
import { access } from "./api/bearer";
import { useWhoami } from "./api/queries";
import { line } from "./api/watch";
import { later } from "./lib/later";
import { pageOf, useRoute } from "./lib/router";
import { useStore } from "./lib/store";
import { Desktop } from "./pages/later";
import { Overview } from "./pages/overview/Overview";
import { useText } from "./text";
import { Alone } from "./ui/Alone";
import { Frame } from "./ui/Frame";
import { Gate, GateDialog } from "./ui/Gate";
import { Fault, Loading } from "./ui/parts";
import { Toasts } from "./ui/toast";
import { Waiting } from "./ui/Waiting";

// What needs much code comes when it is looked at.
const pages: Record<string, React.ComponentType<{ args: string[] }>> = {
	overview: Overview,
	devices: later(() => import("./pages/devices/Devices"), Waiting),
	sites: later(() => import("./pages/sites/Sites"), Waiting),
	jobs: later(() => import("./pages/jobs/Jobs"), Waiting),
	scripts: later(() => import("./pages/scripts/Scripts"), Waiting),
	patches: later(() => import("./pages/patches/Patches"), Waiting),
	alerts: later(() => import("./pages/alerts/Alerts"), Waiting),
	compare: later(() => import("./pages/compare/Compare"), Waiting),
	reports: later(() => import("./pages/reports/Reports"), Waiting),
	terminal: later(() => import("./pages/terminal/Terminal"), Waiting),
	invites: later(() => import("./pages/invites/Invites"), Waiting),
	sessions: later(() => import("./pages/sessions/Sessions"), Waiting),
	audit: later(() => import("./pages/audit/Audit"), Waiting),
	network: later(() => import("./pages/network/Network"), Waiting),
	mesh: later(() => import("./pages/mesh/Mesh"), Waiting),
	access: later(() => import("./pages/access/Access"), Waiting),
	owner: later(() => import("./pages/owner/Owner"), Waiting),
};
const Device = later(() => import("./pages/device/Device"), Waiting);
const First = later(() => import("./pages/first/First"), Waiting);

export function App(): ReactElement {
	const way = useStore(access);
	return (
		<>
			{way.kind === "in" || way.kind === "expired" ? <Inside /> : <Gate way={way} />}
			{way.kind === "expired" && <GateDialog />}
			<Toasts />
		</>
	);
}

function Inside(): ReactElement {
	const who = useWhoami();
	const state = useStore(line);
	const t = useText();
	const route = useRoute();
	const page = pageOf(route, who.data?.ownership);
	useEffect(() => {
		const name = t.nav[page as keyof typeof t.nav] ?? t.nav.overview;
		document.title = `${name} · ${who.data?.mesh || "warren"}`;
	}, [t, page, who.data?.mesh]);

	if (who.data === undefined) {
		return (
			<Alone>{who.error && state === "lost" ? <Fault error={who.error} again={() => void who.refetch()} /> : <Loading />}</Alone>
		);
	}
	if (!who.data.founded || route.page === "first") {
		return <First who={who.data} />;
	}
	const one = route.args[1] === "desktop" ? Desktop : Device;
	const Page = page === "devices" && route.args.length > 0 ? one : (pages[page] ?? Overview);
	return (
		<Frame who={who.data}>
			<Page key={page === "devices" ? route.args[0] : page} args={route.args} />
		</Frame>
	);
}
