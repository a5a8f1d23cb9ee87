import { type ReactElement, useEffect, useMemo, useRef } from "react";
import { useCustomerNames } from "../api/customers";
import { State } from "../gen/device_pb";
import type { PreviewResponse } from "../gen/job_pb";
import { useJobText } from "../text/jobs";
import { Name, Note } from "../ui/parts";
import { answersOf } from "./answers";
import { Machines } from "./parts";

/** Where a job would run, and where not. waits: also on machines that come back. later: not at once. standing: also on devices that come later. */
export function Targets({ preview, waits, later, standing }: { preview: PreviewResponse; waits?: boolean; later?: boolean; standing: boolean }): ReactElement {
	const w = useJobText();
	const names = (state: State): string[] => preview.targets.filter((r) => r.state === state).map((r) => r.device);
	const [ready, offline] = [names(State.QUEUED), names(State.OFFLINE)];
	const denied = useMemo(() => answersOf(preview.targets.filter((r) => r.state === State.DENIED)), [preview]);
	const nameOf = useCustomerNames();
	const customers = [...new Set(preview.targets.map((r) => r.customer))].filter((code) => code !== "").sort();
	// It takes the place of a form, which had the focus.
	const head = useRef<HTMLHeadingElement>(null);
	useEffect(() => head.current?.focus(), []);
	return (
		<div className="stack targets">
			<div>
				<h3 ref={head} tabIndex={-1}>
					{w.runsOn(ready.length + (waits ? offline.length : 0), preview.targets.length)}
				</h3>
				<Machines names={ready} />
			</div>
			{customers.length > 0 && (
				<p>
					<Name className="whole">{w.ofCustomers(customers.length, customers.map(nameOf).join(", "))}</Name>
				</p>
			)}
			{offline.length > 0 && (
				<Note tone={waits ? undefined : "warn"}>
					<strong>{w.offlineCount(offline.length)}</strong> {waits ? w.offlineWaits : later ? w.offlineLater : w.offlineLeft}
					<Machines names={offline} />
				</Note>
			)}
			{denied.slice(0, 5).map((a) => (
				<Note key={a.key} tone="warn">
					<strong>{w.deniedCount(a.machines.length)}</strong> <bdi>{a.reason}</bdi>
					<Machines names={a.machines.map((m) => m.name)} />
				</Note>
			))}
			{denied.length > 5 && <Note tone="warn">{w.deniedMore(denied.slice(5).reduce((n, a) => n + a.machines.length, 0))}</Note>}
			{preview.leftOut > 0 && <Note tone="warn">{w.leftOut(preview.leftOut)}</Note>}
			{preview.needsApproval && <Note>{standing ? w.standingNeedsApproval : w.needsApproval}</Note>}
		</div>
	);
}
