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

// Cluster is the Proposer that a controller uses to commit commands. It uses its own Raft replica
// (Local) if it is the leader, and otherwise calls the leader's Council service, the API between
// controllers. Before its replica has caught up, and once its controller role is revoked, it asks
// other controllers as any member does (Remote). A revision is a position in the replicated state.
type Cluster struct {
	Local
	Remote Remote
	Self   identity.NodeID
	// IsController reports whether this machine is still a controller.
	IsController func() bool
	// Fenced reports whether a controller must stay out of the cluster although it is not revoked.
	// It may be nil.
	Fenced func(identity.NodeID) bool
	// HasOutdatedMembers reports whether a member is older than the previous release. It may be nil.
	HasOutdatedMembers func() bool
	// RaiseInterval is the least time between two tries of Reconcile to raise the format, each of which
	// may wait for a controller that is down.
	RaiseInterval time.Duration
	// OnProbation reports whether this node's upgrade may still be rolled back. It may be nil.
	OnProbation func() bool

	leaderConn   leaderConn
	membershipMu sync.Mutex // allows one change of the cluster's membership at a time
	lastRaise    time.Time  // when Reconcile last tried to raise the format; guarded by membershipMu
}

// Propose implements Proposer. When it returns, the local replica has the change, unless this
// controller is cut off.
func (c *Cluster) Propose(ctx context.Context, body proto.Message) (uint64, error) {
	if !c.IsController() {
		return c.Remote.Propose(ctx, body)
	}

	// A restored controller holds commands back while it collects lost changes from the members.
	if err := c.awaitCommitAllowed(ctx, body, CatchUpTime); err != nil {
		return 0, err
	}

	cmd, err := command.New(body)
	if err != nil {
		return 0, err
	}
	raw, err := cmd.Encode()
	if err != nil {
		return 0, err
	}

	var revision uint64
	commitHere := func(ctx context.Context) error {
		revision, err = c.ProposeHere(ctx, body)
		return err
	}
	commitOnLeader := func(ctx context.Context, leader *client.Controller) error {
		res, err := leader.Council.Order(ctx, &warrenv1.OrderRequest{Command: raw})
		revision = res.GetRevision()
		return err
	}
	err = c.callLeader(ctx, Patience, commitHere, commitOnLeader)
	if err != nil {
		return revision, restoreSentinel(err)
	}
	noteCommit(ctx)

	// Wait for the local replica to apply the command, which takes a follower up to 100 ms. Rows of
	// the component register need no wait, since their readers call Current first.
	if cmd.Kind == command.RowsChanged {
		return revision, nil
	}
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	_ = c.Store.Reach(ctx, revision) // the command is committed, even if it has not arrived here
	return revision, nil
}

// Current makes the next read of this controller's replica linearisable, whichever controller
// leads. It fetches the leader's revision, and waits until the replica has reached it.
func (c *Cluster) Current(ctx context.Context) error {
	var revision uint64
	err := c.callLeader(ctx, Patience, func(ctx context.Context) error {
		var err error
		revision, err = c.Local.Current(ctx)
		return err
	}, func(ctx context.Context, leader *client.Controller) error {
		res, err := leader.Council.Current(ctx, &warrenv1.CurrentRequest{})
		revision = res.GetRevision()
		return err
	})
	if err != nil {
		return restoreSentinel(err)
	}

	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	return Fault(c.Store.Reach(ctx, revision))
}

// Confirmed reports whether Current succeeds. It may also be called while this controller has no
// log, as on a read-only disk.
func (c *Cluster) Confirmed(ctx context.Context) bool {
	return c.IsController() && c.Current(ctx) == nil
}

// Ledger implements Proposer. It lists the invites, and the claims (requests to join) on them.
func (c *Cluster) Ledger(ctx context.Context, claims Claims) (*warrenv1.LedgerResponse, error) {
	if !c.caughtUp() {
		return c.Remote.Ledger(ctx, claims)
	}
	if err := c.Current(ctx); err != nil {
		return nil, err
	}
	return LedgerOf(c.Store.State().Snapshot(), claims), nil
}

// caughtUp reports whether reads should use the local replica. A controller that knows no other
// controller always uses it, and waits for it if necessary.
func (c *Cluster) caughtUp() bool {
	if !c.IsController() {
		return false
	}

	select {
	case <-c.Founded: // closed once the replica has everything that this machine has seen
		return true
	default:
		return len(c.Remote.Controllers()) == 0
	}
}

// Leads reports whether this controller is the leader, as far as it knows.
func (c *Cluster) Leads() bool {
	leader, known := c.Store.Leader()
	return known && leader == c.Self
}

