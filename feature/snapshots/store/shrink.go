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

// A plan's backups have shrunk from the moment when one has less than half the size of a recent one,
// until one has half of that size again or a person accepts the new size. Each run records this on
// its arrival, so that it does not depend on which other runs are still kept. The functions here take
// the runs of one plan, the oldest first.

// comparedRuns is with how many earlier runs a new one is compared.
const comparedRuns = 3

// shrunkFrom returns the size that the backups had before they shrank, or 0.
func shrunkFrom(runs []*snapshotv1.Run) int64 {
	if len(runs) == 0 {
		return 0
	}
	if last := runs[len(runs)-1]; last.ShrunkFrom != nil {
		return last.GetShrunkFrom()
	}
	return largerSize(runs, 0)
}

// largerSize returns the largest size from which the last run has shrunk, or 0. It considers
// normalSize and the sizes of the runs just before.
func largerSize(runs []*snapshotv1.Run, normalSize int64) int64 {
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

// judgeSize records in the last run whether it has shrunk, in place of whatever the machine has claimed.
func judgeSize(runs []*snapshotv1.Run) {
	last := runs[len(runs)-1]
	last.ShrunkFrom = new(largerSize(runs, shrunkFrom(runs[:len(runs)-1])))
	last.Superseded = false
	last.Accepted = false
}

// runsBeforeShrinking returns the last run that had the whole of a size, and the last that had not yet
// shrunk from it. It returns none for the size 0.
func runsBeforeShrinking(runs []*snapshotv1.Run, size int64) (before []*snapshotv1.Run) {
	if size == 0 {
		return nil
	}
	for _, run := range slices.Backward(runs) {
		isWhole := run.GetBytes() >= size
		if isWhole || len(before) == 0 && !member.HasShrunk(run.GetBytes(), size) {
			before = append(before, run)
		}
		if isWhole {
			break
		}
	}
	return before
}

// acceptSize makes the size of the last run the normal one. It fails unless that run has the time and
// the size which the person has seen, so that a permit cannot be used again for a later loss.
func acceptSize(runs []*snapshotv1.Run, time, size int64) error {
	last := len(runs) - 1
	if last < 0 || runs[last].GetTime() != time || runs[last].GetBytes() != size {
		return fault.New(fault.Conflict, "the store has another backup as the last one, so nothing was accepted").Try("again after looking at that one").Says(fault.NewerBackup)
	}

	for _, earlier := range runs[:last] {
		earlier.Superseded = true
	}
	runs[last].ShrunkFrom = new(int64(0))
	runs[last].Accepted = true
	return nil
}

// Accept implements StoreService.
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
	auditEnd := req.Audit(noteAbout(s.member.Host.Activity.Note, req.GetRepository()), policy.Files, member.OSUser(), description)
	auditEnd(nil)
	return &snapshotv1.Nothing{}, nil
}
