package store

import (
	"cmp"
	"context"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/member"
	"warren/node/fault"
)

// failuresFolder is a folder in this machine's state directory, with one ReadFailures file for each
// store. The files are not kept in the store itself, because a disk or bucket that cannot be read
// often cannot be written either.
const failuresFolder = "failures"

// loadFailures restores the saved read failures of a store's repositories.
func (s *Stores) loadFailures(st *store) {
	var saved snapshotv1.ReadFailures
	s.member.Load(filepath.Join(failuresFolder, st.GetName()), &saved)
	for name, failure := range saved.GetByRepository() {
		st.repositories[name] = &repositoryState{name: name, failure: failure}
	}
}

// updateFailure sets the repository's failure to the result of newFailure, which it calls with
// Stores.mu held. If the failure has changed, it saves the failures of the whole store to disk.
func (repo repository) updateFailure(newFailure func() *snapshotv1.Verification) (changed bool) {
	s := repo.stores
	s.saveFailuresMu.Lock()
	defer s.saveFailuresMu.Unlock()

	all := &snapshotv1.ReadFailures{ByRepository: map[string]*snapshotv1.Verification{}}
	s.mu.Lock()
	previous := repo.failure
	repo.failure = newFailure()
	changed = repo.failure != previous
	for name, state := range repo.store.repositories {
		if state.failure != nil {
			all.ByRepository[name] = state.failure
		}
	}
	s.mu.Unlock()

	if changed {
		s.member.Save(filepath.Join(failuresFolder, repo.store.GetName()), all)
	}
	return changed
}

func (repo repository) clearFailure() {
	repo.updateFailure(func() *snapshotv1.Verification { return nil })
}

// saveUnrecordedFailure saves a failed verification on this machine, for when the ledger could not
// be read or written.
func (repo repository) saveUnrecordedFailure(failure *snapshotv1.Verification) {
	repo.updateFailure(func() *snapshotv1.Verification {
		failure.Tried = time.Now().UnixMilli()
		return mergeFailure(repo.failure, failure)
	})
}

// markUnreadable records that a restore or a listing has failed to read the repository. The backups
// are then not reported as ok, and a verification becomes due. They are not marked as damaged,
// because cause may be only a claim by the restore's target. A nil cause is ignored.
func (repo repository) markUnreadable(ctx context.Context, cause error) {
	if cause == nil || ctx.Err() != nil {
		return
	}

	reason := member.ErrorText(fault.New(fault.Conflict, "the backups could not be read: %.300s", shortenHashes(cause)).Try(member.DamageHint))
	isNew := repo.updateFailure(func() *snapshotv1.Verification {
		return cmp.Or(repo.failure, &snapshotv1.Verification{Tried: time.Now().UnixMilli(), Error: reason, Failures: 1})
	})
	if isNew {
		repo.stores.member.SyncNow(ctx)
	}
}

// mergeFailure returns a plan's verification status after a new failure. The result keeps the time
// of the last successful verification. It also keeps known damage, which only a successful
// verification clears. previous may be nil.
func mergeFailure(previous, failure *snapshotv1.Verification) *snapshotv1.Verification {
	merged := proto.CloneOf(failure)
	merged.Passed = previous.GetPassed()
	merged.RestoreSeconds = previous.GetRestoreSeconds()

	if member.IsUnreadable(failure) {
		merged.Failures += previous.GetFailures()
	}
	if previous.GetDamaged() && !failure.GetDamaged() {
		merged.Error = previous.GetError()
		merged.Damaged = true
	}
	return merged
}

// currentHoldingsLocked returns the repository's holdings, merged with any failure that is not yet
// in the ledger. The caller holds Stores.mu.
func (state *repositoryState) currentHoldingsLocked() []*snapshotv1.Holding {
	if state.failure == nil {
		return state.holdings
	}

	var current []*snapshotv1.Holding
	for _, holding := range state.holdings {
		holding = proto.CloneOf(holding)
		if holding.GetPlan() != "" {
			holding.Verification = mergeFailure(holding.GetVerification(), state.failure)
		}
		current = append(current, holding)
	}
	return current
}
