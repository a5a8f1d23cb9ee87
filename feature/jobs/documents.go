package jobs

import (
	"iter"

	"warren/consensus/document"
	"warren/fleet/job/dispatch"
)

// jobsIn returns the sequence number of a set of documents, and the jobs in the set, each with its
// approval and cancellation.
func jobsIn(set document.Set) (uint64, iter.Seq[dispatch.Document]) {
	newestPart := func(history ...*document.Version) dispatch.Part {
		if len(history) == 0 {
			return dispatch.Part{}
		}
		v := history[0]
		return dispatch.Part{Revision: v.Revision, Author: v.Author, Time: v.Time, Body: v.Body}
	}

	return set.Sequence(), func(yield func(dispatch.Document) bool) {
		for v := range set.Newest() {
			if v.Kind == document.Job && !yield(dispatch.Document{
				Name: v.Name, Signer: v.Signer(), Job: newestPart(v),
				Approval: newestPart(set.History(document.JobApproval, v.Name)...), Cancellation: newestPart(set.History(document.JobCancellation, v.Name)...),
			}) {
				return
			}
		}
	}
}
