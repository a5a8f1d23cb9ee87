package dispatch

import (
	"slices"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// needsAttention reports whether a job waits for approval, or has failed since a time in Unix
// milliseconds. job.NeedsAttention decides that from the job's totals, and this function narrows
// its answer by the rows (the job's state on each machine). Where they show failures, one of those
// has to be recent, and at the customer with the given code. The empty code stands for all
// customers.
//
// It also sets FailedEarlier in the job's status, if a later run has replaced a recent failure.
func (q *query) needsAttention(v *jobView, customerCode string, since int64) bool {
	if q.hasFailedEarlier(v, customerCode, since) {
		v.Progress.FailedEarlier = true
		return job.NeedsAttention(v.Header, v.GetProgress(), since)
	}
	if !job.NeedsAttention(v.Header, v.GetProgress(), since) {
		return false
	}

	// The rows cannot narrow the answer if none has failed, or if the job waits for approval.
	failed := slices.DeleteFunc(slices.Clone(v.rows), func(one row) bool { return !job.HasFailed(one.state) })
	if len(failed) == 0 || v.GetProgress().GetState() == jobv1.JobState_JOB_STATE_NEEDS_APPROVAL {
		return true
	}

	// A row without a stored result has no time, so it counts as recent.
	mayBeRecent := func(one row) bool { return one.entry == nil || one.entry.Time >= since }
	return slices.ContainsFunc(q.rowsForCustomer(v, failed, customerCode), mayBeRecent)
}

// hasFailedEarlier reports whether a recurring job has a recent failure that a later run has replaced.
// A new version of the job settles the failures of the versions before it.
func (q *query) hasFailedEarlier(v *jobView, customerCode string, since int64) bool {
	if !v.Schedule.Recurs() {
		return false
	}

	failed := slices.DeleteFunc(q.replacedRows(v), func(one row) bool {
		return !job.IsFailure(one.state) || one.entry.Time < since || one.entry.Version != v.GetVersion()
	})
	return len(q.rowsForCustomer(v, failed, customerCode)) > 0
}
