package client

import (
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/node/fault"
)

// MinCheckEvery is the shortest interval at which a check job can run.
const MinCheckEvery = job.MinCheckEvery

// JobEnded reports whether a job in that state will start no more runs.
func JobEnded(s jobv1.JobState) bool { return dispatch.Ended(s) }

// OfFiring reports whether a run of a job that an alert triggers was caused by the firing that
// began at since, in Unix milliseconds. Such a run is numbered by the start of its firing, about
// which controllers may disagree by up to SameFiring.
func OfFiring(r *jobv1.Result, since int64) bool {
	return int64(r.GetRun()) >= since-dispatch.SameFiring.Milliseconds()
}

// NoApprovalNeeded returns the error for approving a job that is not waiting for approval.
func NoApprovalNeeded(j *jobv1.Job) error {
	if by := j.GetApprovedBy(); by != "" {
		return fault.New(fault.Conflict, "%s has already approved job %.8s", by, j.GetId()).Try("warren job show %.8s", j.GetId()).Says(fault.DoneAlready)
	}
	return fault.New(fault.Conflict, "job %.8s is not waiting for approval", j.GetId()).Try("warren job show %.8s", j.GetId()).Says(fault.DoneAlready)
}
