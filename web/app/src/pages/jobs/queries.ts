import { useRef } from "react";
import { isAgentlessId } from "../../agentless/model";
import { jobs } from "../../api/jobs";
import { type Polled, usePolled } from "../../api/polled";
import { type GetJobResponse, JobState, type PastRun } from "../../gen/job_pb";
import { type Answer, answersOf } from "../../jobs/answers";
import { isOver } from "../../jobs/state";

export interface Followed extends GetJobResponse {
	answers: Answer[];
	/** The answers are older than the states. */
	behind: boolean;
	/** It has all results, and the targets as they were signed. */
	whole: boolean;
}

/** Output is fetched at no more than this many bytes a millisecond. */
const outputRate = 500;

/** Of a job for sensors or virtual machines, so many results are fetched until all are asked for. */
export const fewResults = 500;

/** Follows a job. States are polled; output, which may be megabytes, is fetched only after a change. */
export function useJob(job: string, all: boolean): Polled<Followed> {
	const last = useRef({ seen: "", notBefore: 0, answers: [] as Answer[], pastRuns: [] as PastRun[] });
	const whole = useRef(false);
	return usePolled(
		["jobs", "one", job, all],
		async (call) => {
			const get = (output: boolean): Promise<GetJobResponse> => jobs.get({ job, output, pastRuns: output, limit: all || whole.current ? 0 : fewResults }, call);
			let got = await get(false);
			// Members' answers are compared with each other, so all are needed.
			const needed = !got.results.some((r) => isAgentlessId(r.node));
			if (needed !== whole.current) {
				whole.current = needed;
				got = await get(false);
			}
			if (progressOf(got) !== last.current.seen && Date.now() >= last.current.notBefore) {
				got = await get(true);
				const size = got.results.reduce((n, r) => n + r.stdout.length + r.stderr.length, 0);
				last.current = { seen: progressOf(got), notBefore: Date.now() + size / outputRate, answers: answersOf(got.results), pastRuns: got.pastRuns };
			}
			return { ...got, whole: all || whole.current, answers: last.current.answers, pastRuns: last.current.pastRuns, behind: progressOf(got) !== last.current.seen };
		},
		{ every: ({ job: j, behind, results }) => (behind || j?.state === JobState.RUNNING ? 700 + results.length / 2 : j && isOver(j) ? 15_000 : 3000), keep: true },
	);
}

const progressOf = ({ job, results }: GetJobResponse): string =>
	`${job?.version} ${results.map((r) => [r.node, r.run, r.state, r.attempt, r.stdoutSize, r.stderrSize, r.reason]).join()}`;
