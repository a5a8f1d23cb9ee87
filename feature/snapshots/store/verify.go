package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/internal/retry"
	"warren/node/fault"
)

var (
	// errMissing is wrapped in the error for a repository or a snapshot that should exist.
	errMissing = errors.New("it is missing")
	// errNoSample fails a verification without meaning that anything is damaged.
	errNoSample = errors.New(member.NoSamplePrefix + ": the files that the machine has picked were changing, or are excluded")
)

// runVerification checks all data of the repository, restores samples of the last backup of each
// plan, and then removes the expired backups. It records the results, and returns them by plan. If
// a session is using the repository, runVerification waits for it to end when wait is set, and
// fails otherwise.
func (repo repository) runVerification(ctx context.Context, wait bool) (results map[string]*snapshotv1.Verification, err error) {
	workCtx, unlock, err := repo.lockForVerification(ctx, wait)
	if err != nil {
		return nil, err
	}
	defer unlock()
	defer repo.stores.member.SyncNow(ctx)

	var password string
	ledger, err := repo.loadLedger(workCtx)
	if err == nil {
		password, err = repo.openPassword(workCtx, false)
	}
	if err == nil {
		err = repo.withRestic(workCtx, password, nil, func(r restic.Repository) (err error) {
			results, err = repo.checkAndPrune(workCtx, r, ledger)
			return err
		})
	}

	switch {
	case workCtx.Err() != nil:
		return nil, context.Cause(workCtx)
	// Without a run in the ledger, there is no plan under which to record the failure.
	case err != nil && len(ledger.GetRuns()) == 0:
		repo.saveUnrecordedFailure(failedVerification(err))
		return nil, err
	case err != nil: // the repository has failed as a whole, which counts for every plan
		results = map[string]*snapshotv1.Verification{}
		for plan := range runsByPlan(ledger) {
			results[plan] = failedVerification(err)
		}
	}
	return repo.recordVerifications(context.WithoutCancel(ctx), results), nil
}

// recordVerifications timestamps the results, writes them to the ledger, and returns them as
// recorded. The maps are keyed by plan. If the ledger cannot be written, the worst result counts
// for every plan.
func (repo repository) recordVerifications(ctx context.Context, results map[string]*snapshotv1.Verification) map[string]*snapshotv1.Verification {
	previous := map[string]*snapshotv1.Verification{}
	repo.stores.mu.Lock()
	for _, holding := range repo.currentHoldingsLocked() {
		previous[holding.GetPlan()] = holding.GetVerification()
	}
	repo.stores.mu.Unlock()

	recorded := maps.Clone(results)
	for plan, result := range results {
		result.Tried = time.Now().UnixMilli()
		// A result without a time in Passed is a failure. It keeps what earlier verifications have
		// shown.
		if result.GetPassed() == 0 {
			recorded[plan] = mergeFailure(previous[plan], result)
		}
	}

	_, err := repo.editLedger(ctx, func(ledger *snapshotv1.Ledger) { ledger.Verifications = recorded })
	if err == nil {
		repo.clearFailure()
		return recorded
	}

	// The ledger could not be written. Save one failure on this machine instead, preferring damage
	// or a failure to read over the write error.
	worst := failedVerification(err)
	for _, result := range results {
		if member.IsUnreadable(result) && !worst.GetDamaged() {
			worst = result
		}
	}
	repo.saveUnrecordedFailure(worst)
	for plan := range recorded {
		recorded[plan] = worst
	}
	return recorded
}

