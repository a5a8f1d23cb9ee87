import { State } from "../gen/device_pb";
import { type Job, JobState, type ListJobsResponse } from "../gen/job_pb";

/** Parts the jobs that need attention. On one device, a job has failed only if its newest run there has, or an earlier one of a recurring job. */
export function partJobs({ jobs, results }: Pick<ListJobsResponse, "jobs" | "results">, isOfDevice: boolean): { failed: Job[]; unapproved: Job[] } {
	const isUnapproved = (job: Job): boolean => job.state === JobState.NEEDS_APPROVAL;
	const hasFailedHere = (job: Job): boolean => [State.FAILED, State.DENIED, State.OFFLINE].includes(results.find((r) => r.job === job.id)?.state ?? State.UNSPECIFIED);
	return {
		failed: jobs.filter((job) => !isUnapproved(job) && (!isOfDevice || job.failedEarlier || hasFailedHere(job))),
		unapproved: jobs.filter(isUnapproved),
	};
}
