import { type ReactElement, useState } from "react";
import { jobs } from "../../api/jobs";
import { usePolled } from "../../api/polled";
import type { Job, PastRun } from "../../gen/job_pb";
import { answersOf } from "../../jobs/answers";
import { Warning } from "../../jobs/parts";
import { useText } from "../../text";
import { Answer } from "../../ui/Answer";
import { More } from "../../ui/More";
import { Card, Name, Time } from "../../ui/parts";
import { countsText } from "./Progress";
import { fewResults } from "./queries";
import { Answers } from "./Results";
import { useJobText } from "./text";

const keyOf = (run: PastRun): string => `${run.version} ${run.run}`;

/** The runs before the latest. The newest that has failed somewhere is open. */
export function PastRuns({ job, runs }: { job: Job; runs: PastRun[] }): ReactElement {
	const w = useJobText();
	const failed = runs.find((run) => run.notDone.length > 0);
	return (
		<Card title={w.pastRuns}>
			<More rows={runs} first={20}>
				{(rows) => (
					<div className="stack">
						{rows.map((run) => (
							<Run key={keyOf(run)} job={job} run={run} startsOpen={run === failed} />
						))}
					</div>
				)}
			</More>
		</Card>
	);
}

function Run({ job, run, startsOpen }: { job: Job; run: PastRun; startsOpen: boolean }): ReactElement {
	const t = useText();
	const w = useJobText();
	const [open, setOpen] = useState(startsOpen);
	const counts = countsText(run, w);
	return (
		<details className="fold past-run" open={open} onToggle={(e) => setOpen(e.currentTarget.open)}>
			<summary>
				{job.version > 1 && `${t.overview.version} ${run.version} · `}
				{run.ended > 0n && <Time ms={Number(run.ended)} />}
				{run.ended > 0n && " · "}
				{counts}
				{run.notDone.length > 0 && <Name className="whole">{` · ${w.notDoneOn(run.notDone.join(", "))}`}</Name>}
			</summary>
			{open && <Results job={job.id} run={run} counts={counts} />}
		</details>
	);
}

/** Output may be megabytes, so it is fetched again only when the counts change. */
function Results({ job, run, counts }: { job: string; run: PastRun; counts: string }): ReactElement {
	const w = useJobText();
	const request = { job, version: run.version, run: run.run, output: true, limit: fewResults };
	const got = usePolled(["past run", job, keyOf(run), counts], (call) => jobs.get(request, call), { every: 3_600_000 });
	return (
		<Answer of={got} rows={2}>
			{({ results, more, warning }) => (
				<>
					<Warning text={warning} />
					{more > 0 && <p className="dim small">{w.moreResults(results.length, results.length + more)}</p>}
					<Answers answers={answersOf(results)} />
				</>
			)}
		</Answer>
	);
}
