package store

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/rows"
	"warren/internal/disk"
	"warren/internal/rpc"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/problem"
)

// localCopy is this machine's verified copy of the register's signed rows.
type localCopy struct {
	host *host.Host
	// hasWritten makes the next update ask a controller even if none counts as reachable. It is set
	// when a controller has just accepted rows from this machine, because the copy may become the
	// only other place that holds those rows.
	hasWritten atomic.Bool

	// updateLock is a channel, so that waiting for the lock can be cancelled. It is held while the
	// copy is brought up to date, and guards the next four fields.
	updateLock     chan struct{}
	file           *copyFile
	lostFile       *lostFile
	fileLoaded     bool
	leaderFailedAt time.Time

	// mu guards the fields below.
	mu     sync.Mutex
	latest snapshot
	// refusedErr says why this machine rejected the controller's last answer, or is nil.
	refusedErr error
	// saveErr says why the file on disk is behind the copy in memory, or is nil.
	saveErr error
}

// snapshot is the state of the copy at one moment.
type snapshot struct {
	rows rows.Set
	position
	// confirmed is when the controllers last confirmed that the rows are the newest, or zero.
	confirmed time.Time
	// awaitsMembers is true if the controller was restored from a backup, and too few members have
	// answered it since. The missing members may hold newer rows.
	awaitsMembers bool
	// lost holds the batches that this machine had before a restore, reduced to the rows that the
	// controllers lack.
	lost []*warrenv1.StoredRows
}

// position says how far a copy has been fetched, for which customers, and after which restore.
type position struct {
	// sequence is the number of the batch up to which the copy is complete.
	sequence uint64
	// scope names the customers whose rows the copy has, in the form that scopeOf returns.
	scope string
	// restoredAt is the time of the controllers' last restore before the rows were fetched, in Unix
	// milliseconds.
	restoredAt int64
	// discardedAt is the time of the last restore with --discard-newer that applyDiscard has
	// applied to the copy, in Unix milliseconds.
	discardedAt int64
}

func (c *localCopy) currentRows() rows.Set { return c.latestSnapshot().rows }

func (c *localCopy) latestSnapshot() snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.latest
}

// refresh brings the copy up to date if the controllers answer. In any case it returns the copy's
// rows and their freshness.
func (c *localCopy) refresh(ctx context.Context) (rows.Set, *registerv1.Freshness) {
	var staleErr error
	select {
	case c.updateLock <- struct{}{}:
		staleErr = c.update(ctx)
		<-c.updateLock
	case <-ctx.Done():
		staleErr = ctx.Err()
	}

	current := c.latestSnapshot()
	freshness := &registerv1.Freshness{}
	if !current.confirmed.IsZero() {
		freshness.Confirmed = current.confirmed.UnixMilli()
	}
	if staleErr != nil {
		freshness.Stale = fault.Of(staleErr).Message
	}
	return current.rows, freshness
}

var (
	errNoQuorum = errors.New("the controllers have no leader")
	errBehind   = errors.New("the controller that answers has an older register than this machine")
	// ErrAwaitsMembers is the reason why a copy may be stale shortly after a restore.
	ErrAwaitsMembers = errors.New("the controller was restored, and waits for members that may hold newer versions")

	errUnverified = errors.New("a controller sent rows that this machine cannot verify")
)

