package store

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/node/fault"
)

// This file detects backups that have suddenly become much smaller. A plan's backups count as
// shrunk once a run has less than half the size of a recent run. They stay shrunk until a run
// reaches half of that earlier size again, or a person accepts the new size.
//
// Each run records this state when it arrives, so that the state does not depend on which other
// runs are still kept. The functions here take the runs of one plan, the oldest first.

// comparedRuns is the number of earlier runs with which a new run is compared.
const comparedRuns = 3

// shrunkFrom returns the size that the backups had before they shrank, or 0 if they have not
// shrunk.
func shrunkFrom(runs []*snapshotv1.Run) int64 {
	if len(runs) == 0 {
		return 0
	}
	if last := runs[len(runs)-1]; last.ShrunkFrom != nil {
		return last.GetShrunkFrom()
	}
	// An older version of the store did not record the state.
	return computeShrunkFrom(runs, 0)
}

// computeShrunkFrom compares the last run with the largest of normalSize and the sizes of the
// preceding runs. It returns that largest size if the last run has shrunk from it, and otherwise 0.
func computeShrunkFrom(runs []*snapshotv1.Run, normalSize int64) int64 {
	last := len(runs) - 1
	for _, earlier := range runs[max(0, last-comparedRuns):last] {
		if !earlier.GetSuperseded() {
			normalSize = max(normalSize, earlier.GetBytes())
		}
	}
	if member.HasShrunk(runs[last].GetBytes(), normalSize) {
		return normalSize
	}
	return 0
}

// recordShrinkState records in the last run whether it has shrunk. It overwrites any values that
// the machine has sent in those fields.
func recordShrinkState(runs []*snapshotv1.Run) {
	last := runs[len(runs)-1]
	last.ShrunkFrom = new(computeShrunkFrom(runs, shrunkFrom(runs[:len(runs)-1])))
	last.Superseded = false
	last.Accepted = false
}

// runsBeforeShrinking returns up to two runs: the newest that had at least normalSize, and the
// newest that had at least half of it. It returns nil if normalSize is 0.
func runsBeforeShrinking(runs []*snapshotv1.Run, normalSize int64) (before []*snapshotv1.Run) {
	if normalSize == 0 {
		return nil
	}

	for _, run := range slices.Backward(runs) {
		hasFullSize := run.GetBytes() >= normalSize
		if hasFullSize || len(before) == 0 && !member.HasShrunk(run.GetBytes(), normalSize) {
			before = append(before, run)
		}
		if hasFullSize {
			break
		}
	}
	return before
}

// acceptSize makes the size of the last run the normal size. It fails unless that run has the time
// and the size that the person has seen, so that the permit cannot be reused to accept a later
// loss.
func acceptSize(runs []*snapshotv1.Run, seenTime, seenSize int64) error {
	last := len(runs) - 1
	if last < 0 || runs[last].GetTime() != seenTime || runs[last].GetBytes() != seenSize {
		return fault.New(fault.Conflict, "the store has another backup as the last one, so nothing was accepted").Try("again after looking at that one").Says(fault.NewerBackup)
	}

	for _, earlier := range runs[:last] {
		earlier.Superseded = true
	}
	runs[last].ShrunkFrom = new(int64(0))
	runs[last].Accepted = true
	return nil
}

// Accept implements StoreService. It accepts the size of a plan's last backup as normal, after that
// backup has shrunk.
func (s *Stores) Accept(ctx context.Context, statement *warrenv1.Statement) (*snapshotv1.Nothing, error) {
	req, err := s.authorise(ctx, statement, snapshotv1.Work_WORK_ACCEPT, policy.Run)
	if err != nil {
		return nil, err
	}
	defer s.member.SyncNow(ctx)

	var refusal error
	_, err = req.repo.editLedger(ctx, func(ledger *snapshotv1.Ledger) {
		refusal = acceptSize(runsByPlan(ledger)[req.GetPlan()], req.GetAt(), req.GetBytes())
	})
	if err = cmp.Or(err, refusal); err != nil {
		return nil, err
	}

	ownerID, _, _ := signed.ParseRepositoryName(req.GetRepository())
	owner, _ := s.member.Trust().Device(ownerID)
	description := fmt.Sprintf("accept that the backup %s of %s has shrunk from %d to %d bytes", req.GetPlan(), owner.Name, shrunkFrom(req.runs), req.GetBytes())
	auditEnd := req.Audit(withCustomerOf(s.member.Host.Activity.Note, req.GetRepository()), policy.Files, member.OSUser(), description)
	auditEnd(nil)
	return &snapshotv1.Nothing{}, nil
}
