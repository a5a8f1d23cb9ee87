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

// failuresFolder is a state folder with the ReadFailures of each store. They lie on the machine, since a
// disk or bucket that cannot be read often cannot be written either.
const failuresFolder = "failures"

func (s *Stores) loadFailures(st *store) {
	var saved snapshotv1.ReadFailures
	s.member.Load(filepath.Join(failuresFolder, st.GetName()), &saved)
	for name, failure := range saved.GetByRepository() {
		st.repositories[name] = &repositoryState{name: name, failure: failure}
	}
}

// changeFailure replaces the repository's failure, and saves those of its store. next is called with
// Stores.mu held.
func (repo repository) changeFailure(next func() *snapshotv1.Verification) (changed bool) {
	s := repo.stores
	s.savingFailures.Lock()
	defer s.savingFailures.Unlock()

	all := &snapshotv1.ReadFailures{ByRepository: map[string]*snapshotv1.Verification{}}
	s.mu.Lock()
	previous := repo.failure
	repo.failure = next()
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
	repo.changeFailure(func() *snapshotv1.Verification { return nil })
}

// keepUnrecorded keeps the failure of a verification that could not read or write the ledger.
func (repo repository) keepUnrecorded(failure *snapshotv1.Verification) {
	repo.changeFailure(func() *snapshotv1.Verification {
		failure.Tried = time.Now().UnixMilli()
		return afterFailure(repo.failure, failure)
	})
}

// noteUnreadable ends the state ok after a restore or a listing has failed, which makes a verification
// due. It does not call the backups damaged, since cause may be only the word of a restore's target.
func (repo repository) noteUnreadable(ctx context.Context, cause error) {
	if cause == nil || ctx.Err() != nil {
		return
	}
	reason := member.Reason(fault.New(fault.Conflict, "the backups could not be read: %.300s", shortenHashes(cause)).Try(member.DamageHint))
	isNew := repo.changeFailure(func() *snapshotv1.Verification {
		return cmp.Or(repo.failure, &snapshotv1.Verification{Tried: time.Now().UnixMilli(), Error: reason, Failures: 1})
	})
	if isNew {
		repo.stores.member.SyncNow(ctx)
	}
}

// afterFailure returns how a plan stands after a failure. The time of the last pass stays, and so does known
// damage, which only a pass clears. previous may be nil.
func afterFailure(previous, failure *snapshotv1.Verification) *snapshotv1.Verification {
	next := proto.CloneOf(failure)
	next.Passed = previous.GetPassed()
	next.RestoreSeconds = previous.GetRestoreSeconds()
	if member.IsUnreadable(failure) {
		next.Failures += previous.GetFailures()
	}
	if previous.GetDamaged() && !failure.GetDamaged() {
		next.Error = previous.GetError()
		next.Damaged = true
	}
	return next
}

// currentHoldingsLocked returns the holdings with the failure that the ledger lacks. The caller holds
// Stores.mu.
func (state *repositoryState) currentHoldingsLocked() []*snapshotv1.Holding {
	if state.failure == nil {
		return state.holdings
	}
	var current []*snapshotv1.Holding
	for _, holding := range state.holdings {
		holding = proto.CloneOf(holding)
		if holding.GetPlan() != "" {
			holding.Verification = afterFailure(holding.GetVerification(), state.failure)
		}
		current = append(current, holding)
	}
	return current
}
