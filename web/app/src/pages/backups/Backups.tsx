import { type ReactElement, useState } from "react";
import { useCustomerNames } from "../../api/customers";
import { useWhoami } from "../../api/queries";
import type { Row, Server } from "../../gen/snapshots_pb";
import { Check } from "../../jobs/fields";
import { useNow } from "../../lib/clock";
import { Haystack } from "../../lib/filter";
import { useTitle } from "../../lib/page";
import { changeQuery, useRoute } from "../../lib/router";
import { Answer } from "../../ui/Answer";
import { Chip } from "../../ui/Chip";
import { Card, Dot, Empty, Note, PageHead, Search } from "../../ui/parts";
import { faultOf, standing, tally, tones } from "../../work/backups";
import { type Scope, useBackups } from "../../work/queries";
import { DeviceChip, useScope } from "../../work/scope";
import { useWorkText } from "../../work/text";
import { Browse } from "./Browse";
import { Controllers } from "./Controllers";
import { page } from "./page";
import { Rows } from "./Rows";
import { Settings } from "./Settings";
import { useText } from "./text";
import { Unplanned } from "./Unplanned";
import "../../styles/backups.css";

export default function Backups({ args: [node, plan] }: { args: string[] }): ReactElement {
	const w = useText().backups;
	const title = useTitle(page);
	const admin = useWhoami().data?.admin ?? false;
	const { backupsWithoutController } = useWorkText().work;
	const scope = useScope();
	const list = useBackups(scope, 10_000);
	const whole = useBackups({ customer: "" }).data;
	if (node !== undefined) {
		const same = (whole?.rows ?? []).filter((r) => r.node === node && r.plan === plan && r.lastBackup > 0n);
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
						{answer.withoutController && <Note tone="warn">{backupsWithoutController}</Note>}
						{node !== undefined && <Note tone="warn">{w.noSuch}</Note>}
						<Machines unplanned={answer.unplanned} rows={answer.rows} admin={admin} scope={scope} />
						{admin && <Settings list={whole ?? answer} rows={answer.rows} />}
						{scope.customer === "" && scope.device === undefined && (admin || answer.controllerCopies.length > 0) && <Controllers list={answer} admin={admin} />}
					</>
				)}
			</Answer>
		</div>
	);
}

function Machines({ rows, unplanned, admin, scope }: { rows: Row[]; unplanned: Server[]; admin: boolean; scope: Scope }): ReactElement {
	const t = useText();
	const w = t.backups;
	const now = useNow(30_000);
	const [filter, setFilter] = useState("");
	const [retired, setRetired] = useState(false);
	const { failedBackups, missingBackups } = useWorkText().work;
	const { query } = useRoute();
	const view = (["failed", "missing"] as const).find((name) => name === query.get("view"));
	const counts = tally(rows, now);
	const current = tones.filter((tone) => tone !== "off").filter((tone) => counts[tone] > 0);
	const listed = rows.filter((r) => retired || !r.retired);
	const nameOf = useCustomerNames();
	const haystack = new Haystack((r: Row) => [r.device, r.plan, r.customer, nameOf(r.customer), r.site, r.store].join("\n"));
	const found = listed.filter(haystack.matcher(filter)).filter((r) => view === undefined || [view, "unknown"].includes(faultOf(r, now) ?? ""));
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
			{(rows.length > 0 || view !== undefined || scope.device !== undefined) && (
				<div className="bar">
					<Search value={filter} set={setFilter} label={w.filter} />
					{counts.off > 0 && <Check label={w.showRetired(counts.off)} checked={retired} set={setRetired} />}
					{view && <Chip label={view === "failed" ? failedBackups : missingBackups} clear={() => changeQuery({ view: undefined })} />}
					<DeviceChip scope={scope} />
				</div>
			)}
			{(view !== "missing" || shown.length > 0 || unplanned.length === 0) && (
				<Card flush className="backup-rows">
					{shown.length > 0 ? (
						<Rows rows={shown} now={now} />
					) : view !== undefined && filter === "" ? (
						<p className="pad dim">{w.noneOf[view]}</p>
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
			)}
			{unplanned.length > 0 && view !== "failed" && <Unplanned servers={unplanned} />}
		</>
	);
}
