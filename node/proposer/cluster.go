package proposer

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
)

// Cluster is the Proposer of a controller: through its own replica where it
// leads, else through the one that does. Before its replica has caught up, and
// once its right is revoked, it is as Remote.
type Cluster struct {
	Local
	Remote Remote
	Self   identity.NodeID
	// IsController tells that this machine is still a controller.
	IsController func() bool
	// Fenced tells that a controller must stay out of the cluster although nobody has revoked it. It may be nil.
	Fenced func(identity.NodeID) bool
	// Upgraded is when this node first ran this version of warren.
	Upgraded time.Time
	// OnProbation tells that the previous version of warren may yet be put back here. It may be nil.
	OnProbation func() bool

	lines   leaderConn
	seating sync.Mutex // one change of the cluster at a time
}

// Propose implements Proposer. The replica here has the change when it
// returns, as far as it is not cut off.
func (c *Cluster) Propose(ctx context.Context, body proto.Message) (uint64, error) {
	if !c.IsController() {
		return c.Remote.Propose(ctx, body)
	}
	if err := c.awaitRelease(ctx, body, CatchUpTime); err != nil {
		return 0, err
	}
	made, err := command.New(body)
	if err != nil {
		return 0, err
	}
	raw, err := made.Encode()
	if err != nil {
		return 0, err
	}
	var revision uint64
	err = c.lead(ctx, Patience, func(ctx context.Context) error {
		revision, err = c.ProposeHere(ctx, body)
		return err
	}, func(ctx context.Context, at *client.Controller) error {
		res, err := at.Council.Order(ctx, &warrenv1.OrderRequest{Command: raw})
		revision = res.GetRevision()
		return err
	})
	if err != nil {
		return revision, sentinel(err)
	}
	if made.Kind == command.RowsChanged { // readers of rows call Current, and a follower is up to 100 ms behind
		return revision, nil
	}
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	_ = c.Store.Reach(ctx, revision) // it is ordered, whether it has come here or not
	return revision, nil
}

// Current makes the next read of this controller's replica linearisable,
// whoever leads.
func (c *Cluster) Current(ctx context.Context) error {
	var revision uint64
	err := c.lead(ctx, Patience, func(ctx context.Context) error {
		var err error
		revision, err = c.Local.Current(ctx)
		return err
	}, func(ctx context.Context, at *client.Controller) error {
		res, err := at.Council.Current(ctx, &warrenv1.CurrentRequest{})
		revision = res.GetRevision()
		return err
	})
	if err != nil {
		return sentinel(err)
	}
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	return Fault(c.Store.Reach(ctx, revision))
}

// Confirmed is Current for a caller that may run while this controller has no log, as on a
// read-only disk.
func (c *Cluster) Confirmed(ctx context.Context) bool {
	return c.IsController() && c.Current(ctx) == nil
}

// Ledger implements Proposer.
func (c *Cluster) Ledger(ctx context.Context, claims Claims) (*warrenv1.LedgerResponse, error) {
	if !c.caughtUp() {
		return c.Remote.Ledger(ctx, claims)
	}
	if err := c.Current(ctx); err != nil {
		return nil, err
	}
	return LedgerOf(c.Store.State().Snapshot(), claims), nil
}

// caughtUp tells that the replica can be read. A controller that knows no
// other waits for its own.
func (c *Cluster) caughtUp() bool {
	if !c.IsController() {
		return false
	}
	select {
	case <-c.Founded:
		return true
	default:
		return len(c.Remote.Controllers()) == 0
	}
}

// Leads tells whether this controller is the leader, as far as it knows.
func (c *Cluster) Leads() bool {
	leader, known := c.Store.Leader()
	return known && leader == c.Self
}

