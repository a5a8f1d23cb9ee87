import { useRef } from "react";
import { jobs } from "../../api/jobs";
import { type Polled, usePolled } from "../../api/polled";
import { type GetJobResponse, JobState } from "../../gen/job_pb";
import { type Answer, answersOf } from "../../jobs/answers";
import { isOver } from "../../jobs/state";

interface Followed extends GetJobResponse {
	answers: Answer[];
	/** The answers are older than the states. */
	behind: boolean;
}

/** Output is fetched at no more than this many bytes a millisecond. */
const outputRate = 500;

/** Follows a job. States are polled; output, which may be megabytes, is fetched only after a change. */
export function useJob(job: string): Polled<Followed> {
	const last = useRef({ seen: "", notBefore: 0, answers: [] as Answer[] });
	return usePolled(
		["jobs", "one", job],
		async (call) => {
			let got = await jobs.get({ job }, call);
			if (progressOf(got) !== last.current.seen && Date.now() >= last.current.notBefore) {
				got = await jobs.get({ job, output: true }, call);
				const size = got.results.reduce((n, r) => n + r.stdout.length + r.stderr.length, 0);
				last.current = { seen: progressOf(got), notBefore: Date.now() + size / outputRate, answers: answersOf(got.results) };
			}
			return { ...got, answers: last.current.answers, behind: progressOf(got) !== last.current.seen };
		},
		{ every: ({ job: j, behind, results }) => (behind || j?.state === JobState.RUNNING ? 700 + results.length / 2 : j && isOver(j) ? 15_000 : 3000) },
	);
}

const progressOf = ({ job, results }: GetJobResponse): string =>
	`${job?.version} ${results.map((r) => [r.node, r.run, r.state, r.attempt, r.stdoutSize, r.stderrSize, r.reason]).join()}`;
