package api

import (
	"context"
	"crypto/ed25519"
	"errors"
	"slices"
	"time"

	"golang.org/x/time/rate"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/presence"
	"warren/node/proposer"
	"warren/node/records"
	"warren/node/view"
)

// revokeTarget is the subject of a revocation: a machine, a technician, or both.
type revokeTarget struct {
	device     *trust.Device
	technician *trust.Technician
}

// findRevokeTarget resolves word to a machine and a technician, leaving out any that is already
// revoked.
func (m *Member) findRevokeTarget(word string, technicianOnly bool) (revokeTarget, error) {
	log := m.visibleLog()
	var t revokeTarget
	if tech, ok := log.TechnicianByName(word); ok {
		t.technician = &tech
	}

	if technicianOnly {
		if t.technician == nil {
			return t, fault.New(fault.NotFound, "no technician %q in this mesh", word).Try("warren technicians")
		}
	} else {
		d, err := directory.Find(log, word)
		switch {
		case err == nil:
			t.device = &d
			// Revoking a lost machine also revokes its technician. The exception is the founder,
			// who joined without an invite, when the first controller is revoked.
			tech, ok := log.TechnicianOfNode(d.ID)
			goesWithMachine := ok && (tech.Name == d.Name || len(tech.Invite) > 0)
			if goesWithMachine && t.technician == nil {
				t.technician = &tech
			}
		case t.technician == nil:
			return t, err
		}
	}

	whole := m.View.Now().Log // a revocation that only this machine keeps can be signed again
	if t.device != nil && t.device.Revoked && !whole.OnlyKeeps(warrenv1.RevocationKind_REVOCATION_KIND_NODE, t.device.ID[:]) {
		t.device = nil
	}
	if t.technician != nil && t.technician.Revoked && !whole.OnlyKeeps(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, t.technician.Key) {
		t.technician = nil
	}
	if t.device == nil && t.technician == nil {
		return t, fault.New(fault.Conflict, "%q is already revoked", word).Try("warren devices, warren technicians")
	}
	return t, nil
}

// Revoke implements NodeService.
func (s nodeService) Revoke(ctx context.Context, req *warrenv1.RevokeRequest) (*warrenv1.RevokeResponse, error) {
	m := memberOf(ctx)
	who, key, err := m.Caller.Manager(ctx)
	if err != nil {
		return nil, err
	}
	t, err := m.findRevokeTarget(req.GetTarget(), req.GetTechnician())
	if err != nil {
		return nil, err
	}
	if !who.Admin {
		return m.removeAsManager(ctx, who, key, t, req)
	}

	out := &warrenv1.RevokeResponse{}
	var all []*warrenv1.Statement
	sign := func(kind warrenv1.RevocationKind, id []byte) error {
		stmt, err := m.signRevocation(key, kind, id, req.GetReason())
		all = append(all, stmt)
		return err
	}

	if t.device != nil { // first, because an admin who revokes their own key cannot sign afterwards
		out.Kind = "node"
		out.Name = t.device.Name
		out.Id = t.device.ID.String()
		if err := sign(warrenv1.RevocationKind_REVOCATION_KIND_NODE, t.device.ID[:]); err != nil {
			return nil, err
		}
		// Revoke a gateway's clients too: older members treat them as ordinary machines, and the
		// gateway has their keys.
		for _, d := range presence.ClientsIn(m.visibleLog()) {
			if d.Client.Gateway != t.device.ID {
				continue
			}
			if err := sign(warrenv1.RevocationKind_REVOCATION_KIND_NODE, d.ID[:]); err != nil {
				return nil, err
			}
		}
	}

	if t.technician != nil {
		out.Changed = m.View.Now().Log.LastChangedBy(t.technician.Key)
		if t.device != nil {
			out.Kind = "node and technician"
		} else {
			out.Kind = "technician"
			out.Name = t.technician.Name
			out.Id = hexKey(t.technician.Key)
		}
		if err := sign(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, t.technician.Key); err != nil {
			return nil, err
		}
	}

	if req.GetDryRun() {
		// The last voter refuses its own removal, so it can only be revoked once it is unreachable.
		if voters := m.View.Now().Voters; t.device != nil && slices.Equal(voters, []identity.NodeID{t.device.ID}) && m.describeController(ctx, t.device.ID).GetReachable() {
			return nil, proposer.LastVoter(t.device.Name)
		}
		return out, nil
	}

	committed, err := m.publishRevocations(ctx, all, t.device)
	if err != nil {
		return nil, err
	}
	out.Outcome = "spreading"
	if committed {
		out.Outcome = "entered"
	}

	if committed && t.technician != nil {
		m.Records.FollowRevocation(ctx, key)
	}
	if committed && t.device != nil {
		m.Records.FreeAddresses(ctx, key)
	}
	return out, nil
}

