package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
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
	errMissing  = errors.New("it is missing")
	errNoSample = errors.New("no sample could be compared: the files that the machine has picked were changing, or are excluded")
)

// verify checks a repository, restores samples of the last backup of each plan, and then removes
// what has expired. It gives what it has recorded, by plan; an error has recorded nothing. With
// wait, it waits for the repository's sessions and for other verifications.
func (s *Stores) verify(ctx context.Context, p place, wait bool) (results map[string]*snapshotv1.Verification, err error) {
	work, release, err := p.exclusively(ctx, wait)
	if err != nil {
		return nil, err
	}
	defer release()
	l, err := p.edit(work, nil)
	if err != nil {
		return nil, err
	}
	password, err := p.password(work, false)
	if err == nil {
		err = p.withRestic(work, password, nil, func(r restic.Repository) (err error) {
			results, err = p.examine(work, r, l)
			return err
		})
	}
	if work.Err() != nil {
		return nil, context.Cause(work)
	}
	if results == nil {
		results = map[string]*snapshotv1.Verification{}
		for plan := range runsOf(l) {
			results[plan] = failure(err)
		}
	}
	_, err = p.edit(ctx, func(l *snapshotv1.Ledger) {
		for plan, v := range results {
			before := l.GetVerifications()[plan]
			v.Tried = time.Now().UnixMilli()
			if v.GetPassed() == 0 {
				v.Passed, v.RestoreSeconds = before.GetPassed(), before.GetRestoreSeconds()
				if before.GetDamaged() && !v.GetDamaged() { // only a pass ends that
					v.Error, v.Damaged = before.GetError(), true
				}
			}
		}
		l.Verifications = results
	})
	s.member.Publish(ctx)
	return results, err
}

// exclusively keeps sessions away from the repository until release is called.
func (p place) exclusively(ctx context.Context, wait bool) (_ context.Context, release func(), _ error) {
	work, cancel := context.WithCancelCause(ctx)
	for p.verifying.take(ctx) == nil {
		p.mu.Lock()
		busy := p.inUse(p.repository)
		if !busy {
			p.interrupt = cancel
		}
		p.mu.Unlock()
		if !busy {
			return work, func() {
				cancel(nil)
				p.mu.Lock()
				p.interrupt, p.putOff = nil, time.Now().Add(time.Minute) // in case that nothing was recorded
				p.mu.Unlock()
				p.verifying.give()
			}, nil
		}
		p.verifying.give()
		if !wait || !retry.Pause(ctx, waitStep) {
			break
		}
	}
	cancel(nil)
	return nil, nil, fault.New(fault.Conflict, "a backup or a restore is using the repository").Try("again when it is done")
}

// failure tells damage from a verification that could not be made.
func failure(err error) *snapshotv1.Verification {
	damaged := errors.Is(err, restic.ErrFailed) || errors.Is(err, restic.ErrDiffers) || errors.Is(err, errMissing)
	if damaged {
		err = fault.New(fault.Conflict, "the backups are damaged: %.160s", regexp.MustCompile(`([0-9a-f]{8})[0-9a-f]{56}`).ReplaceAllString(err.Error(), "$1")).
			Try("check the store's disk, then see \"A damaged repository\" in the manual's page Backups")
	}
	return &snapshotv1.Verification{Error: member.Reason(err), Damaged: damaged}
}

