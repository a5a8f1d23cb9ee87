package dispatch

import (
	"slices"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// needsAttention narrows job.NeedsAttention by the job's rows. Where they show failures, one of those
// has to be recent, and at the customer with the given code. The empty code stands for all.
func (q *query) needsAttention(v *jobView, code string, since int64) bool {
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