// removeAsManager handles Revoke for a customer's manager. It commits a change of the record
// instead of a revocation, because only changes have a defined order relative to moves between
// customers.
func (m *Member) removeAsManager(ctx context.Context, manager trust.Technician, key ed25519.PrivateKey, t revokeTarget, req *warrenv1.RevokeRequest) (*warrenv1.RevokeResponse, error) {
	if t.technician != nil {
		return nil, caller.Refusal(trust.OutsideMandate("only an admin removes a technician or their machine"))
	}
	if t.device.Removed {
		return nil, fault.New(fault.Conflict, "%s has been removed already", t.device.Name).Try("ask an admin to revoke it, which frees its name")
	}

	out := &warrenv1.RevokeResponse{Kind: "node", Name: t.device.Name, Id: t.device.ID.String(), Removal: true}
	change := &warrenv1.MemberChange{Node: t.device.ID[:], Removal: &warrenv1.Removal{Time: time.Now().Unix(), Reason: req.GetReason()}}
	removal := records.Amendment{Members: []*warrenv1.MemberChange{change}}
	if err := m.View.Now().Log.MayChange(manager, removal.Members); err != nil || req.GetDryRun() {
		return out, caller.Refusal(err)
	}

	_, err := m.Records.Amend(ctx, key, func(view.Now) (records.Amendment, error) { return removal, nil })
	if fault.KindOf(err) == fault.Unavailable {
		return nil, fault.New(fault.Unavailable, "a manager needs a controller to remove a machine: %w", err).Try("again, or ask an admin, who needs none")
	}
	out.Outcome = "entered"
	return out, err
}

// signRevocation signs a revocation and checks it against the local trust log, so that an invalid
// one fails with its reason before anything is sent.
func (m *Member) signRevocation(key ed25519.PrivateKey, kind warrenv1.RevocationKind, id []byte, reason string) (*warrenv1.Statement, error) {
	stmt, err := trust.SignRevocation(m.visibleLog().Mesh(), kind, id, reason, time.Now(), key)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}

	if _, err := m.View.Now().Log.Revoke(stmt); err != nil {
		if errors.Is(err, trust.ErrLastAdmin) {
			return nil, fault.New(fault.Denied, "%w", err).Try("warren invite --role technician --admin first")
		}
		return nil, fault.New(fault.Denied, "%w", err)
	}
	return stmt, nil
}

// commitTimeout is how long the controllers get to commit a revocation. It takes effect without
// them.
const commitTimeout = 3 * time.Second

// publishRevocations applies revocations locally, gossips them, and proposes them to the
// controllers. committed is false if no controller responded; the controllers then commit the
// revocations once gossip reaches them.
//
// In two cases the controllers are asked before the revocations apply locally: for this machine,
// which can send nothing afterwards, and for a controller, which must leave the Raft cluster first.
func (m *Member) publishRevocations(ctx context.Context, all []*warrenv1.Statement, device *trust.Device) (committed bool, err error) {
	isSelf := device != nil && device.ID == m.Self
	isController := device != nil && m.visibleLog().IsController(device.ID)

	if !isController {
		m.gossipRevocations(all) // while the tunnel to the revoked machine is still up
	}
	if !isController && !isSelf {
		if err := m.applyRevocations(all); err != nil {
			return false, err
		}
	}

	if err = m.commitRevocations(ctx, all, device, isController); err != nil {
		if fault.KindOf(err) != fault.Unavailable {
			return false, err
		}
		m.Log.Warn("no controller has entered the revocation; it spreads by gossip", "err", err)
	}

	if isController {
		m.gossipRevocations(all)
	}
	if isController || isSelf {
		return err == nil, m.applyRevocations(all)
	}
	return err == nil, nil
}

func (m *Member) commitRevocations(ctx context.Context, all []*warrenv1.Statement, device *trust.Device, isController bool) error {
	if isController { // all[0] revokes the machine
		if _, err := m.Proposer.RemoveController(ctx, device.ID, all[0]); err != nil {
			return err
		}
		all = all[1:]
	}

	if len(all) > 1 && len(all) <= trust.MaxFolds {
		err := m.proposeRevoked(ctx, &warrenv1.Revoked{Revocation: all[0], More: all[1:]})
		if err == nil || errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}

	// Controllers before format 9 take only one at a time.
	pace := rate.NewLimiter(callsPerSecond, callBurst/2) // a gateway may have hundreds of clients
	for _, stmt := range all {
		if err := pace.Wait(ctx); err != nil {
			return fault.New(fault.Unavailable, "%w", err)
		}
		if err := m.proposeRevoked(ctx, &warrenv1.Revoked{Revocation: stmt}); err != nil {
			return err
		}
	}
	return nil
}

// proposeRevoked proposes one command, and waits at most commitTimeout.
func (m *Member) proposeRevoked(ctx context.Context, revoked *warrenv1.Revoked) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	_, err := m.Records.Propose(ctx, revoked)
	if err != nil && ctx.Err() != nil {
		return fault.New(fault.Unavailable, "%w: %w", ctx.Err(), err)
	}
	return err
}

func (m *Member) gossipRevocations(all []*warrenv1.Statement) {
	for _, stmt := range all {
		m.Gossip.Say(stmt)
	}
}

func (m *Member) applyRevocations(all []*warrenv1.Statement) error {
	for _, stmt := range all {
		if _, err := m.View.Revoke(stmt); err != nil {
			return err
		}
	}
	return nil
}

// revokeSelf revokes this machine with its own key when it leaves, so that the others drop it.
func (m *Member) revokeSelf(ctx context.Context) error {
	key, err := m.Files.NodeKey()
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	stmt, err := trust.SignRevocation(m.visibleLog().Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_NODE, m.Self[:], "left", time.Now(), key.Signer())
	if err != nil {
		return err
	}

	if m.visibleLog().IsController(m.Self) {
		// A controller leaves the cluster first. The last voter cannot, and is only revoked.
		if _, err := m.Proposer.RemoveController(ctx, m.Self, stmt); fault.Of(err) == nil || fault.Of(err).Reason != "last-voter" {
			return err
		}
	}

	m.Gossip.Say(stmt)
	_, err = m.Proposer.Propose(ctx, &warrenv1.Revoked{Revocation: stmt})
	return err
}
