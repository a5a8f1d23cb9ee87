package sessions

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	holderv1 "warren/api/warren/holder/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
	"warren/session"
	"warren/session/shell"
)

// HandOver implements OversightService for local callers. It signs the request and sends it to the
// device that holds the terminal. The device decides whether to allow the hand-over.
func (s oversight) HandOver(ctx context.Context, req *warrenv1.HandOverRequest) (*warrenv1.HandOverResponse, error) {
	ss := s.sessions
	_, key, err := ss.caller.Person(ctx)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, 2*openTimeout)
	defer cancel()
	d, err := ss.reachDevice(ctx, req.GetDevice())
	if err != nil {
		return nil, err
	}

	signed := &warrenv1.HandOverRequest{Terminal: req.GetTerminal(), To: req.GetTo()}
	claim, options := handOverClaim(ss.machine.ID, d.ID, signed)
	if signed.Proof, err = key.Sign(nil, claim, options); err != nil {
		return nil, err
	}

	c, done := ss.oversightClient(d)
	defer done()
	return c.HandOver(ctx, signed)
}

// handOverClaim returns the message that a technician signs to hand a terminal over, and the
// signing options. The message has no timestamp, because a replay can do little harm. Only the
// signer's own node can replay it, only while the signer owns the terminal or is an admin, and
// every hand-over is announced.
func handOverClaim(from, device identity.NodeID, r *warrenv1.HandOverRequest) ([]byte, *ed25519.Options) {
	return slices.Concat(from[:], device[:], []byte(r.GetTerminal()+"\x00"+r.GetTo())), &ed25519.Options{Context: "warren hand over terminal"}
}

// HandOver implements OversightService on the device that holds the terminal.
func (s peerOversight) HandOver(ctx context.Context, req *warrenv1.HandOverRequest) (*warrenv1.HandOverResponse, error) {
	ss := s.ss
	requester, err := s.callingTechnician(ctx)
	if err != nil {
		return nil, err
	}
	claim, options := handOverClaim(requester.Node, ss.machine.ID, req)
	if ed25519.VerifyWithOptions(requester.Key, claim, req.GetProof(), options) != nil {
		return nil, fault.New(fault.Denied, "the request is not signed by %s", requester.Name)
	}

	before, err := ss.terminalToHandOver(ctx, req.GetTerminal(), requester)
	if err != nil {
		return nil, err
	}
	newOwner, err := ss.findNewOwner(req.GetTo(), before.GetTerminal().GetOsUser())
	if err != nil {
		return nil, err
	}

	// A terminal that requesters take for themselves changes its owner at once. Anybody else gets
	// an offer.
	after, err := ss.terminals.HandOver(ctx, &holderv1.HandOver{
		Terminal: req.GetTerminal(), From: before.GetOwner().GetKey(), By: requester.Name, AtOnce: newOwner.Key.Equal(requester.Key),
		To: &holderv1.Owner{Key: newOwner.Key, Node: newOwner.Node[:], Name: newOwner.Name},
	})
	switch {
	case errors.Is(err, shell.ErrOlderHolder):
		return nil, fault.New(fault.Conflict, "%w, which cannot hand it over", err).Try("a new terminal, once all on %s have ended", ss.machine.Name())
	case err != nil:
		return nil, fault.New(fault.Conflict, "%w", err).Try("warren sessions --all, and then again").Says(fault.ChangedSinceShown)
	}

	ss.auditHandOver(requester, before.GetTerminal(), after.GetTerminal())
	if !bytes.Equal(newOwner.Key, before.GetOwner().GetKey()) {
		ss.notifyOfOffer(ctx, newOwner.Node)
	}
	return &warrenv1.HandOverResponse{Terminal: after.GetTerminal(), From: before.GetOwner().GetName()}, nil
}

