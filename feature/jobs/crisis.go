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

// Stored returns a job that the controllers know, by its name or the beginning of its ID. It does
// not check who is asking; the caller has to do that.
func (js *Jobs) Stored(ctx context.Context, nameOrID string) (*jobv1.Job, error) {
	j, err := js.fetchJob(ctx, &jobv1.GetJobRequest{Job: nameOrID, Limit: 1})
	if err != nil {
		return nil, err
	}
	return j.response.GetJob(), nil
}

// rollsOutIntoCrisis reports whether the draft is a roll-out to machines that a crisis covers. Such
// a job must not run directly, because only controllers can hold jobs back.
//
// A roll-out has several targets, and is staged or changes the installed software. Other work is
// not held back, since people need it in a crisis. If no controller answers, the result is false.
func (d *jobDraft) rollsOutIntoCrisis(ctx context.Context) bool {
	rollout := d.Manifest.GetTerms().GetRollout()
	changesSoftware := slices.Contains([]string{patch.Apply, patch.Install, patch.Remove, update.Name}, d.Work.GetAction().GetName())
	isUnstaged := rollout.GetCanary() == nil && len(rollout.GetRings()) == 0
	if d.targetCount() < 2 || !changesSoftware && isUnstaged {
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

// upToDateRoster returns a function that gives the controller's roster, and refreshes the roster
// first if the documents have changed. With a stale roster, a job that is stored just after the
// start of a crisis would not be held back.
func upToDateRoster(c host.Controller) func() *fleet.Roster {
	var lastSequence atomic.Uint64
	return func() *fleet.Roster {
		if sequence := c.Documents().Sequence(); sequence != lastSequence.Load() {
			defer lastSequence.Store(sequence)
			return c.Refresh()
		}
		return c.Roster()
	}
}
