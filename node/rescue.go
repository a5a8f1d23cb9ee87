package node

import (
	"context"
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/mesh/identity"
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
// from its members.
func (m *member) awaitCatchUp(ctx context.Context) {
	if r := m.replica.Load(); r != nil && r.isController() {
		_ = r.catchUp.Hold(ctx, command.PolicyReplaced) // a later proposal gets the same error
	}
}
