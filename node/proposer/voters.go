package proposer

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/store"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
)

// standTime bounds how long a controller may take to say how far it is.
const standTime = 2 * time.Second

// Standing is how far this controller has come.
func (c *Cluster) Standing() *warrenv1.StandingResponse {
	return &warrenv1.StandingResponse{
		Applied: c.Store.Applied(), Revision: c.Store.State().Revision(), Format: c.acceptedFormat(),
	}
}

// standing asks another controller how far it has come.
func (c *Cluster) standing(ctx context.Context, node identity.NodeID) (*warrenv1.StandingResponse, error) {
	if node == c.Self {
		return c.Standing(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, standTime)
	defer cancel()
	for _, controller := range c.Remote.Controllers() {
		if controller.Node == node {
			at := client.NewController(c.Remote.Proxy, c.Remote.Key, controller.Node, controller.Addresses)
			defer at.Close()
			return at.Council.Standing(ctx, &warrenv1.StandingRequest{})
		}
	}
	return nil, fault.New(fault.NotFound, "%s is not a controller", node.Short())
}

// AddVoterHere is AddVoter on the leader. Elsewhere the error's reason is no-leader.
func (c *Cluster) AddVoterHere(ctx context.Context, node identity.NodeID) (int, error) {
	if err := c.founded(ctx); err != nil {
		return 0, err
	}
	if log := c.Store.State().Log(); !log.IsController(node) {
		return 0, fault.New(fault.Conflict, "%s is not entitled to be a controller", nameOf(log, node)).Because("no-controller")
	}
	if err := c.answers(ctx, node); err != nil {
		return 0, err
	}
	err := c.Store.Promote(ctx, node, func(ctx context.Context, node identity.NodeID) (uint64, error) {
		s, err := c.standing(ctx, node)
		return s.GetApplied(), err
	})
	if err != nil && fault.Of(err).Reason == client.Unreached {
		return 0, c.silent(node, err)
	}
	return c.voters(), Fault(err)
}

// silent is the error for a machine that does not answer the leader. It replaces the
// reason of err, which callers would take to mean that the leader is out of reach.
func (c *Cluster) silent(node identity.NodeID, err error) error {
	name := nameOf(c.Store.State().Log(), node)
	return fault.New(fault.Unavailable, "%s is offline, or does not answer the leader: %w", name, err).Because("silent").
		Try("warren up on %s; the other controllers must be able to reach it", name)
}

// answers waits for a controller's first word, up to Patience.
func (c *Cluster) answers(ctx context.Context, node identity.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	for {
		s, err := c.standing(ctx, node)
		if err == nil {
			return c.fit(node, s)
		}
		if !retry.Pause(ctx, standTime/10) {
			return c.silent(node, err)
		}
	}
}

// fit refuses a controller that would stop at what the mesh writes.
func (c *Cluster) fit(node identity.NodeID, s *warrenv1.StandingResponse) error {
	view := c.Store.State().Snapshot()
	if s.GetFormat() >= view.Format() {
		return nil
	}
	return fault.New(fault.Conflict, "%s runs a version of warren that is too old for this mesh", nameOf(view.Log(), node)).
		Because("format").Try("upgrade %s to the version of the other controllers", nameOf(view.Log(), node))
}

func nameOf(log *trust.Log, node identity.NodeID) string {
	if log != nil {
		if d, ok := log.Device(node); ok {
			return d.Name
		}
	}
	return node.Short()
}

func (c *Cluster) voters() int { return len(c.voterIDs()) }

// voterIDs are those who vote.
func (c *Cluster) voterIDs() []identity.NodeID {
	var out []identity.NodeID
	for _, v := range c.Store.Voters() {
		if v.Votes {
			out = append(out, v.Node)
		}
	}
	return out
}

// RemoveControllerHere is RemoveController on the leader. Elsewhere, and on a
// leader that is to go and has handed over, the error's reason is no-leader. It is
// a conflict where those who stay could decide nothing.
func (c *Cluster) RemoveControllerHere(ctx context.Context, node identity.NodeID, revocation *warrenv1.Statement) (int, error) {
	if err := c.founded(ctx); err != nil {
		return 0, err
	}
	c.seating.Lock()
	defer c.seating.Unlock()
	log := c.Store.State().Log()
	if _, err := log.Revoke(revocation); err != nil {
		return 0, fault.New(fault.Denied, "%w", err)
	}
	if rest := slices.DeleteFunc(c.voterIDs(), func(id identity.NodeID) bool { return id == node }); len(rest) < c.voters() {
		if err := c.suffice(ctx, nameOf(log, node), rest); err != nil {
			return 0, err
		}
	}
	// First out of the cluster: of two voters the one that stays could not
	// remove the other once that one is no longer heard.
	if err := c.Store.Remove(ctx, node); err != nil {
		if errors.Is(err, store.ErrLastVoter) {
			return 0, LastVoter(nameOf(log, node))
		}
		return 0, Fault(err)
	}
	_, err := c.Local.Propose(ctx, &warrenv1.Revoked{Revocation: revocation})
	return c.voters(), err
}

// LastVoter refuses to take the only controller that votes out of the cluster.
func LastVoter(name string) error {
	return fault.New(fault.Conflict, "%s is the only voter", name).Because("last-voter").
		Try("warren controllers add NODE first")
}

// suffice asks whether those who stay are enough to decide anything.
func (c *Cluster) suffice(ctx context.Context, name string, rest []identity.NodeID) error {
	if len(rest) == 0 {
		return LastVoter(name)
	}
	var mu sync.Mutex
	var wait sync.WaitGroup
	var away []string
	for _, id := range rest {
		wait.Go(func() {
			if _, err := c.standing(ctx, id); err != nil {
				mu.Lock()
				defer mu.Unlock()
				away = append(away, nameOf(c.Store.State().Log(), id))
			}
		})
	}
	wait.Wait()
	if up := len(rest) - len(away); up >= len(rest)/2+1 {
		return nil
	}
	slices.Sort(away)
	return fault.New(fault.Conflict, "without %s there would be no majority: of the %d voters left, %v do not answer", name, len(rest), away).
		Because("majority").Try("warren controllers remove %s first", away[0])
}

// Reconcile is the leader's care for who is in the cluster: it takes in
// controllers as replicas without a vote, and takes out who is none any more.
func (c *Cluster) Reconcile(ctx context.Context) error {
	c.seating.Lock()
	defer c.seating.Unlock()
	log := c.Store.State().Log()
	if log == nil || !c.Leads() {
		return nil
	}
	var errs []error
	seated := map[identity.NodeID]bool{}
	for _, v := range c.Store.Voters() {
		seated[v.Node] = true
		if !log.IsController(v.Node) {
			errs = append(errs, c.Store.Remove(ctx, v.Node))
		}
	}
	for _, id := range log.Controllers() {
		if seated[id] || c.Fenced != nil && c.Fenced(id) {
			continue
		}
		s, err := c.standing(ctx, id)
		if err != nil { // who is away is taken in when it is back
			continue
		}
		if err := c.fit(id, s); err != nil {
			errs = append(errs, err)
			continue
		}
		errs = append(errs, c.Store.AddReplica(ctx, id))
	}
	if !c.JustUpgraded() {
		errs = append(errs, c.RaiseFormat(ctx, command.NewestWritten))
	}
	return errors.Join(errs...)
}