// callLeader runs a request on the leader: with local if this controller leads, and otherwise with
// remote. It spends at most the timeout Patience on finding the leader, and limit in all. It
// retries only requests that certainly had no effect.
func (c *Cluster) callLeader(ctx context.Context, limit time.Duration, local func(context.Context) error, remote func(context.Context, *client.Controller) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	timeout := time.After(Patience)
	var last error
	for wait := 20 * time.Millisecond; ; wait = min(2*wait, 500*time.Millisecond) {
		leaderChanged := c.Store.Changed()
		if c.IsController() && c.Leads() {
			err := local(ctx)
			if !isRetryable(err) {
				return err
			}
			last = err
		} else {
			for _, controller := range c.leaderCandidates() {
				err := callController(ctx, func(ctx context.Context) error { return c.leaderConn.withClient(ctx, c.Remote, controller, remote) })
				if !isRetryable(err) {
					return err
				}
				last = moreInformativeError(ctx, last, err)
			}
		}

		select {
		case <-leaderChanged:
		case <-time.After(wait):
		case <-timeout:
			return noLeaderError(last)
		case <-ctx.Done():
			return noLeaderError(last)
		}
	}
}

func noLeaderError(last error) error {
	if last == nil {
		last = errors.New("no other is known")
	}
	if fault.Of(last).Reason == "no-leader" { // the error already says so
		return last
	}
	return fault.New(fault.Unavailable, "no controller leads at the moment: %w", last).Try("again in a moment").Because("no-leader").Says(fault.NoLeader)
}

// leaderCandidates returns only the leader if it is known, and otherwise all controllers.
func (c *Cluster) leaderCandidates() []Controller {
	controllers := c.Remote.Controllers()
	leader, known := c.Store.Leader()
	if at := slices.IndexFunc(controllers, func(d Controller) bool { return d.Node == leader }); known && at >= 0 {
		return controllers[at : at+1]
	}
	return controllers
}

// leaderConn keeps the connection to the leader open between requests.
type leaderConn struct {
	mu         sync.Mutex
	controller Controller
	conn       *client.Controller
}

// withClient passes a client of the controller to call. It replaces the cached client if the
// controller or its addresses have changed.
func (l *leaderConn) withClient(ctx context.Context, from Remote, controller Controller, call func(context.Context, *client.Controller) error) error {
	l.mu.Lock()
	if l.conn == nil || l.controller.Node != controller.Node || !slices.Equal(l.controller.Addresses, controller.Addresses) {
		if l.conn != nil {
			l.conn.Close()
		}
		l.controller = controller
		l.conn = client.NewController(from.Proxy, from.Key, controller.Node, controller.Addresses)
	}
	conn := l.conn
	l.mu.Unlock()

	return call(ctx, conn)
}

// Close closes the cached connection to the leader.
func (c *Cluster) Close() {
	c.leaderConn.mu.Lock()
	defer c.leaderConn.mu.Unlock()
	if c.leaderConn.conn != nil {
		c.leaderConn.conn.Close()
		c.leaderConn.conn = nil
	}
}

// AddVoter implements Proposer. It has the leader promote a controller to a Raft voter.
func (c *Cluster) AddVoter(ctx context.Context, node identity.NodeID) (voters int, err error) {
	if !c.IsController() {
		return c.Remote.AddVoter(ctx, node)
	}

	err = c.callLeader(ctx, CatchUpTime, func(ctx context.Context) error {
		voters, err = c.AddVoterHere(ctx, node)
		return err
	}, func(ctx context.Context, leader *client.Controller) error {
		res, err := leader.Council.Seat(ctx, &warrenv1.SeatRequest{Node: node[:]})
		voters = int(res.GetVoters())
		return err
	})
	return voters, restoreSentinel(err)
}

// RemoveController implements Proposer. It has the leader remove and then revoke a controller.
func (c *Cluster) RemoveController(ctx context.Context, node identity.NodeID, revocation *warrenv1.Statement) (voters int, err error) {
	if !c.IsController() {
		return c.Remote.RemoveController(ctx, node, revocation)
	}

	err = c.callLeader(ctx, 2*Patience, func(ctx context.Context) error {
		voters, err = c.RemoveControllerHere(ctx, node, revocation)
		return err
	}, func(ctx context.Context, leader *client.Controller) error {
		res, err := leader.Council.Unseat(ctx, &warrenv1.UnseatRequest{Node: node[:], Revocation: revocation})
		voters = int(res.GetVoters())
		return err
	})
	return voters, restoreSentinel(err)
}
