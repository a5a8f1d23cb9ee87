import { type ReactElement, useState } from "react";
import { patches } from "../../api/patches";
import { usePolled } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import type { VulnerabilityReport } from "../../gen/vulnerability_pb";
import { useTask } from "../../jobs/Act";
import { useAct } from "../../lib/act";
import { useCustomerSelector } from "../../lib/customer";
import { download } from "../../lib/download";
import { changeQuery, useRoute } from "../../lib/router";
import { Answer } from "../../ui/Answer";
import { Chip } from "../../ui/Chip";
import { Dialog } from "../../ui/Dialog";
import { Button, Fault, Note, Search } from "../../ui/parts";
import { FeedAges, NoFeeds, RemoveFeed } from "./Feeds";
import { FindingTable } from "./FindingTable";
import { FixPlan } from "./FixPlan";
import { useJobText } from "./text";
import { VulnerableMachines } from "./VulnerableMachines";

/** How many findings the page asks for. They come with the most urgent first. */
const limit = 2000;

const cvePattern = /^CVE-\d{4}-\d{4,}$/i;

const hasAdvisories = (report: VulnerabilityReport): boolean => report.machines.some((m) => m.compared) || report.feeds.some((f) => f.asOf > 0n);

/** The known vulnerabilities of the chosen customer's machines, or of the one machine that the address names. */
export function Vulnerabilities(): ReactElement {
	const w = useJobText().vulnerabilities;
	const noAccess = useJobText().patches.noAccess;
	const { query } = useRoute();
	const device = query.get("device");
	const byMachine = query.get("by") === "machine";
	const customerSelector = useCustomerSelector();
	const selector = device === null ? customerSelector : [device];
	const [text, setText] = useState("");
	const [all, setAll] = useState(false);

	// A whole ID goes to the controllers, since its findings may lie beyond the limit.
	const cve = cvePattern.test(text.trim()) ? text.trim().toUpperCase() : "";
	const filter = { cve, all, limit, countsOnly: byMachine };
	const known = usePolled(["vulnerabilities", selector, filter], (call) => patches.vulnerabilities({ selector, filter }, call), { every: 20_000, keep: true });
	const isAdmin = useWhoami().data?.admin ?? false;

	const { busy, error, run } = useAct();
	const save = async (): Promise<void> => {
		const { csv } = await patches.vulnerabilities({ selector, filter: { cve, all }, csvBy: byMachine ? "machine" : "cve" });
		download("vulnerabilities.csv", csv);
	};

	return (
		<Answer of={known}>
			{({ report, noAccess: hiddenMachines }) => {
				if (report === undefined || !hasAdvisories(report)) {
					return <NoFeeds mayFetch={isAdmin} />;
				}

				const unknown = report.machines.filter((m) => m.unknown !== "").length;
				const words = cve === "" ? text : "";
				return (
					<>
						{hiddenMachines > 0 && <Note>{noAccess(hiddenMachines)}</Note>}
						{unknown > 0 && !byMachine && (
							<Note tone="warn">
								{w.doubtful(unknown)} <Button slim onClick={() => changeQuery({ by: "machine" })}>{w.why}</Button>
							</Note>
						)}
						{report.total > limit && !byMachine && <Note>{w.firstOf(limit, report.total)}</Note>}
						<div className="bar">
							<Search value={text} set={setText} label={w.filter} />
							{device !== null && <Chip label={report.machines[0]?.device ?? device} clear={() => changeQuery({ device: undefined })} />}
							<select className="input act-choice" aria-label={w.rows} value={byMachine ? "machine" : ""} onChange={(e) => changeQuery({ by: e.target.value || undefined })}>
								<option value="">{w.byFinding}</option>
								<option value="machine">{w.byMachine}</option>
							</select>
							{!byMachine && (
								<label className="check">
									<input type="checkbox" checked={all} onChange={(e) => setAll(e.target.checked)} />
									{w.showAll}
								</label>
							)}
							<Button icon="save" disabled={busy} onClick={() => void run(save)}>
								CSV
							</Button>
							{isAdmin && <RemoveFeed feeds={report.feeds} />}
							{report.machines.some((m) => (m.exploited ?? 0) > 0) && <FixExploited selector={selector} />}
						</div>
						{error !== null && <Fault error={error} />}
						<section className="card fill">{byMachine ? <VulnerableMachines machines={report.machines} words={words} /> : <FindingTable report={report} words={words} />}</section>
						<FeedAges report={report} />
					</>
				);
			}}
		</Answer>
	);
}

function FixExploited({ selector }: { selector: string[] }): ReactElement {
	const w = useJobText().vulnerabilities;
	const [isOpen, setOpen] = useState(false);
	const [jobDialog, openJob] = useTask();
	return (
		<>
			<Button look="main" onClick={() => setOpen(true)}>
				{w.fixExploited}
			</Button>
			{isOpen && !jobDialog && (
				<Dialog open close={() => setOpen(false)} title={w.fixExploited}>
					<FixPlan selector={selector} filter={{ exploited: true }} openJob={openJob} />
				</Dialog>
			)}
			{jobDialog}
		</>
	);
}
