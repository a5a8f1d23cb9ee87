import { memo, type ReactElement, useMemo } from "react";
import { hintOf } from "../../api/fault";
import type { Change, Result } from "../../gen/device_pb";
import type { Answer } from "../../jobs/answers";
import { Machines, Output, StateBadge } from "../../jobs/parts";
import { states, stateWord } from "../../jobs/state";
import { useNarrow } from "../../lib/narrow";
import { href } from "../../lib/router";
import { bytes, lasted } from "../../lib/time";
import { useText } from "../../text";
import { plain } from "../../text/said";
import { List } from "../../ui/List";
import { More } from "../../ui/More";
import { Badge, Copy, Empty, Name, Time } from "../../ui/parts";
import { type Column, VirtualTable } from "../../ui/VirtualTable";
import { useJobText } from "./text";

/** Each answer once, with the machines that gave it. */
export function Answers({ answers }: { answers: Answer[] }): ReactElement {
	return (
		<More rows={answers} first={20}>
			{(rows) => (
				<ul className="answers">
					{rows.map((a) => (
						<Group key={a.key} answer={a} />
					))}
				</ul>
			)}
		</More>
	);
}

const Group = memo(function Group({ answer: a }: { answer: Answer }): ReactElement {
	const t = useText();
	const w = useJobText();
	const n = a.machines.length;
	const silent = a.stdout + a.stderr === "";
	return (
		<li className="stack">
			<div className="bar">
				<StateBadge state={a.state} />
				{n > 1 && <strong>{t.devices.shown(n, n)}</strong>}
				<Machines names={a.machines.map((m) => m.name)} linked />
				{Boolean(a.exit) && <span className="dim small">{w.exitCode(a.exit ?? 0)}</span>}
				{!silent && <Copy text={[a.stdout, a.stderr].filter(Boolean).join("\n")} />}
			</div>
			{a.reason !== "" && a.reason !== `exit code ${a.exit}` && (
				<p>
					<bdi className="sentence">{plain(a.reason)}</bdi>
					{hintOf(a.hint) !== "" && (
						<span className="dim">
							{t.common.try} {hintOf(a.hint)}
						</span>
					)}
				</p>
			)}
			{a.stdout !== "" && <Output text={a.stdout} label={w.stdout} />}
			{a.stderr !== "" && (
				<div className="field">
					<span className="note">{w.stderr}</span>
					<Output text={a.stderr} label={w.stderr} />
				</div>
			)}
			{a.fullSize > 0 && <p className="dim small">{(silent ? w.withheld : w.shortened)(bytes(a.fullSize, t.common.decimal))}</p>}
			{silent && a.state === "done" && a.changes.length === 0 && a.fullSize === 0 && <p className="dim small">{w.noOutput}</p>}
			{a.changes.length > 0 && <Changes changes={a.changes} />}
		</li>
	);
});

function Changes({ changes }: { changes: Change[] }): ReactElement {
	const t = useText();
	const w = useJobText();
	return (
		<div className="card">
			<More rows={changes} first={5}>
				{(rows) => (
					<List
						rows={rows}
						id={(c) => `${c.kind} ${c.subject} ${c.before}`}
						cells={[
							{
								header: w.changed,
								cell: (c) => (
									<>
										<Name>{c.subject || c.kind}</Name> {c.security && <Badge tone="bad">{t.inventory.security}</Badge>}
									</>
								),
							},
							{ header: t.audit.before, hide: "s", cell: (c) => <Name>{c.before || "–"}</Name> },
							{ header: t.audit.after, cell: (c) => <Name>{c.after || "–"}</Name> },
						]}
					/>
				)}
			</More>
		</div>
	);
}

type Row = Result & { id: string };

/** A row for each machine. */
export function Runs({ results, keep }: { results: Result[]; keep: (r: Result) => boolean }): ReactElement {
	const t = useText();
	const w = useJobText();
	const rows = useMemo(() => results.map((r) => ({ ...r, id: `${r.node} ${r.run}` })), [results]);
	const columns = useMemo((): Column<Row>[] => {
		const took = (r: Row): number => (r.started > 0n && r.ended > 0n ? Number(r.ended - r.started) : -1);
		const time = (r: Row): number => Number(r.started || r.due);
		return [
			{
				id: "device",
				header: t.sessions.device,
				value: (r) => r.device,
				cell: (r) => (
					<a href={href("devices", r.node)}>
						<Name>{r.device}</Name>
					</a>
				),
			},
			{ id: "state", header: t.common.state, value: (r) => states.indexOf(stateWord(r.state)), cell: (r) => <StateBadge state={stateWord(r.state)} /> },
			{ id: "exit", header: w.exit, value: (r) => r.exit ?? -1, hide: "s", right: true, cell: (r) => r.exit ?? "–" },
			{ id: "started", header: t.sessions.when, value: time, hide: "m", cell: (r) => <Time ms={time(r)} /> },
			{ id: "took", header: t.sessions.lasted, value: took, hide: "s", right: true, cell: (r) => (took(r) < 0 ? "–" : lasted(took(r))) },
			{ id: "reason", header: t.audit.detail, hide: "m", cell: (r) => <Name>{r.reason}</Name> },
		];
	}, [t, w]);
	return (
		<section className="card fill processes">
			<VirtualTable rows={rows} keep={keep} columns={columns} label={w.byMachine} narrow={useNarrow()} sorted={{ id: "state", desc: false }} empty={<Empty icon="search" title={t.common.noMatch} />} />
		</section>
	);
}