// update brings the copy and its file up to date. It returns the reason why the copy may be stale,
// or nil if the controllers have confirmed the copy. The caller holds c.updateLock.
func (c *localCopy) update(ctx context.Context) (staleErr error) {
	machine := &c.host.Machine
	owners, mayUseDisk := allowedOwners(c.host, machine.ID)
	snap := c.latestSnapshot()
	if c.file == nil {
		dir := machine.Files.Dir().Path("register")
		c.file = openCopyFile(dir)
		c.lostFile = openLostFile(dir)
	}
	// A person gives up the lost rows by deleting their file.
	if c.lostFile.wasDeleted() {
		c.lostFile.saved = nil
		snap.lost = nil
	}

	var saveErr error
	if !mayUseDisk || owners.None() {
		saveErr = c.file.removeFolder()
	}

	// A machine without rights holds no rows. A controller reads its own replica. Any other machine
	// starts from its file, and fetches the rest.
	switch {
	case owners.None():
		snap = snapshot{}
	case c.host.Controller != nil && owners.All && machine.Trust().IsController(machine.ID):
		snap, staleErr = c.updateFromReplica(ctx, snap)
	default:
		if !c.fileLoaded {
			snap = c.file.loadSnapshot(machine.Trust())
			snap.lost = slices.Concat(c.lostFile.saved, snap.lost)
			c.fileLoaded = true
		}
		snap, staleErr = c.updateFromControllers(ctx, snap)
		if staleErr == nil && len(snap.lost) > 0 {
			snap, staleErr = c.recoverLost(ctx, snap, owners)
		}
	}
	if staleErr == nil && snap.awaitsMembers {
		staleErr = ErrAwaitsMembers
	}

	if mayUseDisk && !owners.None() {
		saveErr = c.saveFiles(snap)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.latest = snap
	c.saveErr = saveErr
	// Of all reasons for staleness, only a rejected answer is reported as a problem.
	if staleErr == nil || errors.Is(staleErr, errUnverified) || errors.Is(staleErr, errBehind) {
		c.refusedErr = staleErr
	}
	return staleErr
}

// saveFiles writes the snapshot to disk. It writes the lost batches first, because saving the
// copy's file may overwrite the only record of them.
func (c *localCopy) saveFiles(snap snapshot) error {
	if c.fileLoaded {
		if err := c.lostFile.save(snap.lost); err != nil {
			return err
		}
	}
	return c.file.save(snap)
}

// updateFromReplica returns the rows of this controller's own Raft replica. If the leader does not
// confirm those rows, it returns errNoQuorum with the newest of three: the replica, the previous
// snapshot and the file.
func (c *localCopy) updateFromReplica(ctx context.Context, previous snapshot) (snapshot, error) {
	signed, isCurrent := replicaRows(ctx, c.host)
	replicaPosition := position{sequence: signed.Sequence(), scope: scopeOf(policy.Owners{All: true}), restoredAt: c.host.Machine.Restored()}

	switch {
	case isCurrent:
		awaitsMembers := c.host.Restore != nil && c.host.Restore.AwaitsMembers()
		return snapshot{rows: signed, position: replicaPosition, confirmed: time.Now(), awaitsMembers: awaitsMembers}, nil
	// The replica is unconfirmed, but at least as new as the previous snapshot and the file.
	case signed.Sequence() >= max(previous.sequence, c.file.sequence):
		return snapshot{rows: signed, position: replicaPosition, confirmed: c.file.confirmed}, errNoQuorum
	case previous.sequence < c.file.sequence:
		previous = c.file.loadSnapshot(c.host.Machine.Trust())
	}
	return previous, errNoQuorum
}

// updateFromControllers fetches the batches that the previous snapshot lacks, and returns the
// extended snapshot. The error says why the result may be stale.
//
// If this machine's rights have changed, or the controllers were restored, it fetches all rows
// again, and returns previous unless all rows arrive. After a restore, all previous batches count
// as lost until recoverLost has compared them with the new rows.
func (c *localCopy) updateFromControllers(ctx context.Context, previous snapshot) (snapshot, error) {
	// Do not wait for unreachable controllers if there is a confirmed copy to use instead.
	if !c.hasWritten.Swap(false) && !c.host.Controllers.Reachable() && !previous.confirmed.IsZero() {
		return previous, errors.New("no controller answers")
	}

	machine := &c.host.Machine
	next := previous
	for timeout := directory.OptionalWait; ; timeout = directory.RequiredWait {
		answer, err := c.fetchPage(ctx, next.sequence, timeout)
		restore := machine.LastRestore()
		restoredAt := max(restore.UnixMilli(), answer.GetRestored())
		switch {
		case err != nil:
			return previous, errors.New("no controller answers")
		case (restoredAt != next.restoredAt || answer.GetSequence() < next.sequence) && next.sequence > 0 && !answer.GetCurrent():
			// Only an answer that the leader has confirmed can show that the controllers have lost
			// rows.
			return previous, errNoQuorum
		case restoredAt != next.restoredAt && next.sequence > 0:
			// The controllers were restored: start again from the first batch.
			next = snapshot{position: position{restoredAt: restoredAt, discardedAt: previous.discardedAt}, lost: slices.AppendSeq(slices.Clone(previous.lost), previous.rows.After(0, nil))}
			continue
		// The controller has fewer batches than this machine, or promises more without having
		// advanced.
		case answer.GetSequence() < next.sequence, answer.GetSequence() == next.sequence && answer.GetMore():
			return previous, errBehind
		case answer.GetScope() != next.scope && next.sequence > 0:
			// The rights have changed: start again from the first batch.
			next = snapshot{position: position{restoredAt: next.restoredAt, discardedAt: next.discardedAt}, lost: next.lost}
			continue
		}

		if next.rows, err = next.rows.Extend(answer.GetBatches(), machine.Trust()); err != nil {
			c.leaderFailedAt = time.Now()
			return previous, fmt.Errorf("%w (%w)", errUnverified, err)
		}
		next.sequence = max(answer.GetSequence(), next.rows.Sequence())
		next.scope = answer.GetScope()
		next.restoredAt = restoredAt
		next.awaitsMembers = answer.GetAwaitsMembers()
		next.applyDiscard(restore)

		switch {
		case answer.GetMore(): // fetch the next page
		case answer.GetCurrent():
			next.confirmed = time.Now()
			return next, nil
		default:
			next.confirmed = previous.confirmed
			return next, errNoQuorum
		}
	}
}

// fetchPage asks for one page of the batches after a sequence number. It prefers the leader, since
// a follower learns of a write up to 100 ms later. If the leader fails to answer, or sends rows
// that do not verify, fetchPage asks any controller for the next minute.
func (c *localCopy) fetchPage(ctx context.Context, after uint64, timeout time.Duration) (*registerv1.FetchResponse, error) {
	ask := func(client rpc.HTTPClient, timeout time.Duration) (*registerv1.FetchResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return controller.Client(client, registerv1connect.NewCopyServiceClient).Fetch(ctx, &registerv1.FetchRequest{After: after})
	}

	if leader := c.host.Machine.View.Now().Leader; !leader.IsZero() && time.Since(c.leaderFailedAt) > time.Minute {
		if answer, err := ask(&http.Client{Transport: c.host.Controllers.To(leader)}, timeout/3); err == nil && answer.GetCurrent() {
			return answer, nil
		}
		c.leaderFailedAt = time.Now()
	}

	return ask(c.host.Controllers, timeout)
}

func (c *localCopy) listProblems() (problems []problem.Problem) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, err := range []error{c.refusedErr, c.saveErr} {
		if err != nil && !disk.Unwritable(err) {
			problems = append(problems, problem.Problem{
				Code: problem.RegisterCopy, Severity: problem.Warning, Target: problem.Here, Args: []string{err.Error()},
				Summary: "this machine's copy of the register is not current: " + err.Error(), Hint: "warren audit verify; to fetch it anew, delete the folder register in the state folder while the node is down",
			})
		}
	}
	return append(problems, lostProblems(c.latest.lost)...)
}