// lead has the leader answer: here where this controller leads, else there. No
// more than Patience is spent on finding it, and limit in all. Only what was
// certainly not begun is tried again.
func (c *Cluster) lead(ctx context.Context, limit time.Duration, here func(context.Context) error, there func(context.Context, *client.Controller) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	patience := time.After(Patience)
	var last error
	for wait := 20 * time.Millisecond; ; wait = min(2*wait, 500*time.Millisecond) {
		changed := c.Store.Changed()
		if c.IsController() && c.Leads() {
			err := here(ctx)
			if !again(err) {
				return err
			}
			last = err
		} else {
			for _, controller := range c.controllers() {
				err := asked(ctx, func(ctx context.Context) error { return c.lines.ask(ctx, c.Remote, controller, there) })
				if !again(err) {
					return err
				}
				last = latest(ctx, last, err)
			}
		}
		select {
		case <-changed:
		case <-time.After(wait):
		case <-patience:
			return leaderless(last)
		case <-ctx.Done():
			return leaderless(last)
		}
	}
}

func leaderless(last error) error {
	if last == nil {
		last = errors.New("no other is known")
	}
	if fault.Of(last).Reason == "no-leader" { // it says so itself
		return last
	}
	return fault.New(fault.Unavailable, "no controller leads at the moment: %w", last).Try("again in a moment").Because("no-leader")
}

// controllers are the leader's, where it is known, else all.
func (c *Cluster) controllers() []Controller {
	controllers := c.Remote.Controllers()
	leader, known := c.Store.Leader()
	if at := slices.IndexFunc(controllers, func(d Controller) bool { return d.Node == leader }); known && at >= 0 {
		return controllers[at : at+1]
	}
	return controllers
}

// leaderConn keeps the way to the leader open from one question to the next.
type leaderConn struct {
	mu         sync.Mutex
	controller Controller
	line       *client.Controller
}

func (l *leaderConn) ask(ctx context.Context, from Remote, controller Controller, ask func(context.Context, *client.Controller) error) error {
	l.mu.Lock()
	if l.line == nil || l.controller.Node != controller.Node || !slices.Equal(l.controller.Addresses, controller.Addresses) {
		if l.line != nil {
			l.line.Close()
		}
		l.controller, l.line = controller, client.NewController(from.Proxy, from.Key, controller.Node, controller.Addresses)
	}
	line := l.line
	l.mu.Unlock()
	return ask(ctx, line)
}

// Close drops the connection that is kept.
func (c *Cluster) Close() {
	c.lines.mu.Lock()
	defer c.lines.mu.Unlock()
	if c.lines.line != nil {
		c.lines.line.Close()
		c.lines.line = nil
	}
}

// AddVoter implements Proposer.
func (c *Cluster) AddVoter(ctx context.Context, node identity.NodeID) (voters int, err error) {
	if !c.IsController() {
		return c.Remote.AddVoter(ctx, node)
	}
	err = c.lead(ctx, CatchUpTime, func(ctx context.Context) error {
		voters, err = c.AddVoterHere(ctx, node)
		return err
	}, func(ctx context.Context, at *client.Controller) error {
		res, err := at.Council.Seat(ctx, &warrenv1.SeatRequest{Node: node[:]})
		voters = int(res.GetVoters())
		return err
	})
	return voters, sentinel(err)
}

// RemoveController implements Proposer.
func (c *Cluster) RemoveController(ctx context.Context, node identity.NodeID, revocation *warrenv1.Statement) (voters int, err error) {
	if !c.IsController() {
		return c.Remote.RemoveController(ctx, node, revocation)
	}
	err = c.lead(ctx, 2*Patience, func(ctx context.Context) error {
		voters, err = c.RemoveControllerHere(ctx, node, revocation)
		return err
	}, func(ctx context.Context, at *client.Controller) error {
		res, err := at.Council.Unseat(ctx, &warrenv1.UnseatRequest{Node: node[:], Revocation: revocation})
		voters = int(res.GetVoters())
		return err
	})
	return voters, sentinel(err)
}
