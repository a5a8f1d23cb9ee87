import type { ReactElement } from "react";
import { useAlerts } from "../api/fleet";
import { useCoverageOf } from "../api/ofCustomer";
import { useCustomer } from "../lib/customer";
import { useText } from "../text";
import { Empty, Note } from "../ui/parts";
import { caveatOf } from "./coverage";
import { doubtOf } from "./state";

/** Which machines and rules a list of alerts leaves out. */
export function CoverageNote(): ReactElement | null {
	const next = caveatOf(useCoverageOf(useCustomer()), useText())?.next;
	return next ? <Note>{next}</Note> : null;
}

/** Why a list of alerts may be incomplete. A phone has the lasting reasons below the list. */
export function Caveats({ withoutCoverage }: { withoutCoverage?: boolean }): ReactElement {
	const t = useText();
	const alerts = useAlerts();
	return (
		<>
			{!withoutCoverage && <CoverageNote />}
			{[...(alerts.data?.problems ?? []), ...(doubtOf(alerts) === "overdue" ? [t.fleet.overdue] : [])].map((problem) => (
				<Note key={problem} tone="warn">
					<bdi>{problem}</bdi>
				</Note>
			))}
		</>
	);
}

/** Stands for an empty list. It is good news only if everything was checked. none says that there are none. */
export function NoAlerts({ firing, none }: { firing: boolean; none: string }): ReactElement {
	const t = useText();
	const doubt = doubtOf(useAlerts());
	const caveat = caveatOf(useCoverageOf(useCustomer()), t);
	if (doubt !== undefined) {
		return <Empty icon="alerts" title={doubt === "waiting" ? t.fleet.checking : t.fleet.notAllChecked} />;
	}
	return <Empty icon={caveat ? "alerts" : "check"} title={caveat && firing ? caveat.what : none} />;
}
