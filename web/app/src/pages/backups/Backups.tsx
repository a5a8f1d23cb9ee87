import { type ReactElement, useState } from "react";
import { useWhoami } from "../../api/queries";
import type { Row, Server } from "../../gen/snapshots_pb";
import { Check } from "../../jobs/fields";
import { useNow } from "../../lib/clock";
import { belongsTo, useCustomer } from "../../lib/customer";
import { Haystack } from "../../lib/filter";
import { useTitle } from "../../lib/page";
import { Answer } from "../../ui/Answer";
import { Card, Dot, Empty, Note, PageHead, Search } from "../../ui/parts";
import { Browse } from "./Browse";
import { Controllers } from "./Controllers";
import { page } from "./page";
import { Rows } from "./Rows";
import { Settings } from "./Settings";
import { standing, tally, tones, useBackups } from "./standing";
import { useText } from "./text";
import { Unplanned } from "./Unplanned";
import "../../styles/backups.css";

export default function Backups({ args: [node, plan] }: { args: string[] }): ReactElement {
	const w = useText().backups;
	const title = useTitle(page);
	const admin = useWhoami().data?.admin ?? false;
	const customer = useCustomer();
	const { list, rows } = useBackups(10_000);
	if (node !== undefined) {
		const same = rows.filter((r) => r.node === node && r.plan === plan && r.lastBackup > 0n);
		const row = same.find((r) => !r.retired) ?? same[0];
		if (row !== undefined) {
			return <Browse key={`${node}/${plan}`} row={row} />;
		}
	}
	return (
		<div className="page">
			<PageHead title={title} sub={w.sub} />
			<Answer of={list}>
				{(answer) => (
					<>
						{answer.withoutController && <Note tone="warn">{w.withoutController}</Note>}
						{node !== undefined && <Note tone="warn">{w.noSuch}</Note>}
						<Machines unplanned={answer.unplanned.filter((server) => belongsTo(customer, server.customer))} rows={rows} admin={admin} />
						{admin && <Settings list={answer} rows={rows} />}
						{customer === "" && (admin || answer.controllerCopies.length > 0) && <Controllers list={answer} admin={admin} />}
					</>
				)}
			</Answer>
		</div>
	);
}

const haystack = new Haystack((r: Row) => [r.device, r.plan, r.customer, r.site, r.store].join("\n"));

function Machines({ rows, unplanned, admin }: { rows: Row[]; unplanned: Server[]; admin: boolean }): ReactElement {
	const t = useText();
	const w = t.backups;
	const now = useNow(30_000);
	const [filter, setFilter] = useState("");
	const [retired, setRetired] = useState(false);
	const counts = tally(rows, now);
	const current = tones.filter((tone) => tone !== "off").filter((tone) => counts[tone] > 0);
	const listed = rows.filter((r) => retired || !r.retired);
	const found = listed.filter(haystack.matcher(filter));
	const shown = tones.flatMap((tone) => found.filter((r) => standing(r, now)[1] === tone));
	return (
		<>
			{current.length + unplanned.length > 0 && (
				<div className="backup-tally">
					{current.map((tone) => (
						<span key={tone} className="bar">
							<Dot tone={tone} /> <strong>{counts[tone]}</strong> {w.tally[tone]}
						</span>
					))}
					{unplanned.length > 0 && (
						<span className="bar">
							<Dot tone="warn" /> <strong>{unplanned.length}</strong> {w.unplanned(unplanned.length)}
						</span>
					)}
					<div aria-hidden="true">
						{current.map((tone) => (
							<span key={tone} className={tone} style={{ flexGrow: counts[tone] }} />
						))}
						{unplanned.length > 0 && <span className="warn" style={{ flexGrow: unplanned.length }} />}
					</div>
				</div>
			)}
			{rows.length > 0 && (
				<div className="bar">
					<Search value={filter} set={setFilter} label={w.filter} />
					{counts.off > 0 && <Check label={w.showRetired(counts.off)} checked={retired} set={setRetired} />}
				</div>
			)}
			<Card flush className="backup-rows">
				{shown.length > 0 ? (
					<Rows rows={shown} now={now} />
				) : listed.length > 0 ? (
					<Empty icon="search" title={t.common.noMatch}>
						{t.common.noMatchHint}
					</Empty>
				) : (
					<Empty icon={page.icon} title={w.none}>
						{admin ? w.noneForAdmin : w.noneForOthers}
					</Empty>
				)}
			</Card>
			{unplanned.length > 0 && <Unplanned servers={unplanned} />}
		</>
	);
}
