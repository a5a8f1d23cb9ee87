import { Tabs } from "radix-ui";
import { type ReactElement, useDeferredValue, useMemo, useState } from "react";
import { problemOf } from "../../api/fault";
import { jobs, useRunnable } from "../../api/jobs";
import { refresh } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import { type GetJobResponse, type Job, JobState } from "../../gen/job_pb";
import { useTask } from "../../jobs/Act";
import type { Answer as Said } from "../../jobs/answers";
import { formOf, machinesOf } from "../../jobs/change";
import { Caveats, JobBadge, Machines, Terms, Warning } from "../../jobs/parts";
import { isLasting, isOver, recurs, type StateWord, stateWord, titleOf } from "../../jobs/state";
import { finder } from "../../lib/filter";
import { href } from "../../lib/router";
import { useText } from "../../text";
import { Answer } from "../../ui/Answer";
import { Confirm } from "../../ui/Dialog";
import { Button, Card, Empty, Name, Note, PageHead, Search, Time } from "../../ui/parts";
import { TabList } from "../../ui/TabList";
import { Again } from "./Again";
import { Firmware } from "./Firmware";
import { PastRuns } from "./PastRuns";
import { Progress } from "./Progress";
import { type Followed, useJob } from "./queries";
import { Answers, Runs } from "./Results";
import { useJobText } from "./text";

export function JobPage({ id }: { id: string }): ReactElement {
	const w = useJobText();
	const [all, setAll] = useState(false);
	const got = useJob(id, all);
	if (got.data === undefined && got.error !== undefined && problemOf(got.error).kind === "not found") {
		return <Empty icon="jobs" title={w.notFound} action={<a href={href("jobs")}>{w.allJobs}</a>} />;
	}
	return (
		<div className="page">
			{got.data === undefined && <PageHead title={w.job} sub={<a href={href("jobs")}>{w.allJobs}</a>} />}
			<Answer of={got}>{(data) => data.job && <Found got={data} job={data.job} answers={data.answers} fetchAll={() => setAll(true)} />}</Answer>
		</div>
	);
}

function Found({ got, job, answers, fetchAll }: { got: Followed; job: Job; answers: Said[]; fetchAll: () => void }): ReactElement {
	const t = useText();
	const w = useJobText();
	const who = useWhoami().data;
	const [asking, setAsking] = useState<"cancel" | "approve" | "again" | "now">();
	const [only, setOnly] = useState<StateWord>();
	const close = (): void => setAsking(undefined);
	const own = job.author === who?.technician;
	const mayRun = Boolean(useRunnable()?.size);
	const unapproved = job.state === JobState.NEEDS_APPROVAL;
	const terms = { work: got.work, terms: job.terms, user: /^(sensor|vm) /.test(job.summary) ? "" : job.user, scope: job.scope };
	const action = got.work?.what.case === "action" ? got.work.what.value : undefined;
	const [changing, open] = useTask();
	const { work } = got;
	const changeable = work && !isOver(job) && isLasting(job) && terms.user !== "" && (own || who?.admin);
	const time = (ms: bigint) => ms > 0n && <Time ms={Number(ms)} />;
	return (
		<>
			<PageHead
				title={<Name className="whole">{titleOf(job, w)}</Name>}
				sub={
					<span className="bar">
						<a href={href("jobs")}>{w.allJobs}</a>
						<span role="status">
							<JobBadge job={job} />
						</span>
						<Name>{t.audit.byWhom(job.author)}</Name>
						<Time ms={Number(job.created)} />
					</span>
				}
				actions={
					<>
						{unapproved && who?.admin && !own && got.work && (
							<Button look="main" icon="check" onClick={() => (fetchAll(), setAsking("approve"))}>
								{w.approve}
							</Button>
						)}
						{isOver(job) && got.work && (mayRun || terms.user === "") && (
							<Button icon="refresh" onClick={() => setAsking("again")}>
								{w.again}
							</Button>
						)}
						{recurs(job) && job.state === JobState.ACTIVE && mayRun && got.work && got.results.length > 0 && (
							<Button icon="refresh" onClick={() => setAsking("now")}>
								{w.runNow}
							</Button>
						)}
						{changeable && <Button onClick={() => open({ title: w.change.title, form: formOf(job, work), replaces: { job, work, machines: machinesOf(job, got.targets) } })}>{w.change.verb}</Button>}
						{!isOver(job) && (own || who?.admin) && (
							<Button look="danger" onClick={() => setAsking("cancel")}>
								{w.cancel}
							</Button>
						)}
					</>
				}
			/>
			<Caveats />
			<Warning text={got.warning} />
			{unapproved ? (
				<Note tone="warn">{job.scope.length > 0 ? w.standingNeedsApproval : w.needsApproval}</Note>
			) : (
				job.reason !== "" && (
					<Note tone={job.state === JobState.STOPPED ? "warn" : undefined}>
						<bdi className="sentence">{job.reason}</bdi>
					</Note>
				)
			)}
			{action?.name === "sensor.update" && got.results.length > 0 && <Firmware got={got} version={action.args[0] ?? ""} running={!isOver(job)} />}
			<div className="cards">
				<Card title={w.progress}>
					<Progress job={job} only={only} set={setOnly} />
				</Card>
				<Card title={w.work}>
					<Terms
						{...terms}
						more={[
							[w.command, got.work === undefined && job.summary],
							[w.approvedBy, job.approvedBy],
							[w.next, time(job.next)],
							[t.invites.ends, !isOver(job) && time(job.expires)],
							[t.overview.version, job.version > 1 && String(job.version)],
							[t.device.id, job.id.slice(0, 12)],
						]}
					/>
				</Card>
			</div>
			{got.more > 0 && (
				<Note>
					<div className="bar">
						{w.moreResults(got.results.length, got.results.length + got.more)}
						<Button slim onClick={fetchAll}>
							{w.allResults}
						</Button>
					</div>
				</Note>
			)}
			<Outcome got={got} answers={answers} only={only && job.counts[only] ? only : undefined} />
			{got.pastRuns.length > 0 && <PastRuns job={job} runs={got.pastRuns} />}
			{asking === "cancel" && (
				<Confirm open close={close} title={w.cancelTitle} verb={w.cancel} keep={w.keep} danger act={() => jobs.cancel({ job: job.id }).then(() => refresh("jobs"))}>
					<p>{w.cancelWhat}</p>
				</Confirm>
			)}
			{asking === "approve" && got.whole && <Approve got={got} job={job} close={close} />}
			{changing}
			{(asking === "again" || asking === "now") && <Again got={got} job={job} now={asking === "now"} close={close} />}
		</>
	);
}

