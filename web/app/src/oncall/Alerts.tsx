import { type ReactElement, useState } from "react";
import { AlertList } from "../alerts/AlertList";
import { Caveats, CoverageNote, NoAlerts } from "../alerts/Caveats";
import { isFiring } from "../alerts/state";
import { useAlerts } from "../api/fleet";
import { useTitle } from "../lib/page";
import { href } from "../lib/router";
import { page, Silences } from "../pages/alerts/page";
import { Answer } from "../ui/Answer";
import { Button, Card, Empty, PageHead } from "../ui/parts";
import { useText } from "./text";

/** The alerts that fire, or the one to which a notification has linked, in whatever state. */
export function Alerts({ args: [id] }: { args: string[] }): ReactElement {
	const t = useText();
	const w = t.onCall;
	const alerts = useAlerts();
	const [withSilences, setWithSilences] = useState(false);
	const shown = alerts.data?.alerts.filter((alert) => (id === undefined ? isFiring(alert) : alert.id === id)) ?? [];
	const none = id === undefined ? <NoAlerts firing none={t.alerts.none} /> : <Empty icon="alerts" title={w.unknownAlert} />;
	return (
		<div className="page">
			<PageHead title={useTitle(page)} sub={id !== undefined && <a href={href("alerts")}>{w.allAlerts}</a>} />
			<Caveats withoutCoverage />
			<Card flush>
				<Answer of={alerts}>{() => (shown.length > 0 ? <AlertList alerts={shown} /> : none)}</Answer>
			</Card>
			<CoverageNote />
			{id === undefined && (withSilences ? <Silences /> : <Button onClick={() => setWithSilences(true)}>{w.showSilences}</Button>)}
		</div>
	);
}
