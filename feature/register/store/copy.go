package store

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/consensus/command"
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

// localCopy is the rows that this machine holds.
type localCopy struct {
	host *host.Host

	// turn is held while the copy is brought up to date. It guards the next three.
	turn         chan struct{}
	file         *copyFile
	loaded       bool
	leaderFailed time.Time

	mu   sync.Mutex
	held held
	// refused is why the controller's last answer was not taken, and unsaved why the file is behind.
	refused, unsaved error
}

// held is rows and how far they go.
type held struct {
	rows rows.Set
	position
	confirmed time.Time
}

// position says up to which batch a copy is complete, and of what.
type position struct {
	sequence uint64
	scope    string
	restored int64
}

func (c *localCopy) now() rows.Set { return c.current().rows }

func (c *localCopy) current() held {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.held
}

// refresh brings the copy up to date as far as the controllers answer, and gives it.
func (c *localCopy) refresh(ctx context.Context) (rows.Set, *registerv1.Freshness) {
	var stale error
	select {
	case c.turn <- struct{}{}:
		stale = c.update(ctx)
		<-c.turn
	case <-ctx.Done():
		stale = ctx.Err()
	}
	h, freshness := c.current(), &registerv1.Freshness{}
	if !h.confirmed.IsZero() {
		freshness.Confirmed = h.confirmed.UnixMilli()
	}
	if stale != nil {
		freshness.Stale = fault.Of(stale).Message
	}
	return h.rows, freshness
}

var (
	errNoQuorum = errors.New("the controllers have no leader")
	errBehind   = errors.New("the controller that answers has an older register than this machine")
	errRefused  = errors.New("a controller sent rows that this machine cannot verify")
)

func (c *localCopy) update(ctx context.Context) (stale error) {
	m := &c.host.Machine
	owners, onDisk := holdings(c.host, m.ID)
	if c.file == nil {
		c.file = openCopyFile(m.Files.Dir().Path("register"))
	}
	h := c.current()
	var unsaved error
	if !onDisk || owners.None() {
		unsaved = c.file.remove()
	}
	switch {
	case owners.None():
		h = held{}
	case c.host.Controller != nil && owners.All && m.Trust().IsController(m.ID):
		h, stale = c.fromReplica(ctx, h)
	default:
		if !c.loaded {
			h, c.loaded = c.file.load(m.Trust()), true
		}
		h, stale = c.fromControllers(ctx, h)
	}
	if onDisk && !owners.None() {
		unsaved = c.file.save(h)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = h
	c.unsaved = unsaved
	if stale == nil || errors.Is(stale, errRefused) || errors.Is(stale, errBehind) {
		c.refused = stale
	}
	return stale
}

// fromReplica takes this controller's own rows, unless the file has newer ones.
func (c *localCopy) fromReplica(ctx context.Context, h held) (held, error) {
	signed, current := replica(ctx, c.host)
	at := position{signed.Sequence(), scopeOf(policy.Owners{All: true}), c.host.Machine.Restored()}
	switch {
	case current:
		return held{signed, at, time.Now()}, nil
	case signed.Sequence() >= max(h.sequence, c.file.sequence):
		return held{signed, at, c.file.confirmed}, errNoQuorum
	case h.sequence < c.file.sequence:
		h = c.file.load(c.host.Machine.Trust())
	}
	return h, errNoQuorum
}

// fromControllers fetches what h lacks. Where the rights have changed, or the controllers were
// restored, it fetches everything, and keeps h until it has all.
func (c *localCopy) fromControllers(ctx context.Context, h held) (held, error) {
	if !c.host.Controllers.Reachable() && !h.confirmed.IsZero() {
		return h, errors.New("no controller answers")
	}
	m, next := &c.host.Machine, h
	if restored := m.Restored(); restored != h.restored {
		next = held{position: position{restored: restored}}
	}
	for wait := directory.OptionalWait; ; wait = directory.RequiredWait {
		answer, err := c.fetch(ctx, next.sequence, wait)
		switch {
		case err != nil && len(m.View.ControllersBefore(command.RowsSince)) > 0:
			return h, fmt.Errorf("the register needs this version of warren on every controller, but %s", fault.RunOlder(m.View.ControllersBefore(command.RowsSince)))
		case err != nil:
			return h, errors.New("no controller answers")
		case answer.GetSequence() < next.sequence && !answer.GetCurrent():
			return h, errNoQuorum
		case answer.GetSequence() < next.sequence, answer.GetSequence() == next.sequence && answer.GetMore():
			return h, errBehind
		case answer.GetScope() != next.scope && next.sequence > 0:
			next = held{position: position{restored: next.restored}}
			continue
		}
		if next.rows, err = next.rows.Extend(answer.GetBatches(), m.Trust()); err != nil {
			c.leaderFailed = time.Now()
			return h, fmt.Errorf("%w (%w)", errRefused, err)
		}
		next.sequence, next.scope = max(answer.GetSequence(), next.rows.Sequence()), answer.GetScope()
		switch {
		case answer.GetMore():
		case answer.GetCurrent():
			next.confirmed = time.Now()
			return next, nil
		default:
			next.confirmed = h.confirmed
			return next, errNoQuorum
		}
	}
}

// fetch asks the leader, since a follower learns of a write up to 100 ms later. After the leader
// has failed to answer, or has sent what does not verify, it asks any controller for a minute.
func (c *localCopy) fetch(ctx context.Context, after uint64, wait time.Duration) (*registerv1.FetchResponse, error) {
	ask := func(way rpc.HTTPClient, wait time.Duration) (*registerv1.FetchResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		return controller.Client(way, registerv1connect.NewCopyServiceClient).Fetch(ctx, &registerv1.FetchRequest{After: after})
	}
	if leader := c.host.Machine.View.Now().Leader; !leader.IsZero() && time.Since(c.leaderFailed) > time.Minute {
		if answer, err := ask(&http.Client{Transport: c.host.Controllers.To(leader)}, wait/3); err == nil && answer.GetCurrent() {
			return answer, nil
		}
		c.leaderFailed = time.Now()
	}
	return ask(c.host.Controllers, wait)
}

func (c *localCopy) problems() (out []problem.Problem) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, err := range []error{c.refused, c.unsaved} {
		if err != nil && !disk.Unwritable(err) {
			out = append(out, problem.Problem{
				Code: problem.RegisterCopy, Severity: problem.Warning, Target: problem.Here, Args: []string{err.Error()},
				Summary: "this machine's copy of the register is not current: " + err.Error(), Hint: "warren audit verify; to fetch it anew, delete the folder register in the state folder while the node is down",
			})
		}
	}
	return out
}
