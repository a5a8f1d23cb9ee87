package proposer

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/state"
	"warren/consensus/store"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
)

// The trust log says which machines may be controllers, and the Raft leader makes the cluster
// follow it. A controller joins as a non-voting replica, and is promoted to a voter on request. It
// must be able to read the mesh's format, the version of the commands in the Raft log. On errors,
// Because sets a machine-readable reason, and Try a hint for the user.

// progressTimeout bounds how long a controller may take to report its replication progress.
const progressTimeout = 2 * time.Second

// Standing returns this controller's replication progress, and the newest log format that it
// accepts.
func (c *Cluster) Standing() *warrenv1.StandingResponse {
	return &warrenv1.StandingResponse{
		Applied: c.Store.Applied(), Revision: c.Store.State().Revision(), Format: c.acceptedFormat(),
	}
}

// fetchProgress asks a controller for its replication progress and its newest format.
func (c *Cluster) fetchProgress(ctx context.Context, node identity.NodeID) (*warrenv1.StandingResponse, error) {
	if node == c.Self {
		return c.Standing(), nil
	}

	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	for _, controller := range c.Remote.Controllers() {
		if controller.Node == node {
			conn := client.NewController(c.Remote.Proxy, c.Remote.Key, controller.Node, controller.Addresses)
			defer conn.Close()
			return conn.Council.Standing(ctx, &warrenv1.StandingRequest{})
		}
	}
	return nil, fault.New(fault.NotFound, "%s is not a controller", node.Short())
}

// AddVoterHere is the leader's side of AddVoter. Elsewhere it fails with the reason "no-leader".
func (c *Cluster) AddVoterHere(ctx context.Context, node identity.NodeID) (int, error) {
	if err := c.awaitCaughtUp(ctx); err != nil {
		return 0, err
	}
	if log := c.Store.State().Log(); !log.IsController(node) {
		return 0, fault.New(fault.Conflict, "%s is not entitled to be a controller", nameOf(log, node)).Because("no-controller").
			Says(fault.NotAController, nameOf(log, node))
	}
	if err := c.awaitCompatible(ctx, node); err != nil {
		return 0, err
	}

	err := c.Store.Promote(ctx, node, func(ctx context.Context, node identity.NodeID) (uint64, error) {
		progress, err := c.fetchProgress(ctx, node)
		return progress.GetApplied(), err
	})
	if err != nil && fault.Of(err).Reason == client.Unreached {
		return 0, c.unresponsiveError(node, err)
	}
	return c.voterCount(), Fault(err)
}

// unresponsiveError returns the error for a machine that does not respond to the leader. It
// replaces the reason of err, which callers would take to mean that the leader is unreachable.
func (c *Cluster) unresponsiveError(node identity.NodeID, err error) error {
	name := nameOf(c.Store.State().Log(), node)
	return fault.New(fault.Unavailable, "%s is offline, or does not answer the leader: %w", name, err).Because("silent").
		Try("warren up on %s; the other controllers must be able to reach it", name).Says(fault.MachineSilent, name)
}

// awaitCompatible waits up to the timeout Patience for a controller to respond, and checks its
// format.
func (c *Cluster) awaitCompatible(ctx context.Context, node identity.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()

	for {
		progress, err := c.fetchProgress(ctx, node)
		if err == nil {
			return c.checkFormat(node, progress)
		}
		if !retry.Pause(ctx, progressTimeout/10) {
			return c.unresponsiveError(node, err)
		}
	}
}

// checkFormat refuses a controller whose version cannot read the log format that the mesh writes.
func (c *Cluster) checkFormat(node identity.NodeID, progress *warrenv1.StandingResponse) error {
	view := c.Store.State().Snapshot()
	if progress.GetFormat() >= view.Format() {
		return nil
	}
	return fault.New(fault.Conflict, "%s runs a version of warren that is too old for this mesh", nameOf(view.Log(), node)).
		Because("format").Try("upgrade %s to the version of the other controllers", nameOf(view.Log(), node)).Says(fault.ControllersOutdated)
}

func nameOf(log *trust.Log, node identity.NodeID) string {
	if log != nil {
		if d, ok := log.Device(node); ok {
			return d.Name
		}
	}
	return node.Short()
}

func (c *Cluster) voterCount() int { return len(c.voterIDs()) }

