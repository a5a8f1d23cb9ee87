package client

import (
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/node/fault"
)

// MinCheckEvery is as often as a check can run.
const MinCheckEvery = job.MinCheckEvery

// JobEnded tells whether a job in that state starts nothing any more.
func JobEnded(s jobv1.JobState) bool { return dispatch.Ended(s) }

// OfFiring tells whether a run of a remediation belongs to the firing of its alert that
// began at since, in Unix milliseconds.
func OfFiring(r *jobv1.Result, since int64) bool {
	return int64(r.GetRun()) >= since-dispatch.SameFiring.Milliseconds()
}

// NoApprovalNeeded refuses to approve a job that does not wait for that.
func NoApprovalNeeded(j *jobv1.Job) error {
	if by := j.GetApprovedBy(); by != "" {
		return fault.New(fault.Conflict, "%s has already approved job %.8s", by, j.GetId()).Try("warren job show %.8s", j.GetId())
	}
	return fault.New(fault.Conflict, "job %.8s is not waiting for approval", j.GetId()).Try("warren job show %.8s", j.GetId())
}
