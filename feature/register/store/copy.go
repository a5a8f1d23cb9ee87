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

// localCopy is this machine's copy of the signed rows.
type localCopy struct {
	host *host.Host
	// hasWritten makes the next update ask a controller even if none counts as reachable. One has just
	// taken rows from this machine, and the copy may be their only other place.
	hasWritten atomic.Bool

	// updating is a lock that can be waited for with a context. It is held while the copy is
	// brought up to date, and guards the next four fields.
	updating       chan struct{}
	file           *copyFile
	lostFile       *lostFile
	fileLoaded     bool
	leaderFailedAt time.Time

	mu     sync.Mutex
	latest snapshot
	// refusedErr says why the controller's last answer was not accepted.
	refusedErr error
	// saveErr says why the file is behind the copy in memory.
	saveErr error
}

// snapshot is the state of the copy at one moment.
type snapshot struct {
	rows rows.Set
	position
	// confirmed is when the controllers last confirmed that the rows are the newest, or zero.
	confirmed time.Time
	// awaitsMembers says that the controller was restored, and too few members have answered.
	awaitsMembers bool
	// lost has the batches that this machine held before a restore, as far as the controllers lack
	// them.
	lost []*warrenv1.StoredRows
}

// position says how far a copy goes.
type position struct {
	// sequence is the number of the batch up to which the copy is complete.
	sequence uint64
	// scope names the customers whose rows the copy has, as scopeOf writes them.
	scope string
	// restored is when the controllers were last restored before the rows were fetched, in Unix
	// milliseconds.
	restored int64
	// discarded is the time of the last restore with --discard-newer that the copy has followed.
	discarded int64
}

func (c *localCopy) currentRows() rows.Set { return c.current().rows }

func (c *localCopy) current() snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.latest
}

// refresh brings the copy up to date as far as the controllers answer, and returns its rows and
// their freshness.
func (c *localCopy) refresh(ctx context.Context) (rows.Set, *registerv1.Freshness) {
	var stale error
	select {
	case c.updating <- struct{}{}:
		stale = c.update(ctx)
		<-c.updating
	case <-ctx.Done():
		stale = ctx.Err()
	}
	current := c.current()
	freshness := &registerv1.Freshness{}
	if !current.confirmed.IsZero() {
		freshness.Confirmed = current.confirmed.UnixMilli()
	}
	if stale != nil {
		freshness.Stale = fault.Of(stale).Message
	}
	return current.rows, freshness
}

var (
	errNoQuorum = errors.New("the controllers have no leader")
	errBehind   = errors.New("the controller that answers has an older register than this machine")
	// ErrAwaitsMembers is why a copy may be stale after a restore.
	ErrAwaitsMembers = errors.New("the controller was restored, and waits for members that may hold newer versions")

	errRefused = errors.New("a controller sent rows that this machine cannot verify")
)

