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
	// workplace is the machine that the technician works from, if that is a member and not device.
	workplace *trust.Device
}

// findRevokeTarget resolves name to a machine and a technician, leaving out any that is already
// revoked.
func (m *Member) findRevokeTarget(name string, technicianOnly bool) (revokeTarget, error) {
	log := m.visibleLog()
	var target revokeTarget
	if tech, ok := log.TechnicianByName(name); ok {
		target.technician = &tech
	}

	if technicianOnly {
		if target.technician == nil {
			return target, fault.New(fault.NotFound, "no technician %q in this mesh", name).Try("warren technicians").Says(fault.NoSuchName, name)
		}
	} else {
		d, err := directory.Find(log, name)
		switch {
		case err == nil:
			target.device = &d
			tech, ok := log.TechnicianOfNode(d.ID)
			goesWithMachine := ok && tech.GoesWith(d)
			if goesWithMachine && (target.technician == nil || target.technician.Revoked) {
				target.technician = &tech
			}
		case target.technician == nil:
			return target, err
		}
	}

	if target.device != nil && m.isRevokedInMesh(warrenv1.RevocationKind_REVOCATION_KIND_NODE, target.device.ID[:]) {
		target.device = nil
	}
	if target.technician != nil && (target.device == nil || target.device.ID != target.technician.Node) {
		target.workplace = m.workplaceOf(*target.technician)
	}

	// Somebody who was revoked without their machine remains a target as long as that is a member.
	hasOnlyWorkplace := target.device == nil && target.workplace != nil
	if target.technician != nil && m.isRevokedInMesh(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, target.technician.Key) && !hasOnlyWorkplace {
		target.technician = nil
		target.workplace = nil
	}
	if target.device == nil && target.technician == nil {
		return target, alreadyRevokedError(name)
	}
	return target, nil
}

// workplaceOf returns the member that a technician works from. It returns nil if that is revoked,
// or if somebody else works from it by now.
func (m *Member) workplaceOf(t trust.Technician) *trust.Device {
	log := m.visibleLog()
	d, known := log.Device(t.Node)
	last, _ := log.TechnicianOfNode(t.Node)
	if !known || !last.Key.Equal(t.Key) || m.isRevokedInMesh(warrenv1.RevocationKind_REVOCATION_KIND_NODE, d.ID[:]) {
		return nil
	}
	return &d
}

// isRevokedInMesh is false for a revocation that a controller's restore has lost, and that only this
// machine remembers. Such a target may be revoked again.
func (m *Member) isRevokedInMesh(kind warrenv1.RevocationKind, id []byte) bool {
	log := m.View.Now().Log
	return log.Revoked(kind, id) && !log.OnlyKeeps(kind, id)
}

func alreadyRevokedError(name string) error {
	return fault.New(fault.Conflict, "%q is already revoked", name).Try("warren devices, warren technicians").Says(fault.DoneAlready)
}

// Revoke expels a machine, a technician or both from the mesh for good. A technician's machine goes
// with them, unless the request keeps it or the mesh depends on it. An admin signs revocations,
// which take effect on every machine that they reach, even without a controller. The outcome is
// "entered" once the controllers have committed them, and "spreading" if only gossip carries them
// so far. It implements NodeService.
func (s nodeService) Revoke(ctx context.Context, req *warrenv1.RevokeRequest) (*warrenv1.RevokeResponse, error) {
	m := memberOf(ctx)
	revoker, key, err := m.Caller.Manager(ctx)
	if err != nil {
		return nil, err
	}
	target, err := m.findRevokeTarget(req.GetTarget(), req.GetTechnician())
	if err != nil {
		return nil, err
	}
	if !revoker.Admin {
		return m.removeAsManager(ctx, revoker, key, target, req)
	}

	out := &warrenv1.RevokeResponse{}
	var revocations []*warrenv1.Statement
	sign := func(kind warrenv1.RevocationKind, id []byte) error {
		stmt, err := m.signRevocation(key, kind, id, req.GetReason())
		revocations = append(revocations, stmt)
		return err
	}

	if target.device != nil { // first, because an admin who revokes their own key cannot sign afterwards
		out.Kind = "node"
		out.Name = target.device.Name
		out.Id = target.device.ID.String()
		if err := sign(warrenv1.RevocationKind_REVOCATION_KIND_NODE, target.device.ID[:]); err != nil {
			return nil, err
		}
		// Revoke a gateway's plain WireGuard clients too, since the gateway has their keys.
		for _, d := range presence.ClientsIn(m.visibleLog()) {
			if d.Client.Gateway != target.device.ID {
				continue
			}
			if err := sign(warrenv1.RevocationKind_REVOCATION_KIND_NODE, d.ID[:]); err != nil {
				return nil, err
			}
		}
	}

	if target.workplace != nil {
		out.Machine = m.Devices.DescribeWorkplace(ctx, *target.workplace, req.GetKeepMachine())
		if out.GetMachine().GetStays() != "" {
			target.workplace = nil
		} else if err := sign(warrenv1.RevocationKind_REVOCATION_KIND_NODE, target.workplace.ID[:]); err != nil {
			return nil, err
		}
	}

	if target.technician != nil {
		out.Changed = m.View.Now().Log.LastChangedBy(target.technician.Key) // the records that they edited last
		if target.device != nil {
			out.Kind = "node and technician"
		} else {
			out.Kind = "technician"
			out.Name = target.technician.Name
			out.Id = hexKey(target.technician.Key)
		}
	}
	if target.technician != nil && !m.isRevokedInMesh(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, target.technician.Key) {
		if err := sign(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, target.technician.Key); err != nil {
			return nil, err
		}
	}
	if len(revocations) == 0 {
		return nil, alreadyRevokedError(req.GetTarget())
	}

	if req.GetDryRun() {
		// The last voter refuses its own removal, so it can only be revoked once it is unreachable.
		if voters := m.View.Now().Voters; target.device != nil && slices.Equal(voters, []identity.NodeID{target.device.ID}) && m.describeController(ctx, target.device.ID).GetReachable() {
			return nil, proposer.LastVoter(target.device.Name)
		}
		return out, nil
	}

	committed, err := m.publishRevocations(ctx, revocations, target)
	if err != nil {
		return nil, err
	}
	out.Outcome = "spreading"
	if committed {
		out.Outcome = "entered"
	}

	if committed && target.technician != nil {
		// End their rights as a manager, and countersign their last edits so that these stay valid.
		m.Records.FollowRevocation(ctx, key)
	}
	if committed && (target.device != nil || target.workplace != nil) {
		m.Records.FreeAddresses(ctx, key)
	}
	return out, nil
}

