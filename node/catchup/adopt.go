package catchup

import (
	"context"
	"slices"
	"time"

	"warren/consensus/state"
	"warren/consensus/store"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/statedir"
)

// A controller that was restored from a backup, or whose disk was rolled back, has lost the end of
// the trust log (the signed history of the mesh's members). Members still hold that end, called a
// tail. This file finishes a round of asking them: it compares their tails, adopts the result, and
// releases the Raft commands that were held back meanwhile. The "rescue" is the stored record of an
// admin's last restore or recovery; it is pending until most members have answered.

// resolveTails compares the tails fetched in a round, and adopts them if they agree.
func (c *Collector) resolveTails(ctx context.Context) {
	c.mu.Lock()
	tails := c.tails
	c.tails = nil
	c.mu.Unlock()

	// Drop the tails that lack something that this controller's log has gained since their fetch.
	localLog := c.ownLog()
	tails = slices.DeleteFunc(tails, func(t tail) bool { return !t.log.Descends(localLog) })
	if len(tails) == 0 || ctx.Err() != nil {
		return
	}

	// A tail is wanted if it adds to the log, and no admin has chosen to discard it.
	isWanted := func(t tail) bool { return t.extends(localLog) && !c.isDiscarded(t, localLog) }
	merged, disagreement := mergeTails(tails)
	switch {
	case disagreement != nil && slices.ContainsFunc(tails, isWanted):
		longer := c.nameOf(disagreement.longer)
		other := c.nameOf(disagreement.other)
		c.refuseTail(disagreement.longer, fault.New(fault.Conflict, "%s and %s disagree about the changes that this controller has lost: %w", longer, other, disagreement).
			Try("on the controller: warren down, warren controllers recover --from MEMBER with the member that you trust, and warren up"))
	case disagreement != nil:
		// No tail is wanted, so do nothing. Each member keeps its own revocations, and reports
		// them.
	case isWanted(merged):
		if err := c.adoptTail(ctx, merged, localLog); err != nil && ctx.Err() == nil {
			c.refuseTail(merged.member, err)
		}
	default:
		// There is nothing to adopt, but the members' revocations must stay in force.
		if err := c.cfg.View.KeepRevocationsOf(merged.log); err != nil {
			c.cfg.Log.Error("revocations of the members were not stored", "err", err)
		}
	}
}

// adoptTail replaces the state of this controller's Raft replica with one that includes the tail.
func (c *Collector) adoptTail(ctx context.Context, adopted tail, localLog *trust.Log) *fault.Error {
	// If no admin has restored or recovered this controller, it was rolled back unnoticed.
	restoredByAdmin := c.currentRescue().Pending || adopted.beginsBefore(localLog, c.cfg.Rescue.Time)
	outsideCluster := c.controllersOutsideCluster(adopted.log)
	addedInTail := slices.DeleteFunc(slices.Clone(outsideCluster), localLog.IsController)
	if !restoredByAdmin && len(addedInTail) > 0 { // they may be committing changes as a cluster of their own
		other, _ := adopted.log.Device(addedInTail[0])
		return fault.New(fault.Conflict, "this controller was rolled back to before %s became a controller", other.Name).
			Try("if the other controllers run, warren controllers remove %s there; if they are lost, warren down, warren controllers recover and warren up here", c.nameOf(c.cfg.Self))
	}

	var err error
	if restoredByAdmin {
		err = c.fenceControllers(outsideCluster)
	}
	if err == nil {
		err = c.cfg.Store.Replace(ctx, func(current state.View, revision uint64) ([]byte, error) {
			if err := adopted.checkContinues(current.Log()); err != nil {
				return nil, err
			}
			return current.CaughtUp(adopted.log, adopted.policy, revision, time.Now())
		})
	}
	if err != nil {
		return fault.New(fault.Conflict, "this controller could not take over the newer changes that %s holds: %w", c.nameOf(adopted.member), err).
			Try("check its clock and disk, and restart it; to go on without them, warren down, warren controllers recover --from %s and warren up", c.nameOf(c.cfg.Self))
	}

	c.cfg.Log.Warn("controller took lost changes back from a member", "node", adopted.member.Short(), "was", localLog.Len(), "now", adopted.log.Len())
	if !restoredByAdmin {
		c.mu.Lock()
		c.rollbackRevealedBy = adopted.member
		c.mu.Unlock()
	}
	c.awaitView(ctx, adopted.log)
	return nil
}

// awaitView waits until this machine's cached copy of the trust log (its View) includes log, so
// that the commands that were held back are signed again on top of that log.
func (c *Collector) awaitView(ctx context.Context, log *trust.Log) {
	ctx, cancel := context.WithTimeout(ctx, waitForFirst)
	defer cancel()

	for changed := c.cfg.View.Watch(); !c.cfg.View.Now().Log.Descends(log); changed = c.cfg.View.Watch() {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// controllersOutsideCluster returns the controllers of log that are not in this controller's Raft
// cluster.
func (c *Collector) controllersOutsideCluster(log *trust.Log) []identity.NodeID {
	voters := c.cfg.Store.Voters()
	return slices.DeleteFunc(log.Controllers(), func(id identity.NodeID) bool {
		return slices.ContainsFunc(voters, func(v store.Voter) bool { return v.Node == id })
	})
}

// fenceControllers keeps lost controllers out of the cluster. The restore has revoked only the
// controllers in its backup, and the others could overwrite this controller's log if they came
// back.
func (c *Collector) fenceControllers(controllers []identity.NodeID) error {
	rescue := c.currentRescue()
	for _, id := range controllers {
		if !slices.Contains(rescue.Fenced, id.String()) {
			rescue.Fenced = append(slices.Clip(rescue.Fenced), id.String())
		}
	}
	return c.saveRescue(rescue)
}

func (c *Collector) currentRescue() statedir.Rescue {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rescue
}

func (c *Collector) saveRescue(rescue statedir.Rescue) error {
	c.mu.Lock()
	c.rescue = rescue
	c.mu.Unlock()
	return c.cfg.SaveRescue(rescue)
}

// refuseTail records that a verified tail cannot be adopted. At startup and while a restore is pending
// this blocks changes, since they would fork the log. Later it does not, or anybody who can sign a
// change could stop a healthy mesh.
func (c *Collector) refuseTail(member identity.NodeID, cause *fault.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.starting && !c.rescue.Pending {
		c.recordRefusal(member, cause)
		return
	}

	c.cfg.Log.Error("controller refuses changes until an admin has acted", "err", cause)
	c.blocked = cause
}

// finishRound ends a round, and releases the commands that were held back.
func (c *Collector) finishRound(ctx context.Context) {
	mayAdopt := c.mayAdopt()
	switch {
	case mayAdopt && c.currentRescue().Pending:
		c.advanceRescue(ctx)
	case mayAdopt && c.Holding():
		// Commit the revocations learnt from members before any command that was held back.
		_ = c.cfg.EnterRevocations(ctx) // the leader retries, and logs failures
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if !mayAdopt {
		c.tails = nil
	}
	localLog := c.ownLog()
	// Keep holding commands back if a member has offered a longer tail meanwhile.
	c.holding = slices.ContainsFunc(c.tails, func(t tail) bool { return t.extends(localLog) })
	c.starting = false
	c.released.Raise()
}

// nameOf returns a machine's name, or its ID if it has joined since the backup.
func (c *Collector) nameOf(id identity.NodeID) string {
	if d, ok := c.cfg.View.Now().Log.Device(id); ok {
		return d.Name
	}
	return id.String()
}