// update brings the copy and its file up to date. It returns the reason why the copy may be stale,
// or nil if the controllers have confirmed it. The caller holds c.updating.
func (c *localCopy) update(ctx context.Context) (stale error) {
	machine := &c.host.Machine
	owners, onDisk := allowedOwners(c.host, machine.ID)
	snap := c.current()
	if c.file == nil {
		dir := machine.Files.Dir().Path("register")
		c.file = openCopyFile(dir)
		c.lostFile = openLostFile(dir)
	}
	if c.lostFile.wasDeleted() {
		c.lostFile.saved = nil
		snap.lost = nil
	}
	var saveErr error
	if !onDisk || owners.None() {
		saveErr = c.file.remove()
	}
	switch {
	case owners.None():
		snap = snapshot{}
	case c.host.Controller != nil && owners.All && machine.Trust().IsController(machine.ID):
		snap, stale = c.fromReplica(ctx, snap)
	default:
		if !c.fileLoaded {
			snap = c.file.load(machine.Trust())
			snap.lost = slices.Concat(c.lostFile.saved, snap.lost)
			c.fileLoaded = true
		}
		snap, stale = c.fromControllers(ctx, snap)
		if stale == nil && len(snap.lost) > 0 {
			snap, stale = c.recoverLost(ctx, snap, owners)
		}
	}
	if stale == nil && snap.awaitsMembers {
		stale = ErrAwaitsMembers
	}
	if onDisk && !owners.None() {
		saveErr = c.save(snap)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latest = snap
	c.saveErr = saveErr
	if stale == nil || errors.Is(stale, errRefused) || errors.Is(stale, errBehind) {
		c.refusedErr = stale
	}
	return stale
}

// save writes the lost batches first, since the copy's file may hold their only other copy.
func (c *localCopy) save(snap snapshot) error {
	if c.fileLoaded {
		if err := c.lostFile.save(snap.lost); err != nil {
			return err
		}
	}
	return c.file.save(snap)
}

// fromReplica returns the rows of this controller's own replica. If the leader does not confirm
// them, and the file or have has newer rows, it returns the newer rows instead.
func (c *localCopy) fromReplica(ctx context.Context, have snapshot) (snapshot, error) {
	signed, current := replicaRows(ctx, c.host)
	replicaPosition := position{sequence: signed.Sequence(), scope: scopeOf(policy.Owners{All: true}), restored: c.host.Machine.Restored()}
	switch {
	case current:
		awaitsMembers := c.host.Restore != nil && c.host.Restore.AwaitsMembers()
		return snapshot{rows: signed, position: replicaPosition, confirmed: time.Now(), awaitsMembers: awaitsMembers}, nil
	case signed.Sequence() >= max(have.sequence, c.file.sequence):
		return snapshot{rows: signed, position: replicaPosition, confirmed: c.file.confirmed}, errNoQuorum
	case have.sequence < c.file.sequence:
		have = c.file.load(c.host.Machine.Trust())
	}
	return have, errNoQuorum
}

// fromControllers fetches the batches that have lacks. If the rights have changed, or the
// controllers were restored, it fetches all rows again, and returns have unless all of them arrive.
// After a restore, all batches of have count as lost until recoverLost has compared them.
func (c *localCopy) fromControllers(ctx context.Context, have snapshot) (snapshot, error) {
	if !c.hasWritten.Swap(false) && !c.host.Controllers.Reachable() && !have.confirmed.IsZero() {
		return have, errors.New("no controller answers")
	}
	machine := &c.host.Machine
	next := have
	for wait := directory.OptionalWait; ; wait = directory.RequiredWait {
		answer, err := c.fetch(ctx, next.sequence, wait)
		restore := machine.LastRestore()
		restored := max(restore.UnixMilli(), answer.GetRestored())
		switch {
		case err != nil:
			return have, errors.New("no controller answers")
		case (restored != next.restored || answer.GetSequence() < next.sequence) && next.sequence > 0 && !answer.GetCurrent():
			return have, errNoQuorum
		case restored != next.restored && next.sequence > 0:
			next = snapshot{position: position{restored: restored, discarded: have.discarded}, lost: slices.AppendSeq(slices.Clone(have.lost), have.rows.After(0, nil))}
			continue
		case answer.GetSequence() < next.sequence, answer.GetSequence() == next.sequence && answer.GetMore():
			return have, errBehind
		case answer.GetScope() != next.scope && next.sequence > 0:
			next = snapshot{position: position{restored: next.restored, discarded: next.discarded}, lost: next.lost}
			continue
		}
		if next.rows, err = next.rows.Extend(answer.GetBatches(), machine.Trust()); err != nil {
			c.leaderFailedAt = time.Now()
			return have, fmt.Errorf("%w (%w)", errRefused, err)
		}
		next.sequence = max(answer.GetSequence(), next.rows.Sequence())
		next.scope = answer.GetScope()
		next.restored = restored
		next.awaitsMembers = answer.GetAwaitsMembers()
		next.followDiscard(restore)
		switch {
		case answer.GetMore(): // fetch the next page
		case answer.GetCurrent():
			next.confirmed = time.Now()
			return next, nil
		default:
			next.confirmed = have.confirmed
			return next, errNoQuorum
		}
	}
}

// fetch asks for one page of batches. It prefers the leader, since a follower learns of a write up
// to 100 ms later. After the leader has failed to answer, or has sent rows that do not verify, it
// asks any controller for a minute.
func (c *localCopy) fetch(ctx context.Context, after uint64, wait time.Duration) (*registerv1.FetchResponse, error) {
	ask := func(client rpc.HTTPClient, wait time.Duration) (*registerv1.FetchResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		return controller.Client(client, registerv1connect.NewCopyServiceClient).Fetch(ctx, &registerv1.FetchRequest{After: after})
	}
	if leader := c.host.Machine.View.Now().Leader; !leader.IsZero() && time.Since(c.leaderFailedAt) > time.Minute {
		if answer, err := ask(&http.Client{Transport: c.host.Controllers.To(leader)}, wait/3); err == nil && answer.GetCurrent() {
			return answer, nil
		}
		c.leaderFailedAt = time.Now()
	}
	return ask(c.host.Controllers, wait)
}

func (c *localCopy) problems() (problems []problem.Problem) {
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
