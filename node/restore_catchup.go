package node

import (
	"context"
	"errors"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/proposer"
	"warren/node/statedir"
)

// A controller that was restored from a backup, or recovered after losing its quorum, may lack
// changes that the members have. It catches up by fetching these from them.

// saveRescue stores this controller's progress in catching up after a restore or recovery.
func (m *member) saveRescue(rescue statedir.Rescue) error {
	membership := m.membership()
	membership.Rescue = rescue
	m.setMembership(membership)
	return m.files.SaveMember(membership)
}

// isFenced reports whether a controller belongs to the old cluster that this restored one replaces.
func (m *member) isFenced(id identity.NodeID) bool {
	return slices.Contains(m.membership().Rescue.Fenced, id.String())
}

// fetchFromMember asks a member, which may be this machine, for state newer than the position in
// req.
func (m *member) fetchFromMember(ctx context.Context, id identity.NodeID, req *warrenv1.NewerRequest) (*warrenv1.View, error) {
	if id == m.key.ID() {
		return m.view.Answer(req), nil
	}
	return m.gossip.fetchNewer(ctx, id, req)
}

// awaitCatchUp blocks while this machine is a restored controller that still expects a newer policy
// from its members, and returns an error if they have not answered.
func (m *member) awaitCatchUp(ctx context.Context) error {
	if r := m.replica.Load(); r != nil && r.isController() {
		return r.catchUp.Hold(ctx, command.Command{Kind: command.PolicyReplaced})
	}
	return nil
}

// giveUpOnMembers returns whom a restored controller waits for, and ends its wait if statement is
// not nil. Such a controller is the only one, but may be listed beside others that are lost.
func (m *member) giveUpOnMembers(ctx context.Context, statement *warrenv1.Statement) (*warrenv1.AwaitedMembers, error) {
	if r := m.replica.Load(); r != nil && r.isController() {
		return r.catchUp.GiveUp(ctx, statement)
	}

	for _, controller := range m.knownControllers() {
		if m.follower.isFollowing(controller.Node) {
			return m.askAwaited(ctx, controller, statement)
		}
	}
	return nil, fault.New(fault.Unavailable, "no controller answers").Try("again in a moment, or on the controller; warren controllers find HOST:PORT if it has a new address")
}

func (m *member) askAwaited(ctx context.Context, controller proposer.Controller, giveUp *warrenv1.Statement) (*warrenv1.AwaitedMembers, error) {
	c, done := client.NewCatchUp(m.proxy, m.key, controller.Node, peertls.Node, controller.Addresses)
	defer done()
	ctx, cancel := context.WithTimeout(ctx, proposer.CatchUpTime)
	defer cancel()
	return c.Awaited(ctx, &warrenv1.AwaitedRequest{GiveUp: giveUp})
}

// watchAwaited keeps asking a restored controller whom it waits for, so that status can say so on
// a technician's machine. It returns when the wait or ctx ends.
func (f *follower) watchAwaited(ctx context.Context, controller proposer.Controller) {
	m := f.member
	if _, hasTechnician := m.view.Now().Log.TechnicianOfNode(m.key.ID()); !hasTechnician {
		return
	}

	defer f.awaited.Store(nil)
	for ctx.Err() == nil {
		if awaited, err := m.askAwaited(ctx, controller, nil); err == nil {
			if awaited.GetNeeded() == 0 {
				return
			}
			f.awaited.Store(awaited)
		}
		retry.Pause(ctx, time.Second)
	}
}

// unheard returns the technicians' machines that have not connected since a restore.
func (h *controllerHost) unheard() [][]byte {
	if r := h.member.replica.Load(); r != nil && r.isController() {
		return r.catchUp.Unheard()
	}
	return nil
}

// AwaitsMembers implements host.Restore.
func (h *controllerHost) AwaitsMembers() bool {
	r := h.member.replica.Load()
	return r != nil && r.catchUp.Awaited() != nil
}

// HoldsChanges implements host.Restore.
func (h *controllerHost) HoldsChanges() bool {
	r := h.member.replica.Load()
	return r == nil || r.catchUp.Holding()
}

// BackupHad implements host.Restore.
func (h *controllerHost) BackupHad(v *document.Version) bool {
	r := h.member.replica.Load()
	return r != nil && r.catchUp.BackupHad(v)
}

// BackupTime implements host.Restore.
func (h *controllerHost) BackupTime() time.Time { return h.member.membership().Rescue.Backup }

// TakeBack implements host.Restore.
func (h *controllerHost) TakeBack(ctx context.Context, secrets []*document.Version, batches []*warrenv1.StoredRows) error {
	r := h.member.replica.Load()
	if r == nil {
		return fault.New(fault.Unavailable, "the controller has not opened its log yet").Try("again in a moment")
	}

	err := r.store.Replace(ctx, func(current state.View, revision uint64) ([]byte, error) {
		return current.TakenBack(secrets, batches, revision, time.Now())
	})
	if errors.Is(err, state.ErrStale) {
		return nil
	}
	return proposer.Fault(err)
}
