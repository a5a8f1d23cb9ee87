package jobs

import (
	"context"
	"slices"
	"sync/atomic"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/document"
	"warren/fleet"
	"warren/fleet/patch"
	"warren/fleet/update"
	"warren/node/directory"
	"warren/node/host"
)

// Stored returns a job that the controllers know, by its name or the beginning of its ID. The
// caller checks who asks.
func (js *Jobs) Stored(ctx context.Context, word string) (*jobv1.Job, error) {
	j, err := js.heldJob(ctx, &jobv1.GetJobRequest{Job: word, Limit: 1})
	if err != nil {
		return nil, err
	}
	return j.shown.GetJob(), nil
}

// meetsCrisis reports whether the draft is a roll-out to machines in a crisis. Only controllers
// hold jobs back, so it has to be left to them. Other work is what people need in a crisis, and
// without a controller nothing is refused.
func (d *jobDraft) meetsCrisis(ctx context.Context) bool {
	r := d.Manifest.GetTerms().GetRollout()
	installs := slices.Contains([]string{patch.Apply, patch.Install, patch.Remove, update.Name}, d.Work.GetAction().GetName())
	isUnstaged := r.GetCanary() == nil && len(r.GetRings()) == 0
	if d.count() < 2 || !installs && isUnstaged {
		return false
	}
	ctx, stop := context.WithTimeout(ctx, directory.OptionalWait)
	defer stop()
	crises, _ := d.jobs.documents.List(ctx, document.Crisis)
	return slices.ContainsFunc(crises, func(v *fleetv1.DocumentVersion) bool {
		crisis := &fleetv1.Document{Customer: v.GetCustomer()}
		return slices.ContainsFunc(d.matches, func(t jobTarget) bool { return t.refusal == nil && fleet.CrisisCovers(crisis, t.Customer) })
	})
}

// withNewestDocuments gives rosters that are not behind the documents, or a job that is stored
// just after the start of a crisis would slip through.
func withNewestDocuments(c host.Controller) func() *fleet.Roster {
	var seen atomic.Uint64
	return func() *fleet.Roster {
		if sequence := c.Documents().Sequence(); sequence != seen.Load() {
			defer seen.Store(sequence)
			return c.Refresh()
		}
		return c.Roster()
	}
}
