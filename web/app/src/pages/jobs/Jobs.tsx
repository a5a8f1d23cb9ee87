import { type ReactElement, useState } from "react";
import { useCustomerLine, useCustomerNames } from "../../api/customers";
import { useIsTechnician } from "../../api/fleet";
import { useJobs, useOutage } from "../../api/jobs";
import { type Job, JobState } from "../../gen/job_pb";
import Act from "../../jobs/Act";
import { Caveats, JobBadge, StateBadge, Warning, whenText } from "../../jobs/parts";
import { isLasting, isOver, titleOf } from "../../jobs/state";
import { Haystack } from "../../lib/filter";
import { useNarrow } from "../../lib/narrow";
import { useTitle } from "../../lib/page";
import { changeQuery, href, useRoute } from "../../lib/router";
import { useText } from "../../text";
import { Answer } from "../../ui/Answer";
import { Chip } from "../../ui/Chip";
import { type Cell, List } from "../../ui/List";
import { More } from "../../ui/More";
import { Card, Empty, Name, PageHead, Search, Time } from "../../ui/parts";
import { partJobs } from "../../work/jobs";
import { failedJobDays, useJobsToAttend, useProposals } from "../../work/queries";
import { useScope } from "../../work/scope";
import { useWorkText } from "../../work/text";
import { JobPage } from "./JobPage";
import { page } from "./page";
import { StateBar } from "./Progress";
import { Proposals } from "./Proposals";
import { useJobText } from "./text";

export default function Jobs({ args: [id] }: { args: string[] }): ReactElement {
	const w = useJobText();
	if (!useIsTechnician()) {
		return <Empty icon="jobs" title={w.techniciansOnly} />;
	}
	return id === undefined ? <All /> : <JobPage key={id} id={id} />;
}

const limit = 500;

const views = {
	all: () => true,
	open: (j: Job) => !isOver(j),
	standing: (j: Job) => !isOver(j) && isLasting(j),
	failed: (j: Job) => j.state === JobState.FAILED || j.state === JobState.STOPPED || Boolean(j.counts.failed || j.counts.denied),
};

function All(): ReactElement {
	const t = useText();
	const title = useTitle(page);
	const w = useJobText();
	const { work } = useWorkText();
	const scope = useScope();
	const { customer } = scope;
	const { id: device, name } = scope.device ?? {};
	const nameOf = useCustomerNames();
	// The overview's tiles lead to these two views, which also have the jobs beyond the newest.
	const { query } = useRoute();
	const attended = (["lately", "unapproved"] as const).find((one) => one === query.get("view"));
	const newest = useJobs({ device, limit, customer });
	const toAttend = useJobsToAttend(scope, attended !== undefined);
	const list = attended === undefined ? newest : toAttend;
	const outage = useOutage();
	const [filter, setFilter] = useState("");
	const [view, setView] = useState<keyof typeof views>("all");
	const { failed, unapproved } = partJobs(toAttend.data ?? { jobs: [], results: [] }, device !== undefined);
	const all = attended === undefined ? (newest.data?.jobs ?? []) : { lately: failed, unapproved }[attended];
	// The tile that leads to this view counts the proposals above too.
	const proposed = useProposals(scope).data?.length ?? 0;
	const onlyProposals = attended === "unapproved" && proposed > 0 && all.length === 0 && list.error === undefined;
	const words = new Haystack<Job>((j) => [j.id, j.terms?.name, j.summary, titleOf(j, w), j.author, ...j.customers, ...j.customers.map(nameOf)].join("\n"));
	const shown = all.filter(views[view]).filter(words.matcher(filter));
	return (
		<div className="page">
			<PageHead
				title={name === undefined ? title : <Name>{w.jobsOn(name)}</Name>}
				sub={device === undefined ? w.sub : <a href={href("jobs")}>{w.allJobs}</a>}
				actions={<Act main />}
			/>
			<Caveats outage={w.outage} />
			{!outage && <Warning text={list.data?.warning} />}
			<Proposals scope={scope} />
			{attended && (
				<div className="bar">
					<Chip label={attended === "lately" ? `${work.failedJobs} ${work.lastDays(failedJobDays)}` : work.approvals} clear={() => changeQuery({ view: undefined })} />
				</div>
			)}
			{all.length > 0 && (
				<div className="bar">
					<Search value={filter} set={setFilter} label={w.filter} />
					<div className="segments" role="group" aria-label={t.common.state}>
						{(["all", "open", "standing", "failed"] as const).map((v) => (
							<button key={v} type="button" aria-pressed={view === v} onClick={() => setView(v)}>
								{v === "all" ? t.common.all : w.views[v]}
							</button>
						))}
					</div>
				</div>
			)}
			{!onlyProposals && (
				<Card flush>
					<Answer of={list}>
						{({ warning }) =>
							shown.length > 0 ? (
								<Table jobs={shown} narrowed={customer !== ""} />
							) : all.length > 0 || (attended && warning === "") ? (
								<Empty icon="search" title={t.common.noMatch} />
							) : warning !== "" ? (
								<Empty icon="jobs" title={w.noneKnown} />
							) : (
								<Empty icon="jobs" title={customer === "" ? w.none : w.noneFor(nameOf(customer))} action={<a href={href("devices")}>{t.device.allDevices}</a>}>
									{w.noneHint}
								</Empty>
							)
						}
					</Answer>
					{all.length >= limit && <footer>{w.newest(limit)}</footer>}
				</Card>
			)}
		</div>
	);
}

