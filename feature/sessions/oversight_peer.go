package sessions

import (
	"context"
	"crypto/ed25519"
	"strconv"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/fault"
	"warren/session"
	"warren/session/shell"
)

// maxEndReason limits an admin's reason for ending a session, in bytes. The reason and the admin's
// name must fit into the session's end message.
const maxEndReason = 128

// peerOversight answers technicians' machines about the sessions that this machine serves.
type peerOversight struct {
	ss *Sessions
	// local is true if the caller is this machine itself.
	local bool
}

// callingTechnician returns the technician who works from the calling machine, or an error if this machine
// does not admit them.
func (s peerOversight) callingTechnician(ctx context.Context) (trust.Technician, error) {
	from := s.ss.machine.ID
	if !s.local {
		p, err := caller.Peer(ctx)
		if err != nil {
			return trust.Technician{}, err
		}
		from = p.ID
	}

	t, _ := s.ss.machine.Trust().TechnicianOfNode(from)
	if _, ok := s.ss.machine.Plan().Session.Technician(t.Key); !ok || t.Revoked {
		return t, fault.New(fault.Denied, "no technician works from node %s", from.Short())
	}
	return t, nil
}

// List implements OversightService.
func (s peerOversight) List(ctx context.Context, _ *warrenv1.OverseeRequest) (*warrenv1.OverseeResponse, error) {
	technician, err := s.callingTechnician(ctx)
	if err != nil {
		return nil, err
	}

	// An admin sees every session. Other technicians see the sessions on the machines and hosts
	// that a grant lets them monitor.
	mayRead := map[string]bool{}
	for _, g := range s.ss.machine.Plan().Session.Grants {
		if g.Technician.Equal(technician.Key) && g.Monitors() {
			mayRead[g.Host] = true
		}
	}
	if !technician.Admin && len(mayRead) == 0 {
		return nil, fault.New(fault.Denied, "policy grants this technician nothing on this device").Says(fault.NotGranted)
	}

	response := &warrenv1.OverseeResponse{}
	for _, incoming := range s.ss.broker.Sessions() {
		var host string
		if incoming.Host != nil {
			host = incoming.Host.Name
		}
		if !incoming.Ending && (technician.Admin || mayRead[host]) {
			response.Sessions = append(response.Sessions, describeIncoming(incoming, ""))
		}
	}
	if s.ss.Rooms != nil && (technician.Admin || mayRead[""]) {
		response.Sessions = append(response.Sessions, s.ss.Rooms.Sessions()...)
	}

	// Add the held terminals, including those to which no session is attached.
	if technician.Admin || mayRead[""] {
		held, err := s.ss.terminals.List(ctx)
		if err != nil { // a list without the terminals would falsely suggest that there are none
			return nil, fault.New(fault.Internal, "%w", err)
		}
		var terminals []*warrenv1.HeldTerminal
		for _, terminal := range held {
			terminals = append(terminals, terminal.GetTerminal())
		}
		response.Sessions = client.WithDetached(response.GetSessions(), terminals, "in")
		linkTerminals(response.GetSessions(), terminals)
	}
	return response, nil
}

// linkTerminals sets the fields Terminal and OfferedTo of each session that belongs to a held
// terminal.
func linkTerminals(sessions []*warrenv1.Session, terminals []*warrenv1.HeldTerminal) {
	bySession := map[string]*warrenv1.HeldTerminal{}
	for _, t := range terminals {
		bySession[t.GetSession()] = t
		if t.GetDetached() != 0 { // a detached terminal is listed under its own ID
			bySession[t.GetId()] = t
		}
	}

	for _, s := range sessions {
		t := bySession[s.GetId()]
		s.Terminal = t.GetId()
		s.OfferedTo = t.GetOfferedTo()
	}
}

