package job

import jobv1 "warren/api/warren/job/v1"

// Timing is the part of a manifest, or of a listed job, that says when the job can run.
type Timing interface {
	GetCreated() int64
	GetExpires() int64
	GetDirect() bool
}

// NeedsAttention reports whether a person should look at a job. A job that waits for approval
// always needs attention, and a cancelled job never does, even if it had failures. Any other job
// needs attention if it has a failure and may have run at or after since, which is a time in Unix
// milliseconds.
func NeedsAttention(timing Timing, progress *jobv1.Job, since int64) bool {
	switch progress.GetState() {
	case jobv1.JobState_JOB_STATE_NEEDS_APPROVAL:
		return true
	case jobv1.JobState_JOB_STATE_CANCELLED:
		return false
	case jobv1.JobState_JOB_STATE_FAILED, jobv1.JobState_JOB_STATE_STOPPED:
		return mayHaveRunSince(timing, since)
	default:
		// The job as a whole has not failed, but it may have on single machines. counts gives the
		// number of machines in each state for the newest run only. FailedEarlier covers a
		// recurring job's recent failure that a later run has replaced.
		counts := progress.GetCounts()
		hasFailedRuns := counts[Word(jobv1.State_STATE_FAILED)]+counts[Word(jobv1.State_STATE_DENIED)] > 0
		return (hasFailedRuns || progress.GetFailedEarlier()) && mayHaveRunSince(timing, since)
	}
}

// HasFailed reports whether a run has failed, was refused, or was missed because its machine was
// offline. It differs from IsFailure only in including the missed runs.
func HasFailed(s jobv1.State) bool { return IsFailure(s) || s == jobv1.State_STATE_OFFLINE }

// IsFailure reports whether a run has failed, or was refused by the machine or the policy. Unlike
// HasFailed, it is false for a run that was missed because its machine was offline.
func IsFailure(s jobv1.State) bool {
	return s == jobv1.State_STATE_FAILED || s == jobv1.State_STATE_DENIED
}

// mayHaveRunSince reports whether a job can have run at or after a time. A direct job, which its
// author's node hands out at once, goes by its creation. A job that controllers hold can run until
// it expires, and one that never finishes by itself may have no expiry (0).
func mayHaveRunSince(timing Timing, since int64) bool {
	if timing.GetDirect() {
		return timing.GetCreated() >= since
	}
	return timing.GetExpires() == 0 || timing.GetExpires() >= since
}
