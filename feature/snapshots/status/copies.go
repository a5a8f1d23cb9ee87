package status

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"warren/consensus/trust"
	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/internal/retry"
	"warren/node/fault"
	"warren/node/problem"
	"warren/node/recovery"
)

const (
	// copyInterval is the longest time between two backups of a controller to one store.
	copyInterval = 24 * time.Hour
	// After a change, a controller backs itself up sooner. It then pauses for a hundred times as long
	// as its last backup took, but for at most maxCopyPause.
	maxCopyPause = time.Hour
	copyTimeout  = 30 * time.Minute
	// maxCopyStores bounds the stores that get a controller's backups.
	maxCopyStores = 3
)

// copyStores returns the stores to which controllers back themselves up. Stores on customers' machines
// are used only if there is no other.
func copyStores(set *signed.Set, log *trust.Log, now time.Time) []signed.Store {
	var ofNoCustomer, ofCustomers []signed.Store
	for _, store := range set.Stores {
		storeMachine, known := log.Device(store.Member)
		if !known || !signed.Managed(storeMachine) || signed.CheckAuthor(store.Version, log, now) != nil {
			continue
		}
		if storeMachine.Customer == "" {
			ofNoCustomer = append(ofNoCustomer, store)
		} else {
			ofCustomers = append(ofCustomers, store)
		}
	}
	chosen := ofNoCustomer
	if len(chosen) == 0 {
		chosen = ofCustomers
	}
	return chosen[:min(len(chosen), maxCopyStores)]
}

// copySchedule decides when this controller next backs itself up to one store.
type copySchedule struct {
	// lastCopy is when the last successful backup began, and lastRevision the stateRevision that it saved.
	lastCopy     time.Time
	lastRevision string
	// pause is how long after lastCopy a change may cause another backup.
	pause time.Duration
	// backoff and retryAt delay the next try after a failure.
	backoff retry.Backoff
	retryAt time.Time
	// err and omissions are the outcome of the last try.
	err       error
	omissions []string
}

func (s *copySchedule) isDue(revision string, now time.Time) bool {
	if now.Before(s.retryAt) {
		return false
	}
	age := now.Sub(s.lastCopy)
	changed := revision != s.lastRevision
	return age >= copyInterval || (changed && age >= s.pause)
}

// scheduleNext takes note of a try that began at the given time, and whose outcome is in s.err.
func (s *copySchedule) scheduleNext(revision string, began time.Time) {
	if s.err != nil {
		s.retryAt = time.Now().Add(s.backoff.Next())
		return
	}
	s.backoff.Reset()
	s.lastCopy = began
	s.lastRevision = revision
	s.pause = min(100*time.Since(began), maxCopyPause)
}

// stateRevision returns a text that changes whenever the trust log, the documents or the register do.
func (c *Controller) stateRevision(log *trust.Log, documentsSequence uint64) string {
	return fmt.Sprint(log.Size(), documentsSequence, c.host.State().Snapshot().Rows().Size())
}

// RunCopies backs this controller up to the stores until ctx ends.
func (c *Controller) RunCopies(ctx context.Context) error {
	schedules := map[[32]byte]*copySchedule{} // by the hash of the store's document, so that a moved store starts over
	for retry.Pause(ctx, pollInterval) {
		set, sequence := c.documents()
		log := c.member.Trust()
		now := time.Now()
		var failure error
		var omissions []string
		stores := copyStores(set, log, now)
		if len(stores) == 0 && len(set.Stores) > 0 {
			failure = errors.New("every store has stopped, since its machine or the admin who signed it is gone")
		}
		for _, store := range stores {
			schedule := schedules[store.Version.Hash]
			if schedule == nil { // the first backup is due at once
				schedule = &copySchedule{backoff: retry.Backoff{First: pollInterval, Max: 30 * time.Minute}, lastCopy: now.Add(-copyInterval)}
				schedules[store.Version.Hash] = schedule
			}
			revision := c.stateRevision(log, sequence)
			if schedule.isDue(revision, now) {
				schedule.omissions, schedule.err = c.copyTo(ctx, store)
				schedule.scheduleNext(revision, now)
			}
			if len(schedule.omissions) > 0 {
				omissions = schedule.omissions
			}
			if schedule.err != nil && now.Sub(schedule.lastCopy) > copyInterval+maxCopyPause {
				failure = fmt.Errorf("store %s: %w", store.GetName(), schedule.err)
			}
		}
		c.mu.Lock()
		c.copyErr = failure
		c.copyOmissions = omissions
		c.mu.Unlock()
	}
	return nil
}

// copyTo backs this controller up to a store, encrypted to the admins, and returns what the backup lacks.
func (c *Controller) copyTo(ctx context.Context, store signed.Store) (omissions []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	controllerPart, err := c.host.Backup(ctx)
	if err != nil {
		return nil, err
	}
	backup, err := recovery.Complete(c.member.Host.Machine.Files, controllerPart)
	if err != nil {
		return nil, err
	}
	file, err := recovery.WriteForAdmins(backup, c.member.Trust())
	if err != nil {
		return nil, err
	}
	return recovery.Omissions(backup), c.upload(ctx, store, file)
}

func (c *Controller) upload(ctx context.Context, store signed.Store, file []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, member.URL(store.Member)+member.CopiesPath+store.GetName()+"/", bytes.NewReader(file))
	if err != nil {
		return err
	}
	req.Header.Set(member.SumHeader, backend.Sum(file))
	res, err := c.member.Do(req)
	if err != nil {
		return err
	}
	_ = res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return cmp.Or(restic.Refusal(res.Header), errors.New(res.Status))
	}
	return nil
}

// Problems reports a store that has had no backup of this controller for more than a day, or else a
// backup that is incomplete.
func (c *Controller) Problems() []problem.Problem {
	c.mu.Lock()
	defer c.mu.Unlock()
	const part = "controller backups"
	p := problem.Problem{Code: problem.PartFailed, Severity: problem.Warning, Target: part}
	var cause string
	switch {
	case c.copyErr != nil:
		cause = fault.Of(c.copyErr).Message
		p.Summary = "this controller cannot back itself up: " + cause
		p.Hint = "warren snapshots stores"
	case len(c.copyOmissions) > 0:
		cause = strings.Join(c.copyOmissions, "; ")
		p.Summary = "this controller backs itself up, but " + cause
		p.Hint = "repair those files, and the next daily backup will have them"
	default:
		return nil
	}
	p.Args = []string{part, cause}
	return []problem.Problem{p}
}
