package dispatch

import (
	"slices"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// needsAttention narrows job.NeedsAttention by the job's rows. Where they show failures, one of those
// has to be recent, and at the customer with the given code. The empty code stands for all. It sets
// the job's FailedEarlier.
func (q *query) needsAttention(v *jobView, code string, since int64) bool {
	if q.hasFailedEarlier(v, code, since) {
		v.Progress.FailedEarlier = true
		return job.NeedsAttention(v.Header, v.GetProgress(), since)
	}
	if !job.NeedsAttention(v.Header, v.GetProgress(), since) {
		return false
	}

	failed := slices.DeleteFunc(slices.Clone(v.rows), func(one row) bool { return !job.HasFailed(one.state) })
	if len(failed) == 0 || v.GetProgress().GetState() == jobv1.JobState_JOB_STATE_NEEDS_APPROVAL {
		return true
	}

	mayBeRecent := func(one row) bool { return one.entry == nil || one.entry.Time >= since }
	return slices.ContainsFunc(q.rowsForCustomer(v, failed, code), mayBeRecent)
}

// hasFailedEarlier reports whether a recurring job has a recent failure that a later run has replaced.
// A new version of the job settles the failures of the versions before it.
func (q *query) hasFailedEarlier(v *jobView, code string, since int64) bool {
	if !v.Schedule.Recurs() {
		return false
	}

	failed := slices.DeleteFunc(q.replacedRows(v), func(one row) bool {
		return !job.IsFailure(one.state) || one.entry.Time < since || one.entry.Version != v.GetVersion()
	})
	return len(q.rowsForCustomer(v, failed, code)) > 0
}