// terminalToHandOver returns the terminal on this machine with the given ID, if requester may hand
// it over.
func (ss *Sessions) terminalToHandOver(ctx context.Context, id string, requester trust.Technician) (*holderv1.Terminal, error) {
	all, err := ss.terminals.List(ctx)
	if err != nil {
		return nil, fault.New(fault.Internal, "%w", err)
	}
	i := slices.IndexFunc(all, func(t *holderv1.Terminal) bool { return t.GetTerminal().GetId() == id })
	if i < 0 {
		return nil, fault.New(fault.NotFound, "there is no terminal %.8q on %s", id, ss.machine.Name()).Try("warren sessions --all").Says(fault.TerminalGone)
	}

	owner := all[i].GetOwner()
	if !requester.Admin && !requester.Key.Equal(ed25519.PublicKey(owner.GetKey())) {
		return nil, fault.New(fault.Denied, "terminal %.8s belongs to %s, and only its owner or an admin can hand it over", id, owner.GetName()).
			Try("ask %s, or warren sessions watch %.8s", owner.GetName(), id).Says(fault.BelongsTo, owner.GetName())
	}
	return all[i], nil
}

// findNewOwner returns the technician with the given name, if the policy lets them open a terminal
// on this machine as osUser.
func (ss *Sessions) findNewOwner(name, osUser string) (session.Technician, error) {
	plan := ss.machine.Plan().Session
	i := slices.IndexFunc(plan.Technicians, func(t session.Technician) bool { return t.Name == name })
	if i < 0 {
		return session.Technician{}, fault.New(fault.NotFound, "there is no technician %.40q", name).Try("warren technicians").Says(fault.NoSuchName, name)
	}

	newOwner := plan.Technicians[i]
	if _, err := plan.Authorise(newOwner.Key, "", shell.Verb, osUser); err != nil {
		return newOwner, fault.New(fault.Denied, "the policy does not grant %s a terminal as %q on %s", name, osUser, ss.machine.Name()).
			Try("%s", client.ExplainCommand(name, ss.machine.Name(), shell.Verb, osUser)).Says(fault.CannotTakeOver, name, osUser)
	}
	return newOwner, nil
}

// auditHandOver writes a change of a terminal's owner or offer to the audit log. It writes nothing
// if the terminal has neither a new owner nor a new or withdrawn offer.
func (ss *Sessions) auditHandOver(requester trust.Technician, before, after *warrenv1.HeldTerminal) {
	var action string
	terminal := after.GetId()
	switch {
	case after.GetTechnician() != before.GetTechnician():
		action = fmt.Sprintf("took terminal %.8s over from %s", terminal, before.GetTechnician())
	case after.GetOfferedTo() != "":
		action = fmt.Sprintf("offered terminal %.8s of %s to %s", terminal, after.GetTechnician(), after.GetOfferedTo())
	case before.GetOfferedTo() != "":
		action = fmt.Sprintf("withdrew the offer of terminal %.8s to %s", terminal, before.GetOfferedTo())
	default:
		return
	}

	// The ID is valid, because this node gave it to the holder process.
	id, _ := session.ParseID(before.GetSession())
	ss.activity.Note(auditqueue.Event{
		Kind: warrenv1.NoteKind_NOTE_KIND_NOTED, Session: id, Technician: requester.Key, From: requester.Node, Verb: shell.Verb, OSUser: after.GetOsUser(),
		Cause: action, Time: time.Now(),
	})
}

// notifyOfOffer tells the new owner's node that this machine has a terminal for it, so that the
// node asks this machine when it lists terminals. If the call fails, the new owner has to name this
// machine explicitly.
func (ss *Sessions) notifyOfOffer(ctx context.Context, node identity.NodeID) {
	if node == ss.machine.ID {
		ss.terminalHosts.add(node)
		return
	}

	d, _ := ss.machine.Trust().Device(node)
	ctx, cancel := context.WithTimeout(ctx, terminalsTimeout)
	defer cancel()
	if _, err := ss.peers.ReachOnline(ctx, d); err != nil {
		return
	}

	c, done := client.NewPeerTerminals(func(ctx context.Context) (net.Conn, error) { return ss.peers.Dial(ctx, d) })
	defer done()
	_, _ = c.Offered(ctx, &warrenv1.TerminalOfferedRequest{})
}