// examine gives the result for each plan.
func (p place) examine(ctx context.Context, r restic.Repository, l *snapshotv1.Ledger) (map[string]*snapshotv1.Verification, error) {
	began := time.Now()
	if err := r.Check(ctx); err != nil {
		return nil, err
	}
	reading := time.Since(began)
	used, err := p.used(ctx)
	if err != nil {
		return nil, p.store.unusable(err)
	}
	results, sound := map[string]*snapshotv1.Verification{}, true
	var old []*snapshotv1.Run
	for name, runs := range runsOf(l) {
		var ended []*snapshotv1.Run
		plan, continued := p.member.Set().Plan(name)
		if !continued && p.forgotten(ctx, runs) {
			old = append(old, runs...)
			continue
		}
		if continued && plan.GetStore() == p.store.GetName() && signed.InForce(plan.Version, p.member.Trust(), began) == nil {
			ended = expired(runs, plan.GetKeep(), began)
		}
		last := runs[len(runs)-1]
		err := p.present(ctx, slices.DeleteFunc(runs, func(r *snapshotv1.Run) bool { return slices.Contains(ended, r) }))
		if err == nil {
			err = compare(ctx, r, last, !continued || len(plan.GetExcludes()) > 0)
		}
		old = append(old, ended...)
		if err != nil {
			results[name] = failure(err)
			sound = sound && errors.Is(err, errNoSample)
			continue
		}
		// A restore has to read the backup's share of the repository, which is all of it at most.
		share := min(1, float64(last.GetBytes())/float64(max(1, used)))
		results[name] = &snapshotv1.Verification{Passed: time.Now().UnixMilli(), RestoreSeconds: 1 + int64(share*reading.Seconds())}
	}
	if !sound {
		return results, nil
	}
	err = p.remove(ctx, r, old)
	for _, v := range results {
		if err != nil {
			v.Error = "old backups were not removed: " + member.Reason(err)
		}
	}
	return results, nil
}

// forgotten tells that none of the runs has a snapshot left. That is how a person removes the
// backups of a plan that no longer exists.
func (p place) forgotten(ctx context.Context, runs []*snapshotv1.Run) bool {
	for _, run := range runs {
		for _, snapshot := range run.GetSnapshots() {
			if _, err := p.store.shelf.Size(ctx, p.file("snapshots/"+snapshot.GetId())); !errors.Is(err, fs.ErrNotExist) {
				return false
			}
		}
	}
	return true
}

// present notices snapshots that have vanished, which restic's check cannot know of.
func (p place) present(ctx context.Context, runs []*snapshotv1.Run) error {
	for _, run := range runs {
		for _, snapshot := range run.GetSnapshots() {
			if _, err := p.store.shelf.Size(ctx, p.file("snapshots/"+snapshot.GetId())); errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("snapshot %.8s: %w", snapshot.GetId(), errMissing)
			} else if err != nil {
				return p.store.unusable(err)
			}
		}
	}
	return nil
}

// compare restores the samples of a run. With excluding, a sample may rightly be absent.
func compare(ctx context.Context, r restic.Repository, run *snapshotv1.Run, excluding bool) error {
	for _, snapshot := range run.GetSnapshots() {
		compared := 0
		for _, sample := range snapshot.GetSamples() {
			switch err := r.Compare(ctx, snapshot.GetId(), sample); {
			case err == nil:
				compared++
			case !(excluding || run.GetPartial() != "") || !strings.Contains(err.Error(), "not found in snapshot"):
				return err
			}
		}
		if compared == 0 {
			return errNoSample
		}
	}
	return nil
}

// remove deletes the snapshots of runs, and prunes. It prunes without any too, which completes a
// prune that was killed and frees what failed backups have left.
func (p place) remove(ctx context.Context, r restic.Repository, runs []*snapshotv1.Run) error {
	// The snapshots go first, because that makes room for the ledger. Nothing interrupts the two.
	_, err := p.edit(context.WithoutCancel(ctx), func(l *snapshotv1.Ledger) {
		gone := map[int64]bool{}
		for _, run := range runs {
			gone[run.GetTime()] = !slices.ContainsFunc(run.GetSnapshots(), func(s *snapshotv1.Snapshot) bool {
				return p.store.shelf.Delete(context.WithoutCancel(ctx), p.file("snapshots/"+s.GetId())) != nil // then the next time
			})
		}
		l.Runs = slices.DeleteFunc(l.GetRuns(), func(r *snapshotv1.Run) bool { return gone[r.GetTime()] })
	})
	return errors.Join(err, r.Prune(ctx))
}
