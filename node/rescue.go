package node

import (
	"context"
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/mesh/identity"
	"warren/node/statedir"
)

// saveRescue stores how far this controller has come since it was restored or recovered.
func (m *member) saveRescue(rescue statedir.Rescue) error {
	membership := m.membership()
	membership.Rescue = rescue
	m.setMembership(membership)
	return m.files.SaveMember(membership)
}

// isFenced tells that a controller belongs to the cluster that this one was restored to replace.
func (m *member) isFenced(id identity.NodeID) bool {
	return slices.Contains(m.membership().Rescue.Fenced, id.String())
}

// askMember asks a member, which may be this machine, for what it holds beyond req.
func (m *member) askMember(ctx context.Context, id identity.NodeID, req *warrenv1.NewerRequest) (*warrenv1.View, error) {
	if id == m.key.ID() {
		return m.view.Answer(req), nil
	}
	return m.gossip.askNewer(ctx, id, req)
}

// awaitCatchUp returns once this machine, if it is a controller, no longer expects a newer policy from its members.
func (m *member) awaitCatchUp(ctx context.Context) {
	if r := m.replica.Load(); r != nil && r.isController() {
		_ = r.catchUp.Hold(ctx, command.PolicyReplaced) // a change gets the refusal when it is proposed
	}
}