/** Shows the job as it was when the dialog opened, and signs no later version. */
function Approve(props: { got: GetJobResponse; job: Job; close: () => void }): ReactElement {
	const w = useJobText();
	const [{ got, job }] = useState(props);
	const approve = () => jobs.approve({ job: job.id, digest: job.digest }).then(() => refresh("jobs"));
	return (
		<Confirm open close={props.close} title={w.approveTitle(job.author)} verb={w.signApproval} act={approve}>
			<div className="targets">
				<h3>{w.runsOn(job.targets - job.kept, job.targets - job.kept)}</h3>
				<Machines names={got.targets.length > 0 ? got.targets : got.results.map((r) => r.device)} />
			</div>
			<Terms work={got.work} terms={job.terms} user={job.user} scope={job.scope} />
		</Confirm>
	);
}

function Outcome({ got, answers, only }: { got: GetJobResponse; answers: Said[]; only: StateWord | undefined }): ReactElement {
	const t = useText();
	const w = useJobText();
	const [filter, setFilter] = useState("");
	const [tab, setTab] = useState("answers");
	const wanted = useDeferredValue(filter).trim();
	const has = finder(wanted);
	const shown = useMemo(
		() =>
			answers
				.filter((a) => only === undefined || a.state === only)
				.map((a) => (wanted === "" || [a.stdout, a.stderr, a.reason].some(has) ? a : { ...a, machines: a.machines.filter((m) => has(m.name)) }))
				.filter((a) => a.machines.length > 0),
		[answers, only, wanted],
	);
	if (got.results.length === 0) {
		return (
			<Card flush>
				<Empty icon="jobs" title={w.noResults} />
			</Card>
		);
	}
	return (
		<Tabs.Root value={tab} onValueChange={setTab} className="stack">
			<TabList label={w.results} selected={tab}>
				<Tabs.Trigger value="answers">{w.byAnswer}</Tabs.Trigger>
				<Tabs.Trigger value="machines">{w.byMachine}</Tabs.Trigger>
			</TabList>
			{got.results.length > 1 && (
				<div className="bar">
					<Search value={filter} set={setFilter} label={tab === "answers" ? w.filterAnswers : w.filterMachines} />
				</div>
			)}
			<Tabs.Content value="answers">
				<Card flush>{shown.length > 0 ? <Answers answers={shown} /> : <Empty icon="search" title={t.common.noMatch} />}</Card>
			</Tabs.Content>
			<Tabs.Content value="machines">
				<Runs results={got.results} keep={(r) => (only === undefined || stateWord(r.state) === only) && has(r.device)} />
			</Tabs.Content>
		</Tabs.Root>
	);
}