// lockForVerification waits for the machine's one verification slot, and keeps new sessions out of
// the repository until unlock is called. A restore cancels the returned context. If a session is
// using the repository, lockForVerification waits for it to end when wait is set, and fails
// otherwise.
func (repo repository) lockForVerification(ctx context.Context, wait bool) (_ context.Context, unlock func(), _ error) {
	s := repo.stores
	workCtx, cancel := context.WithCancelCause(ctx)
	unlock = func() {
		cancel(nil)
		s.mu.Lock()
		repo.cancelVerification = nil
		// A verification that has recorded no result is still due, so keep Run from restarting it
		// at once.
		repo.retryAt = time.Now().Add(time.Minute)
		s.mu.Unlock()
		s.verificationSlots.release()
	}

	for {
		if err := s.verificationSlots.acquire(ctx); err != nil {
			break
		}
		s.mu.Lock()
		inUse := s.inUseLocked(repo.repositoryState)
		if !inUse {
			repo.cancelVerification = cancel
		}
		s.mu.Unlock()
		if !inUse {
			return workCtx, unlock, nil
		}

		s.verificationSlots.release()
		if !wait || !retry.Pause(ctx, pollInterval) {
			break
		}
	}

	cancel(nil)
	return nil, nil, fault.New(fault.Conflict, "a backup or a restore is using the repository").Try("again when it is done").Says(fault.StoreBusy)
}

// failedVerification turns an error into a result. It distinguishes damaged backups from a
// verification that could not be carried out.
func failedVerification(err error) *snapshotv1.Verification {
	damaged := errors.Is(err, restic.ErrFailed) || errors.Is(err, restic.ErrSampleDiffers) || errors.Is(err, errMissing)
	if damaged {
		err = fault.New(fault.Conflict, "the backups are damaged: %.160s", shortenHashes(err)).Try(member.DamageHint).Says(fault.BackupsDamaged, shortenHashes(err))
	}

	result := &snapshotv1.Verification{Error: member.ErrorText(err), Damaged: damaged}
	if member.IsUnreadable(result) {
		result.Failures = 1
	}
	return result
}

// shortenHashes returns the error's text with each SHA-256 cut to its first 8 digits.
func shortenHashes(err error) string {
	return regexp.MustCompile(`([0-9a-f]{8})[0-9a-f]{56}`).ReplaceAllString(err.Error(), "$1")
}

// checkAndPrune does the work of runVerification, and returns the result for each plan. It returns
// an error if the repository fails as a whole. It removes backups only if every plan has passed, or
// has failed merely for lack of samples.
func (repo repository) checkAndPrune(ctx context.Context, r restic.Repository, ledger *snapshotv1.Ledger) (map[string]*snapshotv1.Verification, error) {
	m := repo.stores.member
	began := time.Now()
	if err := r.Check(ctx); err != nil {
		return nil, err
	}
	checkDuration := time.Since(began)
	usedBytes, err := repo.usedBytes(ctx)
	if err != nil {
		return nil, repo.store.errUnusable(err)
	}

	results := map[string]*snapshotv1.Verification{}
	mayPrune := true
	var toRemove []*snapshotv1.Run
	for planName, runs := range runsByPlan(ledger) {
		plan, planExists := m.Documents().Plan(planName)
		// Drop the runs of a removed plan from the ledger once a person has deleted their
		// snapshots.
		if !planExists && repo.allSnapshotsDeleted(ctx, runs) {
			toRemove = append(toRemove, runs...)
			continue
		}

		// Backups expire only under a valid plan that still uses this store.
		var expired []*snapshotv1.Run
		if planExists && plan.GetStore() == repo.store.GetName() && signed.CheckAuthor(plan.Version, m.Trust(), began) == nil {
			expired = expiredRuns(runs, plan.GetKeep(), m.Host.Machine.Retention.Earliest())
		}
		toRemove = append(toRemove, expired...)

		// Check that the remaining runs have their snapshots, and that the samples of the last run
		// restore.
		last := runs[len(runs)-1]
		kept := slices.DeleteFunc(runs, func(run *snapshotv1.Run) bool { return slices.Contains(expired, run) })
		err := repo.checkSnapshotsExist(ctx, kept)
		if err == nil {
			mayHaveExcludes := !planExists || len(plan.GetExcludes()) > 0
			err = compareSamples(ctx, r, last, mayHaveExcludes)
		}
		if err != nil {
			results[planName] = failedVerification(err)
			if !errors.Is(err, errNoSample) {
				mayPrune = false
			}
			continue
		}

		// Estimate the time of a restore. The check has read the whole repository, whereas a
		// restore reads only the last backup's share of it.
		share := min(1, float64(last.GetBytes())/float64(max(1, usedBytes)))
		results[planName] = &snapshotv1.Verification{Passed: time.Now().UnixMilli(), RestoreSeconds: 1 + int64(share*checkDuration.Seconds())}
	}

	if !mayPrune {
		return results, nil
	}
	// A failure to tidy up is noted in the results, but does not undo a verification that has
	// passed.
	removeErr := repo.removeRuns(ctx, r, toRemove)
	if err := cmp.Or(removeErr, repo.adoptSnapshots(ctx, r, ledger)); err != nil {
		for _, result := range results {
			result.Error = cmp.Or(result.GetError(), member.NotPrunedPrefix+": "+member.ErrorText(err))
		}
	}
	return results, nil
}

