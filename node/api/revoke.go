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

// target is what a revocation means: a machine, a technician, or both where
// they have one name.
type target struct {
	device     *trust.Device
	technician *trust.Technician
}

func (m *Member) target(word string, technicianOnly bool) (target, error) {
	log := m.log()
	var t target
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
			// The person who works from a lost machine goes with it, but not a founder
			// with the first controller.
			if tech, ok := log.TechnicianOfNode(d.ID); ok && t.technician == nil && (tech.Name == d.Name || len(tech.Invite) > 0) {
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
	t, err := m.target(req.GetTarget(), req.GetTechnician())
	if err != nil {
		return nil, err
	}
	if !who.Admin {
		return m.remove(ctx, who, key, t, req)
	}
	out := &warrenv1.RevokeResponse{}
	var all []*warrenv1.Statement
	sign := func(kind warrenv1.RevocationKind, id []byte) error {
		stmt, err := m.revocation(key, kind, id, req.GetReason())
		all = append(all, stmt)
		return err
	}
	if t.device != nil { // first: who revokes himself cannot sign after that
		out.Kind = "node"
		out.Name = t.device.Name
		out.Id = t.device.ID.String()
		if err := sign(warrenv1.RevocationKind_REVOCATION_KIND_NODE, t.device.ID[:]); err != nil {
			return nil, err
		}
		// Older members take a gateway's clients for machines, whose keys the gateway has.
		for _, d := range presence.ClientsIn(m.log()) {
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
		// The last voter that answers refuses to go; one that is lost can be revoked.
		if voters := m.View.Now().Voters; t.device != nil && slices.Equal(voters, []identity.NodeID{t.device.ID}) && m.listed(ctx, t.device.ID).GetReachable() {
			return nil, proposer.LastVoter(t.device.Name)
		}
		return out, nil
	}
	entered, err := m.revoke(ctx, all, t.device)
	if err != nil {
		return nil, err
	}
	out.Outcome = "spreading"
	if entered {
		out.Outcome = "entered"
	}
	if entered && t.technician != nil {
		m.Records.FollowRevocation(ctx, key)
	}
	if entered && t.device != nil {
		m.Records.FreeAddresses(ctx, key)
	}
	return out, nil
}

// remove is a manager's Revoke. It is a change, since only changes are ordered with the moves of
// machines between customers.
func (m *Member) remove(ctx context.Context, manager trust.Technician, key ed25519.PrivateKey, t target, req *warrenv1.RevokeRequest) (*warrenv1.RevokeResponse, error) {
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

// revocation signs one, and asks the log whether it holds: a refusal then names
// the reason, and nothing is sent.
func (m *Member) revocation(key ed25519.PrivateKey, kind warrenv1.RevocationKind, id []byte, reason string) (*warrenv1.Statement, error) {
	stmt, err := trust.SignRevocation(m.log().Mesh(), kind, id, reason, time.Now(), key)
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

// enterWait is how long controllers have to enter a revocation, which does not
// wait for them.
const enterWait = 3 * time.Second

// revoke makes revocations known on all ways at once: here, from machine to
// machine, and to the controllers. entered is false where no controller has
// answered: they hear of it when they are back, and enter it then.
//
// Two wait for the controllers' word: a revocation of this very machine, as
// nothing leaves it after that, and one of a controller, which is taken out of
// the cluster first.
func (m *Member) revoke(ctx context.Context, all []*warrenv1.Statement, device *trust.Device) (entered bool, err error) {
	own := device != nil && device.ID == m.Self
	seated := device != nil && m.log().IsController(device.ID)
	if !seated {
		m.say(all) // before the tunnel to the one they name goes
	}
	if !seated && !own {
		if err := m.take(all); err != nil {
			return false, err
		}
	}
	if err = m.enter(ctx, all, device, seated); err != nil {
		if fault.KindOf(err) != fault.Unavailable {
			return false, err
		}
		m.Log.Warn("no controller has entered the revocation; it spreads by gossip", "err", err)
	}
	if seated {
		m.say(all)
	}
	if seated || own {
		return err == nil, m.take(all)
	}
	return err == nil, nil
}

func (m *Member) enter(ctx context.Context, all []*warrenv1.Statement, device *trust.Device, seated bool) error {
	if seated { // the first of all is the machine's
		if _, err := m.Proposer.RemoveController(ctx, device.ID, all[0]); err != nil {
			return err
		}
		all = all[1:]
	}
	if len(all) > 1 && len(all) <= trust.MaxFolds {
		err := m.order(ctx, &warrenv1.Revoked{Revocation: all[0], More: all[1:]})
		if err == nil || errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
	// Controllers before format 9 take only one at a time.
	pace := rate.NewLimiter(callsPerSecond, callsAtOnce/2) // a gateway may have hundreds of clients
	for _, stmt := range all {
		if err := pace.Wait(ctx); err != nil {
			return fault.New(fault.Unavailable, "%w", err)
		}
		if err := m.order(ctx, &warrenv1.Revoked{Revocation: stmt}); err != nil {
			return err
		}
	}
	return nil
}

// order gives the controllers enterWait to take a command.
func (m *Member) order(ctx context.Context, revoked *warrenv1.Revoked) error {
	ctx, cancel := context.WithTimeout(ctx, enterWait)
	defer cancel()
	_, err := m.Records.Propose(ctx, revoked)
	if err != nil && ctx.Err() != nil {
		return fault.New(fault.Unavailable, "%w: %w", ctx.Err(), err)
	}
	return err
}

func (m *Member) say(all []*warrenv1.Statement) {
	for _, stmt := range all {
		m.Gossip.Say(stmt)
	}
}

func (m *Member) take(all []*warrenv1.Statement) error {
	for _, stmt := range all {
		if _, err := m.View.Revoke(stmt); err != nil {
			return err
		}
	}
	return nil
}

// farewell revokes this machine in its own name, so that the others drop it.
func (m *Member) farewell(ctx context.Context) error {
	key, err := m.Files.NodeKey()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	stmt, err := trust.SignRevocation(m.log().Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_NODE, m.Self[:], "left", time.Now(), key.Signer())
	if err != nil {
		return err
	}
	if m.log().IsController(m.Self) {
		// It is missed in the cluster; the last one cannot be.
		if _, err := m.Proposer.RemoveController(ctx, m.Self, stmt); fault.Of(err) == nil || fault.Of(err).Reason != "last-voter" {
			return err
		}
	}
	m.Gossip.Say(stmt)
	_, err = m.Proposer.Propose(ctx, &warrenv1.Revoked{Revocation: stmt})
	return err
}
