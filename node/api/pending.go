package api

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/invite"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/proposer"
	"warren/node/records"
)

// waiting is a claim that waits, verified by this machine.
type waiting struct {
	invite invite.Invite
	claim  invite.Claim
	from   string
	time   time.Time
	shown  string
}

func (w waiting) phrase() string { return invite.Phrase(w.claim.NodeKey, w.invite.ID, w.invite.Mesh) }

// waiting lists the claims that wait. What does not verify here is left out,
// whatever the controller says.
func (m *Member) waiting(ctx context.Context) ([]waiting, error) {
	ledger, err := m.Proposer.Ledger(ctx, proposer.PendingClaims)
	if err != nil {
		return nil, err
	}
	log, visible := m.View.Now().Log, m.Caller.Visible(ctx)
	invites := map[invite.ID]invite.Invite{}
	for _, stmt := range ledger.GetInvites() {
		if inv, err := invite.Open(stmt, log.Mesh(), log); err == nil {
			invites[inv.ID] = inv
		}
	}
	var out []waiting
	for _, c := range ledger.GetClaims() {
		if c.GetState() != warrenv1.ClaimState_CLAIM_STATE_PENDING {
			continue
		}
		claim, inv, ok := openAny(c.GetClaim(), invites)
		if !ok {
			m.Log.Warn("a controller sent a claim that does not verify", "from", c.GetFrom())
			continue
		}
		if !visible.Customer(inv.Customer) {
			continue
		}
		if !inv.Approval {
			continue // no person decides it: that machine was let in or told why not
		}
		out = append(out, waiting{inv, claim, c.GetFrom(), time.UnixMilli(c.GetTime()), shownAs(c.GetClaim(), inv)})
	}
	return out, nil
}

// shownAs names what an approver looks at: the claim, and the terms of the
// invite.
func shownAs(claim *warrenv1.Statement, inv invite.Invite) string {
	hash := identity.HashOf(claim)
	sum := sha256.Sum256(fmt.Append(hash[:], inv.ID, inv.Role, inv.Admin, inv.Ownership, inv.Tags, inv.Site, inv.Customer, inv.Inviter))
	return hexKey(sum[:])
}

func openAny(stmt *warrenv1.Statement, invites map[invite.ID]invite.Invite) (invite.Claim, invite.Invite, bool) {
	var named warrenv1.Claim
	if identity.Decode(stmt, identity.TypeClaim, &named) != nil || len(named.GetInvite()) != len(invite.ID{}) {
		return invite.Claim{}, invite.Invite{}, false
	}
	inv, known := invites[invite.ID(named.GetInvite())]
	claim, err := invite.OpenClaim(stmt, inv)
	return claim, inv, known && err == nil
}

// Pending implements InviteService.
func (s inviteService) Pending(ctx context.Context, _ *warrenv1.PendingRequest) (*warrenv1.PendingResponse, error) {
	m := memberOf(ctx)
	if _, err := m.Caller.Who(ctx); err != nil {
		return nil, err
	}
	list, err := m.waiting(ctx)
	if err != nil {
		return nil, err
	}
	out := &warrenv1.PendingResponse{}
	for _, w := range list {
		out.Pending = append(out.Pending, m.pendingOf(w))
	}
	return out, nil
}

func (m *Member) pendingOf(w waiting) *warrenv1.PendingClaim {
	out := &warrenv1.PendingClaim{
		Id: w.claim.Node.String(), Name: w.claim.Name, Role: w.invite.Role, Phrase: w.phrase(), From: w.from,
		Facts: maps.Clone(w.claim.Facts), Invite: hexKey(w.invite.ID[:]), Time: w.time.UnixMilli(),
		Tags: w.invite.Tags, Site: w.invite.Site, Customer: w.invite.Customer, Ownership: "managed",
		Inviter: w.invite.Inviter, Shown: w.shown, Support: invite.SupportWord(w.invite.Support), Services: w.invite.Services,
	}
	if w.invite.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD {
		out.Ownership = "byod"
	}
	delete(out.Facts, invite.FactFormat) // it is for programs
	if w.claim.Technician != nil {
		out.Person = m.View.Now().Log.FreeTechnicianName(w.claim.Person())
	}
	warn := func(sentence string, code fault.Code) {
		out.Warnings = append(out.Warnings, sentence)
		out.Said = append(out.Said, fault.Said{Code: code}.Wire())
	}
	if w.invite.Admin {
		warn("this makes an admin: all rights on every machine", fault.MakesAdmin)
	}
	if name := m.nameFor(w); name != w.claim.Name {
		out.Renamed = name
	} else if d, ok := m.log().DeviceByName(w.claim.Name); ok && d.ID != w.claim.Node {
		warn("the mesh has a machine of that name already", fault.NameTaken)
	}
	out.Plain = w.invite.Role == trust.RoleDevice && out.GetOwnership() == "managed" && w.claim.Technician == nil && len(out.GetWarnings()) == 0
	return out
}

// find finds the one waiting claim that word names: an id prefix, or the name of
// the machine or the person. The claim has the name that its record would get.
func (m *Member) find(ctx context.Context, word string) (waiting, error) {
	list, err := m.waiting(ctx)
	if err != nil {
		return waiting{}, err
	}
	var found []waiting
	for _, w := range list {
		person := w.claim.Technician != nil && m.View.Now().Log.FreeTechnicianName(w.claim.Person()) == word
		if w.claim.Name == word || person || w.claim.Node.HasPrefix(strings.ToLower(word)) {
			found = append(found, w)
		}
	}
	switch len(found) {
	case 0:
		return waiting{}, fault.New(fault.NotFound, "no machine is waiting under the name or ID %q", word).Try("warren pending")
	case 1:
		return m.named(ctx, found[0]), nil
	}
	return waiting{}, fault.New(fault.Conflict, "%d machines are waiting under %q", len(found), word).Try("warren pending, then use the full ID")
}