// voterIDs returns the controllers that vote.
func (c *Cluster) voterIDs() []identity.NodeID {
	var out []identity.NodeID
	for _, v := range c.Store.Voters() {
		if v.Votes {
			out = append(out, v.Node)
		}
	}
	return out
}

// RemoveControllerHere is the leader's side of RemoveController. It fails with the reason
// "no-leader" on other controllers, and on a leader that is itself being removed and has handed
// over. It returns a conflict if the remaining voters would have no quorum.
func (c *Cluster) RemoveControllerHere(ctx context.Context, node identity.NodeID, revocation *warrenv1.Statement) (int, error) {
	if err := c.awaitCaughtUp(ctx); err != nil {
		return 0, err
	}

	c.membershipMu.Lock()
	defer c.membershipMu.Unlock()
	log := c.Store.State().Log()
	if _, err := log.Revoke(revocation); err != nil { // a dry run: log is immutable
		return 0, fault.New(fault.Denied, "%w", err)
	}
	remaining := slices.DeleteFunc(c.voterIDs(), func(id identity.NodeID) bool { return id == node })
	if removesVoter := len(remaining) < c.voterCount(); removesVoter {
		if err := c.checkQuorum(ctx, nameOf(log, node), remaining); err != nil {
			return 0, err
		}
	}

	// Remove the controller before revoking it. With two voters, the remaining voter could not
	// remove the other once it no longer hears from it.
	if err := c.Store.Remove(ctx, node); err != nil {
		if errors.Is(err, store.ErrLastVoter) {
			return 0, LastVoter(nameOf(log, node))
		}
		return 0, Fault(err)
	}
	_, err := c.Local.Propose(ctx, &warrenv1.Revoked{Revocation: revocation})
	return c.voterCount(), err
}

// LastVoter returns the error for an attempt to remove the only voter from the cluster.
func LastVoter(name string) error {
	return fault.New(fault.Conflict, "%s is the only voter", name).Because("last-voter").
		Try("warren controllers add NODE first").Says(fault.LastVoter, name)
}

// checkQuorum returns an error unless a majority of the remaining voters responds. name is the
// controller that is being removed.
func (c *Cluster) checkQuorum(ctx context.Context, name string, remaining []identity.NodeID) error {
	if len(remaining) == 0 {
		return LastVoter(name)
	}

	var mu sync.Mutex
	var wait sync.WaitGroup
	var offline []string
	for _, id := range remaining {
		wait.Go(func() {
			if _, err := c.fetchProgress(ctx, id); err != nil {
				mu.Lock()
				defer mu.Unlock()
				offline = append(offline, nameOf(c.Store.State().Log(), id))
			}
		})
	}
	wait.Wait()

	if up := len(remaining) - len(offline); up >= len(remaining)/2+1 {
		return nil
	}
	slices.Sort(offline)
	return fault.New(fault.Conflict, "without %s there would be no majority: of the %d voters left, %v do not answer", name, len(remaining), offline).
		Because("majority").Try("warren controllers remove %s first", offline[0]).Says(fault.NoMajority, name, offline[0])
}

// Reconcile makes the cluster's membership match the trust log, on the leader. It adds new
// controllers as non-voting replicas, unless a recovery has fenced them off, and removes machines
// that are no longer controllers. It also raises the format to that of the previous release.
func (c *Cluster) Reconcile(ctx context.Context) error {
	c.membershipMu.Lock()
	defer c.membershipMu.Unlock()
	log := c.Store.State().Log()
	if log == nil || !c.Leads() {
		return nil
	}

	var errs []error
	inCluster := map[identity.NodeID]bool{}
	for _, v := range c.Store.Voters() { // including the non-voting replicas
		inCluster[v.Node] = true
		if !log.IsController(v.Node) {
			errs = append(errs, c.Store.Remove(ctx, v.Node))
		}
	}

	for _, id := range log.Controllers() {
		if inCluster[id] || (c.Fenced != nil && c.Fenced(id)) {
			continue
		}
		progress, err := c.fetchProgress(ctx, id)
		if err != nil { // an offline controller is added when it is back
			continue
		}
		if err := c.checkFormat(id, progress); err != nil {
			errs = append(errs, err)
			continue
		}
		errs = append(errs, c.Store.AddReplica(ctx, id))
	}

	if time.Since(c.lastRaise) >= c.RaiseInterval {
		c.lastRaise = time.Now()
		if err := c.raiseUnlessOutdated(ctx, command.Previous); !errors.Is(err, state.ErrEarly) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