// End implements OversightService.
func (s peerOversight) End(ctx context.Context, req *warrenv1.EndAnySessionRequest) (*warrenv1.EndSessionResponse, error) {
	admin, err := s.callingTechnician(ctx)
	if err != nil {
		return nil, err
	}
	claim, options := endClaim(admin.Node, s.ss.machine.ID, req)
	if !admin.Admin || ed25519.VerifyWithOptions(admin.Key, claim, req.GetProof(), options) != nil {
		return nil, fault.New(fault.Denied, "only an admin can end another's session").Says(fault.NotAdmin)
	}

	id, err := session.ParseID(req.GetId())
	if err != nil {
		return nil, fault.New(fault.Invalid, "%.40q is not the ID of a session", req.GetId()).Try("warren sessions --all")
	}
	if !identity.ValidText(req.GetReason(), maxEndReason) {
		return nil, fault.New(fault.Invalid, "the reason has to be one line of at most %d bytes", maxEndReason).Try("a shorter one").
			Says(fault.ReasonTooLong, strconv.Itoa(maxEndReason))
	}

	reason := session.ReasonAdmin + admin.Name
	if req.GetReason() != "" {
		reason += ": " + req.GetReason()
	}
	ended, err := s.ss.endServed(ctx, id, reason)
	if ended == nil {
		return nil, fault.New(fault.NotFound, "there is no open session %.8s on %s", id, s.ss.machine.Name()).Try("warren sessions --all").Says(fault.Gone)
	}
	if err != nil {
		return nil, err
	}

	s.ss.activity.Note(auditqueue.Event{
		Kind: warrenv1.NoteKind_NOTE_KIND_NOTED, Session: id, Technician: admin.Key, From: admin.Node, Verb: ended.GetVerb(), OSUser: ended.GetOsUser(),
		Reason: req.GetReason(), Cause: "ended the session of " + ended.GetTechnician(), Time: time.Now(),
	})
	return &warrenv1.EndSessionResponse{}, nil
}

// describeIncoming returns the entry that lists show for a session that this machine serves.
func describeIncoming(info session.Info, machineName string) *warrenv1.Session {
	out := &warrenv1.Session{
		Id: info.ID.String(), Verb: info.Verb, Technician: info.Technician, Device: machineName, OsUser: info.OSUser,
		Since: info.Since.UnixMilli(), Direction: "in", Transport: string(info.Transport), Detail: info.Detail,
	}
	if info.Host != nil {
		out.Device, out.Detail = info.Host.String(), info.Host.Endpoint(info.Verb)
	}
	return out
}

// endServed ends a session that this machine serves, and the terminal that is held for it. It
// returns the ended session, or nil if neither a session nor a terminal has that ID.
//
// A session that is already closing does not hang up its terminal, so endServed always tells the
// holder process too. It first waits for the session to end. Otherwise the technician would see a
// hang-up instead of the reason.
func (ss *Sessions) endServed(ctx context.Context, id session.ID, reason string) (ended *warrenv1.Session, _ error) {
	if ss.Rooms != nil {
		// Any reason other than ReasonEnded means that an admin is ending the session.
		if room := ss.Rooms.EndSession(id, reason != session.ReasonEnded); room != nil {
			return room, nil
		}
	}

	findLive := func(id string) *warrenv1.Session {
		for _, incoming := range ss.broker.Sessions() {
			if incoming.ID.String() == id {
				return describeIncoming(incoming, "")
			}
		}
		return nil
	}
	// The ID may be that of a held terminal, or of the session that is attached to one.
	var held *warrenv1.HeldTerminal
	if ended = findLive(id.String()); ended == nil || ended.GetVerb() == shell.Verb {
		for _, t := range ss.localTerminals(ctx) {
			if t.GetId() == id.String() || t.GetSession() == id.String() {
				held = t
			}
		}
	}

	ss.broker.End(id, reason)
	if held == nil {
		return ended, nil
	}

	// End the terminal's session, wait until it is gone, and then end the terminal.
	if attached, err := session.ParseID(held.GetSession()); err == nil {
		ss.broker.End(attached, reason)
	}
	wait, cancel := context.WithTimeout(ctx, terminalsTimeout)
	defer cancel()
	for findLive(held.GetSession()) != nil && retry.Pause(wait, 10*time.Millisecond) {
	}
	return &warrenv1.Session{Verb: shell.Verb, Technician: held.GetTechnician(), OsUser: held.GetOsUser()}, ss.terminals.End(context.WithoutCancel(ctx), held.GetId())
}
