import { create } from "@bufbuild/protobuf";
import { createClient } from "@connectrpc/connect";
import { useMemo } from "react";
import { type Job, JobService, JobState, type ListJobsResponse, ListJobsResponseSchema, RunService, type Spec } from "../gen/job_pb";
import { outageIn } from "../lib/outage";
import { transport } from "./clients";
import { problemOf } from "./fault";
import { type Polled, refresh, usePolled } from "./polled";
import { useMine, useStatus } from "./queries";

// These clients are not among the others, so that their schemas are fetched with the pages that need them.
export const runs = createClient(RunService, transport);
export const jobs = createClient(JobService, transport);

/** The machines on which the technician may run jobs; undefined until that is known. */
export function useRunnable(): ReadonlySet<string> | undefined {
	const places = useMine().data?.places;
	return useMemo(() => places && new Set(places.filter((p) => p.verbs.includes("run")).map((p) => p.device)), [places]);
}

/** Signs a job, and gives its id. */
export async function start(spec: Spec, held: boolean): Promise<string> {
	let id = held ? (await jobs.create(spec)).id : "";
	if (!held) {
		for await (const event of runs.run({ spec, detach: true })) {
			id ||= event.job?.id ?? "";
		}
	}
	void refresh("jobs");
	return id;
}

/** Stores a job in place of the old one, which goes on until its successor may run. Returns the new ID. */
export async function replace(old: Job, spec: Spec): Promise<string> {
	const { job } = await jobs.put({ spec, replaces: { job: old.id, digest: old.digest } });
	void refresh("jobs");
	return job?.id ?? "";
}

export const useOutage = (): boolean => outageIn(useStatus().data?.problems) !== undefined;

/** Without controllers, a node that has no jobs of its own fails to list any. That is a list with a warning. */
export function useJobs(of: { device?: string; customer?: string; remediations?: boolean; limit?: number }): Polled<ListJobsResponse> {
	const list = usePolled(["jobs", "list", of], (call) => jobs.list(of, call), {
		every: ({ jobs }) => (jobs.some((j) => j.state === JobState.RUNNING) ? 2000 : 10_000),
	});
	const unknown = useOutage() && list.data === undefined && list.error !== undefined;
	return unknown ? { data: create(ListJobsResponseSchema, { warning: problemOf(list.error).message }), at: 0, error: undefined } : list;
}
