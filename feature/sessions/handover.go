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

// HandOver implements OversightService. It signs the request, and the device decides.
func (s oversight) HandOver(ctx context.Context, req *warrenv1.HandOverRequest) (*warrenv1.HandOverResponse, error) {
	ss := s.sessions
	_, key, err := ss.caller.Person(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*openTime)
	defer cancel()
	d, err := ss.reach(ctx, req.GetDevice())
	if err != nil {
		return nil, err
	}
	ask := &warrenv1.HandOverRequest{Terminal: req.GetTerminal(), To: req.GetTo()}
	claim, options := handOverClaim(ss.machine.ID, d.ID, ask)
	if ask.Proof, err = key.Sign(nil, claim, options); err != nil {
		return nil, err
	}
	c, done := ss.oversightOf(d)
	defer done()
	return c.HandOver(ctx, ask)
}

// handOverClaim is what a technician signs to hand a terminal over. It has no time in it: only the
// signer's own node can repeat it, only while they own the terminal or are an admin, and never unannounced.
func handOverClaim(from, device identity.NodeID, r *warrenv1.HandOverRequest) ([]byte, *ed25519.Options) {
	return slices.Concat(from[:], device[:], []byte(r.GetTerminal()+"\x00"+r.GetTo())), &ed25519.Options{Context: "warren hand over terminal"}
}

// HandOver implements OversightService.
func (s peerOversight) HandOver(ctx context.Context, req *warrenv1.HandOverRequest) (*warrenv1.HandOverResponse, error) {
	ss := s.ss
	asker, err := s.technician(ctx)
	if err != nil {
		return nil, err
	}
	claim, options := handOverClaim(asker.Node, ss.machine.ID, req)
	if ed25519.VerifyWithOptions(asker.Key, claim, req.GetProof(), options) != nil {
		return nil, fault.New(fault.Denied, "the request is not signed by %s", asker.Name)
	}
	before, err := ss.terminalToHandOver(ctx, req.GetTerminal(), asker)
	if err != nil {
		return nil, err
	}
	to, err := ss.nextOwner(req.GetTo(), before.GetTerminal().GetOsUser())
	if err != nil {
		return nil, err
	}
	after, err := ss.terminals.HandOver(ctx, &holderv1.HandOver{
		Terminal: req.GetTerminal(), From: before.GetOwner().GetKey(), By: asker.Name, AtOnce: to.Key.Equal(asker.Key),
		To: &holderv1.Owner{Key: to.Key, Node: to.Node[:], Name: to.Name},
	})
	switch {
	case errors.Is(err, shell.ErrOlderHolder):
		return nil, fault.New(fault.Conflict, "%w, which cannot hand it over", err).Try("a new terminal, once all on %s have ended", ss.machine.Name())
	case err != nil:
		return nil, fault.New(fault.Conflict, "%w", err).Try("warren sessions --all, and then again")
	}
	ss.noteHandOver(asker, before.GetTerminal(), after.GetTerminal())
	if !bytes.Equal(to.Key, before.GetOwner().GetKey()) {
		ss.tellOffered(ctx, to.Node)
	}
	return &warrenv1.HandOverResponse{Terminal: after.GetTerminal(), From: before.GetOwner().GetName()}, nil
}

// terminalToHandOver finds a terminal on this machine that asker may hand over.
func (ss *Sessions) terminalToHandOver(ctx context.Context, id string, asker trust.Technician) (*holderv1.Terminal, error) {
	all, err := ss.terminals.List(ctx)
	if err != nil {
		return nil, fault.New(fault.Internal, "%w", err)
	}
	at := slices.IndexFunc(all, func(t *holderv1.Terminal) bool { return t.GetTerminal().GetId() == id })
	if at < 0 {
		return nil, fault.New(fault.NotFound, "there is no terminal %.8q on %s", id, ss.machine.Name()).Try("warren sessions --all").Says(fault.TerminalGone)
	}
	owner := all[at].GetOwner()
	if !asker.Admin && !asker.Key.Equal(ed25519.PublicKey(owner.GetKey())) {
		return nil, fault.New(fault.Denied, "terminal %.8s belongs to %s, and only its owner or an admin can hand it over", id, owner.GetName()).
			Try("ask %s, or warren sessions watch %.8s", owner.GetName(), id)
	}
	return all[at], nil
}

// nextOwner finds the technician with that name, if the policy lets them open a terminal here as osUser.
func (ss *Sessions) nextOwner(name, osUser string) (session.Technician, error) {
	plan := ss.machine.Plan().Session
	at := slices.IndexFunc(plan.Technicians, func(t session.Technician) bool { return t.Name == name })
	if at < 0 {
		return session.Technician{}, fault.New(fault.NotFound, "there is no technician %.40q", name).Try("warren technicians")
	}
	to := plan.Technicians[at]
	if _, err := plan.Authorise(to.Key, "", shell.Verb, osUser); err != nil {
		return to, fault.New(fault.Denied, "the policy does not grant %s a terminal as %q on %s", name, osUser, ss.machine.Name()).
			Try("%s", client.ExplainCommand(name, ss.machine.Name(), shell.Verb, osUser))
	}
	return to, nil
}

// noteHandOver enters into the audit log what asker has changed, if anything.
func (ss *Sessions) noteHandOver(asker trust.Technician, before, after *warrenv1.HeldTerminal) {
	var what string
	terminal := after.GetId()
	switch {
	case after.GetTechnician() != before.GetTechnician():
		what = fmt.Sprintf("took terminal %.8s over from %s", terminal, before.GetTechnician())
	case after.GetOfferedTo() != "":
		what = fmt.Sprintf("offered terminal %.8s of %s to %s", terminal, after.GetTechnician(), after.GetOfferedTo())
	case before.GetOfferedTo() != "":
		what = fmt.Sprintf("withdrew the offer of terminal %.8s to %s", terminal, before.GetOfferedTo())
	default:
		return
	}
	id, _ := session.ParseID(before.GetSession()) // this node has given it to the holder
	ss.activity.Note(auditqueue.Event{
		Kind: warrenv1.NoteKind_NOTE_KIND_NOTED, Session: id, Technician: asker.Key, From: asker.Node, Verb: shell.Verb, OSUser: after.GetOsUser(),
		Cause: what, Time: time.Now(),
	})
}

// tellOffered makes a technician's lists of terminals ask this machine. Where that fails, they have
// to name the machine.
func (ss *Sessions) tellOffered(ctx context.Context, node identity.NodeID) {
	if node == ss.machine.ID {
		ss.terminalHosts.add(node)
		return
	}
	d, _ := ss.machine.Trust().Device(node)
	ctx, cancel := context.WithTimeout(ctx, terminalsWait)
	defer cancel()
	if _, err := ss.peers.ReachOnline(ctx, d); err != nil {
		return
	}
	c, done := client.NewPeerTerminals(func(ctx context.Context) (net.Conn, error) { return ss.peers.Dial(ctx, d) })
	defer done()
	_, _ = c.Offered(ctx, &warrenv1.TerminalOfferedRequest{})
}