/** Where the list is narrowed to one customer, it only counts a job's other customers. */
function Table({ jobs, narrowed }: { jobs: Job[]; narrowed: boolean }): ReactElement {
	const t = useText();
	const w = useJobText();
	const customerLine = useCustomerLine();
	const wide = useNarrow() === "";
	const hasColumn = !narrowed && wide && jobs.some((j) => j.customers.length > 0);
	const customerCell: Cell<Job> = { header: t.customers.one, cell: (j) => <Name className="whole">{customerLine(j.customers) || "–"}</Name> };
	const belowTitle = (j: Job): string => {
		if (narrowed) {
			return j.customers.length > 1 ? w.alsoFor(j.customers.length - 1) : "";
		}
		return hasColumn ? "" : customerLine(j.customers);
	};
	return (
		<More rows={jobs} first={50}>
			{(rows) => (
				<List
					rows={rows}
					id={(j) => j.id}
					cells={[
						{
							header: w.job,
							look: "job-title",
							cell: (j) => (
								<>
									<a href={href("jobs", j.id)}>
										<Name>{titleOf(j, w)}</Name>
									</a>
									<div className="dim small">
										<Name>{[j.author, whenText(j.terms, w)].filter(Boolean).join(" · ")}</Name>
									</div>
									{belowTitle(j) && (
										<div className="dim small">
											<Name className="whole">{belowTitle(j)}</Name>
										</div>
									)}
								</>
							),
						},
						...(hasColumn ? [customerCell] : []),
						{
							header: t.common.state,
							cell: (j) => (
								<>
									<JobBadge job={j} /> {j.state === JobState.ACTIVE && views.failed(j) && <StateBadge state={j.counts.failed ? "failed" : "denied"} />}
									{j.failedEarlier && <div className="dim small">{w.failedEarlier}</div>}
								</>
							),
						},
						{
							header: w.progress,
							hide: "s",
							cell: (j) => (
								<span className="job-progress num">
									<StateBar job={j} /> {j.counts.done ?? 0} / {j.targets}
								</span>
							),
						},
						{ header: w.created, hide: "s", cell: (j) => <Time ms={Number(j.created)} /> },
						{ header: w.next, hide: "m", cell: (j) => <Time ms={Number(j.next)} /> },
					]}
				/>
			)}
		</More>
	);
}