// allSnapshotsDeleted reports whether none of the runs has a snapshot left. Deleting the snapshots is
// how a person removes the backups of a plan that no longer exists.
func (repo repository) allSnapshotsDeleted(ctx context.Context, runs []*snapshotv1.Run) bool {
	for _, run := range runs {
		for _, snapshot := range run.GetSnapshots() {
			if !repo.isMissing(ctx, "snapshots/"+snapshot.GetId()) {
				return false
			}
		}
	}
	return true
}

// checkSnapshotsExist fails with errMissing if a snapshot of the runs is gone. restic's check cannot
// notice that, since only the ledger says which snapshots there should be.
func (repo repository) checkSnapshotsExist(ctx context.Context, runs []*snapshotv1.Run) error {
	for _, run := range runs {
		for _, snapshot := range run.GetSnapshots() {
			if _, err := repo.store.backend.Size(ctx, repo.path("snapshots/"+snapshot.GetId())); errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("snapshot %.8s: %w", snapshot.GetId(), errMissing)
			} else if err != nil {
				return repo.store.errUnusable(err)
			}
		}
	}
	return nil
}

// compareSamples restores the samples of a run, and compares their hashes. A sample may be absent from
// its snapshot if the run is partial or mayHaveExcludes is set. Each snapshot needs at least one
// sample that matches, or the error is errNoSample.
func compareSamples(ctx context.Context, r restic.Repository, run *snapshotv1.Run, mayHaveExcludes bool) error {
	mayBeAbsent := mayHaveExcludes || run.GetPartial() != ""
	for _, snapshot := range run.GetSnapshots() {
		matched := 0
		for _, sample := range snapshot.GetSamples() {
			err := r.CompareSample(ctx, snapshot.GetId(), sample)
			if err == nil {
				matched++
				continue
			}
			absent := strings.Contains(err.Error(), "not found in snapshot")
			if !absent || !mayBeAbsent {
				return err
			}
		}
		if matched == 0 {
			return errNoSample
		}
	}
	return nil
}

// removeRuns deletes the snapshots of runs, takes the runs out of the ledger, and prunes. It prunes
// even if runs is empty, which completes a prune that was killed and frees the data of failed backups.
func (repo repository) removeRuns(ctx context.Context, r restic.Repository, runs []*snapshotv1.Run) error {
	// The snapshots are deleted before the ledger is saved, because that makes room for the ledger
	// on a full disk. Cancellation is disabled, so that it cannot come between the two steps.
	uncancelled := context.WithoutCancel(ctx)
	_, err := repo.editLedger(uncancelled, func(ledger *snapshotv1.Ledger) {
		deleted := map[int64]bool{} // by the run's time, which identifies it
		for _, run := range runs {
			err := repo.deleteSnapshots(uncancelled, run)
			deleted[run.GetTime()] = err == nil // after a failure, the next verification tries again
		}
		ledger.Runs = slices.DeleteFunc(ledger.GetRuns(), func(run *snapshotv1.Run) bool { return deleted[run.GetTime()] })
	})
	return errors.Join(err, r.Prune(ctx))
}

func (repo repository) deleteSnapshots(ctx context.Context, run *snapshotv1.Run) error {
	for _, snapshot := range run.GetSnapshots() {
		if err := repo.store.backend.Delete(ctx, repo.path("snapshots/"+snapshot.GetId())); err != nil {
			return err
		}
	}
	return nil
}
