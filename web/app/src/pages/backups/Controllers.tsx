import type { ReactElement } from "react";
import { refresh } from "../../api/polled";
import { snapshots } from "../../api/snapshots";
import type { ListResponse } from "../../gen/snapshots_pb";
import { useAct } from "../../lib/act";
import { figure } from "../../lib/units";
import { Facts } from "../../ui/Facts";
import { Badge, Button, Card, Fault, Name, Time } from "../../ui/parts";
import { say } from "../../ui/toast";
import { useWorkText } from "../../work/text";
import { useText } from "./text";

/** Controllers back themselves up daily, so a copy of this age means that they have missed a day. */
const tooOld = 2 * 86_400_000;

/** The newest backup of the controllers on another machine, and the last proof that one opens. */
export function Controllers({ list, admin }: { list: ListResponse; admin: boolean }): ReactElement {
	const { backupStates } = useWorkText().work;
	const t = useText();
	const w = t.backups.controllers;
	const { busy, error, run } = useAct();
	const [copy] = [...list.controllerCopies, ...list.memberCopies].filter((c) => !c.onOnlyController).toSorted((a, b) => Number(b.time - a.time));
	const drilled = list.lastDrill;
	const drill = async (): Promise<void> => {
		const record = await snapshots.drill({});
		await refresh("backups");
		say(w.opened(record.controller, record.machines));
	};
	const newest = copy && (
		<>
			<Time ms={Number(copy.time)} /> {Date.now() - Number(copy.time) > tooOld && <Badge tone="bad">{backupStates.overdue}</Badge>}
			<div className="dim small">
				<Name className="whole">{[figure(copy.bytes, "bytes", t.common.decimal), copy.store, copy.storeDevice, copy.offline && w.offline].filter(Boolean).join(" · ")}</Name>
			</div>
		</>
	);
	const last = drilled && (
		<>
			<Time ms={Number(drilled.time)} />
			<div className="dim small">
				<Name className="whole">{[drilled.technician, drilled.store, drilled.holder].filter(Boolean).join(" · ")}</Name>
			</div>
		</>
	);
	const button = admin && list.controllerCopies.length > 0 && (
		<Button slim disabled={busy} onClick={() => void run(drill)}>
			{busy ? t.backups.working : w.drill}
		</Button>
	);
	return (
		<Card title={w.title} actions={button}>
			<div className="stack">
				<p className="dim">{list.memberCopies.length > 0 ? w.withMembers(list.memberCopies.map((c) => c.storeDevice).join(", ")) : w.what}</p>
				<Facts
					list={[
						[w.newest, newest ?? <Badge tone="warn">{list.withoutController ? t.state.unknown : backupStates.never}</Badge>],
						[w.lastDrill, last ?? <Badge tone="warn">{list.withoutController ? t.state.unknown : t.common.never}</Badge>],
					]}
				/>
				{error !== null && <Fault error={error} />}
			</div>
		</Card>
	);
}