// removeAsManager handles Revoke for a manager, whose mandate covers only one customer's devices.
// It commits a change of the machine's record instead of a revocation. Only changes are ordered
// relative to moves between customers, so that all members agree on whose machine it was.
func (m *Member) removeAsManager(ctx context.Context, manager trust.Technician, key ed25519.PrivateKey, target revokeTarget, req *warrenv1.RevokeRequest) (*warrenv1.RevokeResponse, error) {
	if target.technician != nil {
		return nil, caller.Refusal(trust.OutsideMandate("only an admin removes a technician or their machine"))
	}
	if target.device.Removed {
		return nil, fault.New(fault.Conflict, "%s has been removed already", target.device.Name).Try("ask an admin to revoke it, which frees its name").
			Says(fault.DoneAlready)
	}

	out := &warrenv1.RevokeResponse{Kind: "node", Name: target.device.Name, Id: target.device.ID.String(), Removal: true}
	change := &warrenv1.MemberChange{Node: target.device.ID[:], Removal: &warrenv1.Removal{Time: time.Now().Unix(), Reason: req.GetReason()}}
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
			return nil, fault.New(fault.Denied, "%w", err).Try("warren invite --role technician --admin first").Says(fault.LastAdmin)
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
func (m *Member) publishRevocations(ctx context.Context, revocations []*warrenv1.Statement, target revokeTarget) (committed bool, err error) {
	device := target.device
	isSelf := (device != nil && device.ID == m.Self) || (target.workplace != nil && target.workplace.ID == m.Self)
	isController := device != nil && m.visibleLog().IsController(device.ID)

	if !isController {
		m.gossipRevocations(revocations) // while the tunnel to the revoked machine is still up
	}
	if !isController && !isSelf {
		if err := m.applyRevocations(revocations); err != nil {
			return false, err
		}
	}

	if err = m.commitRevocations(ctx, revocations, device, isController); err != nil {
		if fault.KindOf(err) != fault.Unavailable {
			return false, err
		}
		m.Log.Warn("no controller has entered the revocation; it spreads by gossip", "err", err)
	}

	if isController {
		m.gossipRevocations(revocations)
	}
	if isController || isSelf {
		return err == nil, m.applyRevocations(revocations)
	}
	return err == nil, nil
}

// commitRevocations has the controllers commit the revocations, in one command if possible.
func (m *Member) commitRevocations(ctx context.Context, revocations []*warrenv1.Statement, device *trust.Device, isController bool) error {
	if isController { // all[0] revokes the machine
		if _, err := m.Proposer.RemoveController(ctx, device.ID, revocations[0]); err != nil {
			return err
		}
		revocations = revocations[1:]
	}

	if len(revocations) > 1 && len(revocations) <= trust.MaxFolds { // the limit for one command
		err := m.proposeRevoked(ctx, &warrenv1.Revoked{Revocation: revocations[0], More: revocations[1:]})
		if err == nil || errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}

	// Send them singly, so that those before a refused one count.
	pace := rate.NewLimiter(callsPerSecond, callBurst/2) // a gateway may have hundreds of clients
	for _, stmt := range revocations {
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

func (m *Member) gossipRevocations(revocations []*warrenv1.Statement) {
	for _, stmt := range revocations {
		m.Gossip.Say(stmt)
	}
}

func (m *Member) applyRevocations(revocations []*warrenv1.Statement) error {
	for _, stmt := range revocations {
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