// Approve implements InviteService.
func (s inviteService) Approve(ctx context.Context, req *warrenv1.ApproveRequest) (*warrenv1.ApproveResponse, error) {
	m := memberOf(ctx)
	_, key, err := m.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	w, err := m.find(ctx, req.GetId())
	if err != nil {
		return nil, err
	}
	return m.approve(ctx, key, w, req)
}

// ApproveMany implements InviteService.
func (s inviteService) ApproveMany(ctx context.Context, req *warrenv1.ApproveManyRequest) (*warrenv1.ApproveManyResponse, error) {
	m := memberOf(ctx)
	_, key, err := m.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	list, err := m.waiting(ctx)
	if err != nil {
		return nil, err
	}
	byID := map[string]waiting{}
	for _, w := range list {
		byID[w.claim.Node.String()] = w
	}
	out := &warrenv1.ApproveManyResponse{Failed: map[string]string{}}
	for _, one := range req.GetClaims() {
		w, waits := byID[one.GetId()]
		if !waits {
			out.Failed[one.GetId()] = "it is no longer waiting"
			continue
		}
		// An approval earlier in the list may have taken its name.
		if shown := m.pendingOf(w); !shown.GetPlain() {
			out.Failed[one.GetId()] = strings.Join(append(shown.GetWarnings(), "it needs an approval of its own"), "; ")
			continue
		}
		approved, err := m.approve(ctx, key, m.named(ctx, w), &warrenv1.ApproveRequest{Id: one.GetId(), Shown: one.GetShown()})
		if err != nil {
			out.Failed[one.GetId()] = fault.Of(err).Message
			continue
		}
		out.Approved = append(out.Approved, approved)
	}
	return out, nil
}

// approve admits a claim, if it is still what was shown. Where others sign at the same moment it
// signs anew on top of theirs.
func (m *Member) approve(ctx context.Context, key ed25519.PrivateKey, w waiting, req *warrenv1.ApproveRequest) (*warrenv1.ApproveResponse, error) {
	if req.GetShown() != w.shown {
		return nil, fault.New(fault.Conflict, "the request of %q has changed since it was shown", req.GetId()).Try("warren pending")
	}
	if err := platform.SystemMayBe(w.claim.Facts["os"], w.claim.Name, w.invite.Role); err != nil {
		return nil, err
	}
	if err := m.checkNamesake(w); err != nil {
		return nil, err
	}
	stay, err := m.stay(ctx, w, req.GetSeconds())
	if err != nil {
		return nil, err
	}
	if w.claim.Format() < m.View.Now().Needs() || stay != 0 && w.claim.Format() < command.CustomersSince {
		return nil, enrol.TooOld(w.claim.Name)
	}
	const tries = 10
	for range tries {
		before := m.View.Now().Log
		if err := records.CheckNewGateway(m.log(), w.claim.Name, w.invite); err != nil {
			return nil, err
		}
		entries, err := enrol.AdmitFor(before, w.invite, w.claim, key, time.Now(), stay)
		if err != nil {
			return nil, fault.New(fault.Conflict, "%q cannot join: %w", w.claim.Name, err).Try("warren reject %s, then join under another name", w.claim.Node.Short())
		}
		// What is ordered may come back to this machine later.
		after, err := before.Append(entries...)
		if err != nil {
			return nil, err
		}
		if err := m.Records.CheckNames(ctx, before, after); err != nil {
			return nil, fault.Of(err).Try("warren reject %s, then join under another name", w.claim.Node.Short())
		}
		_, err = m.Records.Propose(ctx, &warrenv1.EntriesAppended{Entries: entries})
		if errors.Is(err, state.ErrStale) {
			if err := m.Records.CatchUp(ctx); err != nil {
				return nil, err
			}
			continue
		}
		if err != nil {
			return nil, err
		}
		out := &warrenv1.ApproveResponse{Id: w.claim.Node.String(), Name: w.claim.Name}
		if d, ok := after.Device(w.claim.Node); ok {
			out.Addresses = directory.Addresses(after, d)
			if d.Final {
				out.Until = d.NotAfter.Unix()
			}
		}
		if t, ok := after.Technician(w.claim.Technician); ok {
			out.Person, out.Offer = t.Name, m.offer(t)
		}
		return out, nil
	}
	return nil, fault.New(fault.Unavailable, "too many changes at once").Try("again")
}

// Reject implements InviteService.
func (s inviteService) Reject(ctx context.Context, req *warrenv1.RejectRequest) (*warrenv1.RejectResponse, error) {
	m := memberOf(ctx)
	_, key, err := m.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	w, err := m.find(ctx, req.GetId())
	if err != nil {
		return nil, err
	}
	stmt, err := state.SignRejection(w.invite.Mesh, w.invite.ID, w.claim.Node, time.Now(), key)
	if err != nil {
		return nil, err
	}
	if _, err := m.Records.Propose(ctx, &warrenv1.ClaimRejected{Rejection: stmt}); err != nil {
		return nil, err
	}
	return &warrenv1.RejectResponse{Id: w.claim.Node.String(), Name: w.claim.Name}, nil
}
