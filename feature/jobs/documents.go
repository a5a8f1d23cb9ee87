package jobs

import (
	"iter"

	"warren/consensus/document"
	"warren/fleet/job/dispatch"
)

// jobsIn returns the jobs in a set, and the set's sequence number.
func jobsIn(set document.Set) (uint64, iter.Seq[dispatch.Document]) {
	part := func(history ...*document.Version) dispatch.Part {
		if len(history) == 0 {
			return dispatch.Part{}
		}
		v := history[0]
		return dispatch.Part{Revision: v.Revision, Author: v.Author, Time: v.Time, Body: v.Body}
	}
	return set.Sequence(), func(yield func(dispatch.Document) bool) {
		for v := range set.Newest() {
			if v.Kind == document.Job && !yield(dispatch.Document{
				Name: v.Name, Signer: v.Signer(), Job: part(v),
				Approval: part(set.History(document.JobApproval, v.Name)...), Cancellation: part(set.History(document.JobCancellation, v.Name)...),
			}) {
				return
			}
		}
	}
}
