import type { ReactElement } from "react";
import { useAlerts } from "../api/fleet";
import { useCoverageOf } from "../api/ofCustomer";
import { useCustomer } from "../lib/customer";
import { useText } from "../text";
import { Empty, Note } from "../ui/parts";
import { caveatOf } from "./coverage";
import { doubtOf } from "./state";

/** Why a list of alerts may be incomplete. */
export function Caveats(): ReactElement {
	const t = useText();
	const alerts = useAlerts();
	const caveat = caveatOf(useCoverageOf(useCustomer()), t);
	return (
		<>
			{caveat?.next && <Note>{caveat.next}</Note>}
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
