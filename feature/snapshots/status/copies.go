package status

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/trust"
	"warren/feature/snapshots/holder"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/problem"
	"warren/node/recovery"
)

const (
	// copyInterval is the longest time between two backups of a controller to one store.
	copyInterval = 24 * time.Hour
	// maxCopyPause limits the pause between two backups when the controller's state has changed.
	// The pause is otherwise a hundred times as long as the last backup took.
	maxCopyPause = time.Hour
	copyTimeout  = 30 * time.Minute
	// maxCopyStores limits the number of stores that get a controller's backups.
	maxCopyStores = 3
)

// copyStores returns the stores to which controllers back themselves up. Stores on customers' machines
// are used only if there is no other.
func copyStores(set *signed.Set, log *trust.Log, now time.Time) []signed.Store {
	var ofNoCustomer, ofCustomers []signed.Store
	for _, store := range set.Stores {
		storeMachine, known := log.Device(store.Member)
		// Skip a store whose machine is not a managed member, or whose signer is no longer an
		// admin.
		if !known || !signed.IsManaged(storeMachine) || signed.CheckAuthor(store.Version, log, now) != nil {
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

// copySchedule decides when this controller next backs itself up to one store or holder.
type copySchedule struct {
	// lastCopy is when the last successful backup began. lastRevision is the result of
	// stateRevision at that time.
	lastCopy     time.Time
	lastRevision string
	// pause is the minimum time between lastCopy and a backup that is caused by a change.
	pause time.Duration
	// backoff and retryAt delay the next attempt after a failure.
	backoff retry.Backoff
	retryAt time.Time
	// err is the outcome of the last attempt.
	err error
}

func (s *copySchedule) isDue(revision string, now time.Time) bool {
	if now.Before(s.retryAt) {
		return false
	}
	age := now.Sub(s.lastCopy).Abs() // the clock may have been set back
	changed := revision != s.lastRevision
	return age >= copyInterval || (changed && age >= s.pause)
}

func (s *copySchedule) isOverdue(now time.Time) bool {
	return now.Sub(s.lastCopy) > copyInterval+maxCopyPause
}

// scheduleNext updates the schedule after an attempt that started at began. The caller has stored
// the attempt's outcome in s.err.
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

// RunCopies backs this controller up until ctx ends. The backups go to the stores. While no store
// on another machine has a current backup, they also go to holders (see holders.go).
func (c *Controller) RunCopies(ctx context.Context) error {
	schedules := map[[32]byte]*copySchedule{} // by the hash of the store's document, so that a moved store starts over
	placer := c.newCopyPlacer()
	for retry.Pause(ctx, pollInterval) {
		set, sequence := c.documents()
		log := c.member.Trust()
		revision := c.stateRevision(log, sequence)
		storeErr := c.copyToStores(ctx, set, revision, schedules)

		var obstacles []string
		switch schedule := c.remoteStoreSchedule(set, schedules); {
		// No store on another machine has a current backup, so holders are needed.
		case schedule == nil:
			backup := sync.OnceValues(func() ([]byte, error) { return c.makeCopy(ctx, log.RecoveryKey()) })
			obstacles = placer.placeCopies(ctx, copyRound{log: log, revision: revision, backup: backup, began: time.Now()})
		case schedule.lastRevision != "":
			// The store has received a backup since this controller started, so the holders may
			// delete theirs.
			placer.releaseAllBut(ctx, log, func(trust.Device) bool { return false })
		}
		c.publishCopyState(storeErr, placer, obstacles)
	}
	return nil
}

// copyToStores sends a backup to each store where one is due. It returns an error if a store has
// had no backup for too long.
func (c *Controller) copyToStores(ctx context.Context, set *signed.Set, revision string, schedules map[[32]byte]*copySchedule) (failure error) {
	now := time.Now()

	stores := copyStores(set, c.member.Trust(), now)
	if len(stores) == 0 && len(set.Stores) > 0 {
		return errors.New("every store has stopped, since its machine or the admin who signed it is gone")
	}

	for _, store := range stores {
		schedule := schedules[store.Version.Hash]
		if schedule == nil { // the first backup is due at once
			schedule = &copySchedule{backoff: retry.Backoff{First: pollInterval, Max: 30 * time.Minute}, lastCopy: now.Add(-copyInterval)}
			schedules[store.Version.Hash] = schedule
		}
		if schedule.isDue(revision, now) {
			schedule.err = c.copyToStore(ctx, store)
			schedule.scheduleNext(revision, now)
		}
		if schedule.err != nil && schedule.isOverdue(now) {
			failure = fmt.Errorf("store %s: %w", store.GetName(), schedule.err)
		}
	}
	return failure
}

// copyToStore backs this controller up to a store, encrypted to the admins.
func (c *Controller) copyToStore(ctx context.Context, store signed.Store) error {
	file, err := c.makeCopy(ctx, recovery.AdminKeys(c.member.Trust(), time.Now())...)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	_, err = member.SendCopyRequest(ctx, c.member, http.MethodPut, member.URL(store.Member)+member.CopiesPath+store.GetName()+"/", file, 0)
	return err
}

// makeCopy returns a backup of this controller that is encrypted to keys. It records the files that
// the backup lacks in c.copyOmissions.
func (c *Controller) makeCopy(ctx context.Context, keys ...ed25519.PublicKey) ([]byte, error) {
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

	c.mu.Lock()
	c.copyOmissions = recovery.Omissions(backup)
	c.mu.Unlock()
	return recovery.WriteFor(backup, keys...)
}

// remoteStoreSchedule returns the schedule of a store on another machine that has a current backup,
// or nil if there is none. It is not enough that the store reports a current backup: this
// controller's own backups must be arriving there too.
func (c *Controller) remoteStoreSchedule(set *signed.Set, schedules map[[32]byte]*copySchedule) (best *copySchedule) {
	now := time.Now()
	list := &snapshotv1.ListResponse{}
	c.fillCopies(list, now)
	for _, backup := range list.GetControllerCopies() {
		store, known := set.Store(backup.GetStore())
		machine, _ := c.member.Trust().Device(store.Member)
		// A store counts only if it has a current backup, and is on another machine that could also
		// be a holder.
		if !known || store.Member == c.member.Host.Machine.ID || !holder.Eligible(machine) || !isCurrent(backup, now) {
			continue
		}
		schedule := schedules[store.Version.Hash]
		if schedule != nil && !schedule.isOverdue(now) && (best == nil || schedule.lastCopy.After(best.lastCopy)) {
			best = schedule
		}
	}
	return best
}

// clampCopyTime limits the time of a reported backup to the time at which the store first reported
// it. A backup that is dated in the future would otherwise look current at every report. Both
// backups may be nil.
func clampCopyTime(reported, previous *snapshotv1.ControllerCopy, now time.Time) {
	if reported == nil {
		return
	}
	reported.Time = min(reported.GetTime(), now.UnixMilli())
	if previous != nil && previous.GetFile() == reported.GetFile() {
		reported.Time = min(reported.GetTime(), previous.GetTime())
	}
}

// newCopyPlacer returns a copyPlacer that knows which backups this controller left with holders
// before it started.
func (c *Controller) newCopyPlacer() *copyPlacer {
	p := &copyPlacer{
		self: c.member.Host.Machine.ID, peers: c.member,
		heldCopies: map[identity.NodeID]*snapshotv1.HeldCopy{}, schedules: map[identity.NodeID]*holderSchedule{},
		beforeRestore: map[identity.NodeID]string{},
	}
	p.presenceAndFormat = func(id identity.NodeID) (_ fleetv1.Presence, format uint32) {
		if reports, _ := c.member.Host.Machine.View.FormatsOf([]identity.NodeID{id}, 0); len(reports) > 0 {
			format = reports[0].GetFormat()
		}
		return c.host.Roster().Machine(id.String()).GetPresence(), format
	}

	for _, held := range c.heldCopies.GetCopies() {
		if id, err := identity.ParseNodeID(held.GetCopy().GetStoreNode()); err == nil {
			p.heldCopies[id] = held
		}
	}
	return p
}

// publishCopyState stores the outcome of one round of RunCopies in c, and saves the list of the
// holders' backups to disk.
func (c *Controller) publishCopyState(storeErr error, placer *copyPlacer, obstacles []string) {
	held := &snapshotv1.HeldCopies{Copies: slices.SortedFunc(maps.Values(placer.heldCopies), func(a, b *snapshotv1.HeldCopy) int {
		return strings.Compare(a.GetCopy().GetStoreNode(), b.GetCopy().GetStoreNode())
	})}
	if !proto.Equal(held, c.heldCopies) {
		c.member.Save(heldCopiesFile, held)
	}

	var newer []problem.Problem
	// Warn of a newer backup only for a day after a restore. By then the admin has made a decision.
	if h := &c.member.Host; time.Since(h.Machine.LastRestore().Time) < copyInterval {
		newer = placer.newerBackupProblems(c.member.Trust(), h.Restore.BackupTime())
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.newerBackupProblems = newer
	c.copyErr = storeErr
	c.heldCopies = held
	c.copyObstacles = obstacles
}

// Problems reports a store that has had no backup of this controller for more than a day, or else
// that the last backup is incomplete. For a day after a restore, it also reports if a holder has a
// newer backup than the restored one.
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
		return slices.Clone(c.newerBackupProblems)
	}

	p.Args = []string{part, cause}
	return append([]problem.Problem{p}, c.newerBackupProblems...)
}
