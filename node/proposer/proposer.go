package proposer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/state"
	"warren/consensus/store"
	"warren/internal/webproxy"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
)

// Patience is how long a write waits for a leader.
const Patience = 10 * time.Second

// ErrCatchingUp is why a controller holds a command back after its start.
var ErrCatchingUp = errors.New("the controller is still asking its members for changes that it may have lost")

const (
	// AwaitingMembers is the reason of ErrCatchingUp once running members have had time to answer.
	AwaitingMembers = "awaiting-members"
	// attemptsWhileCatchingUp makes a member's command wait that long, since Patience is shorter.
	attemptsWhileCatchingUp = 3
)

// Proposer commits commands to the controllers' Raft log, and reads the state that only they keep.
type Proposer interface {
	// Propose commits the command with that body, and returns its revision: the position of the
	// replicated state that includes it.
	Propose(ctx context.Context, body proto.Message) (revision uint64, err error)
	// Ledger lists the invites and the claims, which are machines' requests to join with an invite.
	Ledger(ctx context.Context, claims Claims) (*warrenv1.LedgerResponse, error)
	// AddVoter promotes a controller to a voter, and waits until it votes. It returns the number of
	// voters.
	AddVoter(ctx context.Context, node identity.NodeID) (voters int, err error)
	// RemoveController removes a controller from the cluster, and then commits the revocation of
	// its controller role or of the whole machine.
	RemoveController(ctx context.Context, node identity.NodeID, revocation *warrenv1.Statement) (voters int, err error)
}

// Claims says which claims a ledger has to list.
type Claims int

// AllClaims lists a claim for each machine that joined in the last 30 days, which can take
// megabytes.
const (
	AllClaims Claims = iota
	PendingClaims
)

// Local runs requests on a controller's own replica. Most of them work only on the leader, and fail
// elsewhere with "no-leader" as their reason, the machine-readable word that Because sets.
type Local struct {
	Store *store.Store
	// Founded is closed once the store holds everything that this machine has seen of the mesh.
	// Before that, there is nothing that a command could refer to.
	Founded <-chan struct{}
	// Hold waits until a command may be committed, or returns why it may not. A
	// restored controller waits while it collects lost changes from the members. Hold may be nil.
	Hold func(context.Context, command.Command) error
	// Defer reports that it has put revocations into force, and will have them committed later. It
	// may be nil.
	Defer func(*warrenv1.Revoked) bool
}

// awaitCommitAllowed waits for Hold, up to limit.
func (l Local) awaitCommitAllowed(ctx context.Context, body proto.Message, limit time.Duration) error {
	c, err := command.New(body)
	if err != nil || l.Hold == nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return l.Hold(ctx, c)
}

// Propose commits a command on the leader.
func (l Local) Propose(ctx context.Context, body proto.Message) (uint64, error) {
	c, err := command.New(body)
	if err != nil {
		return 0, err
	}

	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	if err := l.awaitCaughtUp(ctx); err != nil {
		return 0, err
	}
	if err := l.awaitCommitAllowed(ctx, body, leaderWait); err != nil {
		return 0, err
	}
	if revoked, ok := body.(*warrenv1.Revoked); ok && l.Defer != nil && l.Defer(revoked) {
		return l.Store.State().Revision(), nil
	}

	revision, err := l.Store.Propose(ctx, c)
	return revision, Fault(err)
}

func (l Local) awaitCaughtUp(ctx context.Context) error {
	select {
	case <-l.Founded:
		return nil
	case <-ctx.Done():
		return fault.New(fault.Unavailable, "this controller does not hold its mesh yet").Because("no-leader").Says(fault.ControllerNotReady)
	}
}

// Current waits until the leader's replica has everything that was committed before the call, and
// returns its revision. A controller that has just started is still replaying its log, and would
// otherwise deny changes that it has acknowledged.
func (l Local) Current(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	if err := l.awaitCaughtUp(ctx); err != nil {
		return 0, err
	}

	revision, err := l.Store.Current(ctx)
	return revision, Fault(err)
}

// LedgerOf lists a replica's invites and claims.
func LedgerOf(s state.View, claims Claims) *warrenv1.LedgerResponse {
	out := &warrenv1.LedgerResponse{Revision: s.Revision()}
	for _, i := range s.Invites() {
		out.Invites = append(out.Invites, i.Statement)

		// List a revoked invite separately if the reader cannot tell from the trust log.
		if id := i.Invite.ID[:]; i.Revoked && !s.Log().InviteRevoked(id) {
			out.Withdrawn = append(out.Withdrawn, id)
		}
	}

	for _, c := range s.Claims() {
		if claims == PendingClaims && c.State != warrenv1.ClaimState_CLAIM_STATE_PENDING {
			continue
		}
		out.Claims = append(out.Claims, &warrenv1.StoredClaim{
			Claim: c.Statement, From: c.From, Time: c.Time.UnixMilli(), State: c.State,
		})
	}
	return out
}

// Controller is a controller's ID and its last known addresses.
type Controller struct {
	Node      identity.NodeID
	Addresses []string
}

// Remote is the Proposer of machines that are not controllers. It uses the first controller that
// responds.
type Remote struct {
	Key identity.NodeKey
	// Proxy is this machine's web proxy, or nil.
	Proxy *webproxy.Proxy
	// Controllers lists the controllers, the most promising first.
	Controllers func() []Controller
}

