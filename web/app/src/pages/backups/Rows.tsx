import { type ReactElement, type ReactNode, useState } from "react";
import { useCustomerNames } from "../../api/customers";
import { refresh } from "../../api/polled";
import { snapshots } from "../../api/snapshots";
import type { Row } from "../../gen/snapshots_pb";
import { href } from "../../lib/router";
import { figure } from "../../lib/units";
import { word } from "../../text/word";
import { Confirm } from "../../ui/Dialog";
import { type Cell, List } from "../../ui/List";
import { Meter } from "../../ui/Meter";
import { More } from "../../ui/More";
import { Badge, Button, Name, Time } from "../../ui/parts";
import { standing, tooSlow } from "../../work/backups";
import { useWorkText } from "../../work/text";
import { useText } from "./text";
import { type Task, Work } from "./Work";

/** How each plan stands on each machine, and what can be done with it. */
export function Rows({ rows, now }: { rows: Row[]; now: number }): ReactElement {
	const t = useText();
	const w = t.backups;
	const { backupStates, lastBackup } = useWorkText().work;
	const customerName = useCustomerNames();
	const [task, setTask] = useState<Task>();
	const [accepting, setAccepting] = useState<Row>();
	const accept = ({ node, plan, lastBackup, bytes }: Row) => snapshots.accept({ node, plan, lastBackup, bytes }).then(() => refresh("backups"));
	const size = (n: bigint): string => figure(n, "bytes", t.common.decimal);
	const span = (seconds: bigint): string => figure(seconds, "seconds", t.common.decimal);
	const when = (r: Row, ms: bigint): ReactNode => {
		if (ms > 0n) {
			return <Time ms={Number(ms)} />;
		}
		return r.unreported ? t.state.unknown : t.common.never;
	};
	const name = (r: Row): string => `${r.device}, ${r.plan}`;
	const action = (what: "take" | "verify", r: Row): ReactElement => (
		<Button
			slim
			aria-label={`${w[what].verb}: ${name(r)}`}
			onClick={() => setTask({ title: w[what].title(name(r)), done: w[what].done, open: (call) => snapshots[what]({ selector: [r.node], plan: r.plan }, call) })}
		>
			{w[what].verb}
		</Button>
	);
	const reading = (header: string, cell: (r: Row) => ReactNode): Cell<Row> => ({ header, look: "nowrap", cell });
	// The bar is full at the target. It is green only where the whole row is.
	const against = (r: Row, value: number, target: bigint): ReactNode =>
		target > 0n && (
			<>
				<Meter ratio={value / Number(target)} tone={value > target ? "bad" : standing(r, now)[1] === "ok" ? "ok" : "off"} />
				<div className="dim small">{w.atMost(span(target))}</div>
			</>
		);
	const cells: Cell<Row>[] = [
		{
			header: w.machine,
			cell: (r) => {
				const [state, tone] = standing(r, now);
				return (
					<>
						<div className="bar">
							<a href={href("devices", r.node)}>
								<Name className="whole">{r.device}</Name>
							</a>
							<Badge tone={tone}>{word(backupStates, state)}</Badge>
						</div>
						<div className="dim small">
							<Name className="whole">{[r.plan + (r.store && ` → ${r.store}`), r.customer && customerName(r.customer)].filter(Boolean).join(" · ")}</Name>
						</div>
						{(!r.retired || r.misplaced) && (
							<div className="small">
								<Name className="whole">{[r.reason, r.shrunkFrom > 0n && w.shrunk(size(r.shrunkFrom)), tooSlow(r) && w.slow].filter(Boolean).join("\n")}</Name>
							</div>
						)}
					</>
				);
			},
		},
		reading(lastBackup, (r) => (
			<>
				{when(r, r.lastBackup)}
				{against(r, (now - Number(r.due)) / 1000 + Number(r.maxAgeSeconds), r.maxAgeSeconds)}
			</>
		)),
		reading(w.lastVerified, (r) => when(r, r.lastVerified)),
		reading(w.size, (r) =>
			r.lastBackup === 0n ? (
				"–"
			) : (
				<>
					{size(r.bytes)}
					<div className="dim small">{w.files(Number(r.files))}</div>
				</>
			),
		),
		reading(w.restoreTime, (r) => (
			<>
				{r.restoreSeconds > 0n ? w.about(span(r.restoreSeconds)) : t.state.unknown}
				{against(r, Number(r.restoreSeconds), r.maxRestoreSeconds)}
			</>
		)),
		{
			header: w.actions,
			acts: true,
			cell: (r) => (
				<div className="row-acts">
					{!r.retired && action("take", r)}
					{!r.retired && r.lastBackup > 0n && action("verify", r)}
					{!r.retired && r.shrunkFrom > 0n && (
						<Button slim aria-label={`${w.accept.verb}: ${name(r)}`} onClick={() => setAccepting(r)}>
							{w.accept.verb}
						</Button>
					)}
					{r.lastBackup > 0n && (
						<a className="btn slim" aria-label={`${w.browse}: ${name(r)}`} href={href("backups", r.node, r.plan)}>
							{w.browse}
						</a>
					)}
				</div>
			),
		},
	];
	return (
		<>
			<More rows={rows} first={50}>
				{(some) => <List rows={some} id={(r) => [r.node, r.plan, r.store, r.repository].join()} cells={cells} />}
			</More>
			{task && <Work task={task} close={() => setTask(undefined)} />}
			{accepting && (
				<Confirm open danger close={() => setAccepting(undefined)} title={w.accept.title(name(accepting))} verb={w.accept.verb} act={() => accept(accepting)}>
					<p>{w.accept.what(size(accepting.shrunkFrom), size(accepting.bytes))}</p>
				</Confirm>
			)}
		</>
	);
}