// Propose implements Proposer.
func (r Remote) Propose(ctx context.Context, body proto.Message) (uint64, error) {
	c, err := command.New(body)
	if err != nil {
		return 0, err
	}
	raw, err := c.Encode()
	if err != nil {
		return 0, err
	}

	var revision uint64
	for range attemptsWhileCatchingUp {
		err = r.callAny(ctx, func(ctx context.Context, conn *client.Controller) error {
			res, err := conn.Propose(ctx, &warrenv1.ProposeRequest{Command: raw})
			revision = res.GetRevision()
			return err
		})
		isHeldBack := err != nil && strings.Contains(err.Error(), ErrCatchingUp.Error())
		if !isHeldBack || fault.Of(err).Reason == AwaitingMembers || ctx.Err() != nil {
			break
		}
	}

	if err == nil {
		noteCommit(ctx)
	}
	return revision, restoreSentinel(err)
}

// Ledger implements Proposer.
func (r Remote) Ledger(ctx context.Context, claims Claims) (*warrenv1.LedgerResponse, error) {
	var out *warrenv1.LedgerResponse
	err := r.callAny(ctx, func(ctx context.Context, conn *client.Controller) error {
		var err error
		out, err = conn.Ledger(ctx, &warrenv1.LedgerRequest{PendingOnly: claims == PendingClaims})
		return err
	})
	return out, restoreSentinel(err)
}

// Renew submits a signed renewal request, which extends the membership of this machine or of one of
// its stock WireGuard clients.
func (r Remote) Renew(ctx context.Context, stillHere *warrenv1.Statement) error {
	return restoreSentinel(r.callAny(ctx, func(ctx context.Context, conn *client.Controller) error {
		_, err := conn.Renew(ctx, &warrenv1.RenewRequest{Statement: stillHere})
		return err
	}))
}

// CatchUpTime bounds how long a new voter may take to catch up.
const CatchUpTime = 2 * time.Minute

// AddVoter implements Proposer, through the Seat call of the controllers' Council service.
func (r Remote) AddVoter(ctx context.Context, node identity.NodeID) (int, error) {
	var voters int
	err := r.callAnyWithin(ctx, CatchUpTime, func(ctx context.Context, conn *client.Controller) error {
		res, err := conn.Council.Seat(ctx, &warrenv1.SeatRequest{Node: node[:]})
		voters = int(res.GetVoters())
		return err
	})
	return voters, restoreSentinel(err)
}

// RemoveController implements Proposer, through the Council service's Unseat call.
func (r Remote) RemoveController(ctx context.Context, node identity.NodeID, revocation *warrenv1.Statement) (int, error) {
	var voters int
	all := r.Controllers
	r.Controllers = func() []Controller { return withoutController(all(), node) }

	err := r.callAny(ctx, func(ctx context.Context, conn *client.Controller) error {
		res, err := conn.Council.Unseat(ctx, &warrenv1.UnseatRequest{Node: node[:], Revocation: revocation})
		voters = int(res.GetVoters())
		return err
	})
	return voters, restoreSentinel(err)
}

// withoutController returns all without a controller that is about to be removed, whose connections
// would close before it could respond. If it is the only known controller, it is kept, and will
// refuse the request.
func withoutController(all []Controller, node identity.NodeID) []Controller {
	others := slices.DeleteFunc(slices.Clone(all), func(d Controller) bool { return d.Node == node })
	if len(others) == 0 {
		return all
	}
	return others
}

// callAny tries one controller after the other until one responds or Patience has passed. It
// retries only requests that certainly had no effect.
func (r Remote) callAny(ctx context.Context, call func(context.Context, *client.Controller) error) error {
	return r.callAnyWithin(ctx, Patience, call)
}

// callAnyWithin tries the controllers in rounds, for the timeout Patience, until one accepts the
// request. That controller may take until limit to respond.
func (r Remote) callAnyWithin(ctx context.Context, limit time.Duration, call func(context.Context, *client.Controller) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	timeout := time.After(Patience)

	// A controller's report that there is no leader is more informative than another being down.
	var last, noLeader error
	for wait := 100 * time.Millisecond; ; wait = min(2*wait, time.Second) {
		for _, controller := range r.Controllers() {
			conn := client.NewController(r.Proxy, r.Key, controller.Node, controller.Addresses)
			err := callController(ctx, func(ctx context.Context) error { return call(ctx, conn) })
			conn.Close()

			// A request that was sent but timed out may have taken effect. Keep its reason "late",
			// and add to the message that there was no leader before.
			if noLeader != nil && err != nil && fault.Of(err).Reason == "late" {
				return fault.New(fault.Unavailable, "%s; the last attempt got no answer in time", noLeader.Error()).Try("%s", fault.Of(err).Hint).Because("late").
					Says(fault.InDoubt)
			}
			if !isRetryable(err) {
				return err
			}

			last = moreInformativeError(ctx, last, err)
			if fault.Of(err).Reason == "no-leader" {
				noLeader = err
			}
		}

		select {
		case <-ctx.Done():
			return cmp.Or(noLeader, client.Unanswered(last))
		case <-timeout:
			return cmp.Or(noLeader, client.Unanswered(last))
		case <-time.After(wait):
		}
	}
}

// isRetryable reports whether err means that the request had no effect.
func isRetryable(err error) bool {
	if err == nil {
		return false
	}
	switch fault.Of(err).Reason {
	case client.Unreached, "no-leader":
		return true
	}
	return false
}
