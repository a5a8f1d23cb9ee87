package api

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/proposer"
)

// waiting is a claim that waits, verified by this machine.
type waiting struct {
	invite invite.Invite
	claim  invite.Claim
	from   string
	time   time.Time
	shown  string
	// unconfirmed tells that the machine is a member already. The name in claim, and the tags, site
	// and customer in invite are then those of its record.
	unconfirmed bool
}

func (w waiting) phrase() string { return invite.Phrase(w.claim.NodeKey, w.invite.ID, w.invite.Mesh) }

// record has those fields of the machine's record by which a mandate judges it.
func (w waiting) record(name string) trust.Device {
	inv := w.invite
	return trust.Device{Name: name, Roles: []string{inv.Role}, Tags: inv.Tags, Site: inv.Site, Customer: inv.Customer, Ownership: inv.Ownership}
}

// checkMandate refuses a technician who may not approve the claim under a name.
func (w waiting) checkMandate(who trust.Technician, name string) error {
	if who.Admin {
		return nil
	}
	return who.MayApprove(w.record(name))
}

// waiting lists the claims that wait, and the unconfirmed machines. What does not verify here is
// left out, whatever the controller says.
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
		if !visible.Customer(inv.Customer) || isWithdrawn(ledger, inv.ID) {
			continue
		}
		if !inv.Approval {
			continue // no person decides it: that machine was let in or told why not
		}
		out = append(out, waiting{invite: inv, claim: claim, from: c.GetFrom(), time: time.UnixMilli(c.GetTime()), shown: shownAs(c.GetClaim(), inv)})
	}
	members, err := m.unconfirmed(ctx)
	return append(out, members...), err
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
	who, err := m.Caller.Who(ctx)
	if err != nil {
		return nil, err
	}
	list, err := m.waiting(ctx)
	if err != nil {
		return nil, err
	}
	out := &warrenv1.PendingResponse{}
	for _, w := range list {
		out.Pending = append(out.Pending, m.pendingOf(m.View.Now().Log, w, who))
	}
	return out, nil
}

// pendingOf shows a claim as it would be if a technician approved it on top of log.
func (m *Member) pendingOf(log *trust.Log, w waiting, who trust.Technician) *warrenv1.PendingClaim {
	out := &warrenv1.PendingClaim{
		Id: w.claim.Node.String(), Name: w.claim.Name, Role: w.invite.Role, Phrase: w.phrase(), From: w.from,
		Facts: maps.Clone(w.claim.Facts), Invite: hexKey(w.invite.ID[:]), Time: w.time.UnixMilli(),
		Tags: w.invite.Tags, Site: w.invite.Site, Customer: w.invite.Customer, Ownership: "managed",
		Inviter: w.invite.Inviter, Shown: w.shown, Support: invite.SupportWord(w.invite.Support), Services: w.invite.Services,
		Unconfirmed: w.unconfirmed, Approvable: true,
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
	name := m.nameFor(log, w, who)
	if err := w.checkMandate(who, name); err != nil {
		out.Approvable = false
		if len(who.Mandates) > 0 {
			out.Warnings = append(out.Warnings, "an admin has to approve it: "+err.Error())
			out.Said = append(out.Said, fault.Said{Code: fault.LeftToAdmins}.Wire())
		}
	}
	if name != w.claim.Name {
		out.Renamed = name
	} else if d, ok := log.DeviceByName(w.claim.Name); ok && d.ID != w.claim.Node && m.View.Visible(m.Self, who.Name).Device(d) {
		warn("the mesh has a machine of that name already", fault.NameTaken)
	}
	out.Plain = w.invite.Role == trust.RoleDevice && out.GetOwnership() == "managed" && w.claim.Technician == nil && len(out.GetWarnings()) == 0
	return out
}

// find finds the one waiting claim that word names: an id prefix, or the name of
// the machine or the person.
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
		return waiting{}, notWaiting(word)
	case 1:
		return found[0], nil
	}
	return waiting{}, fault.New(fault.Conflict, "%d machines are waiting under %q", len(found), word).Try("warren pending, then use the full ID")
}

func notWaiting(word string) error {
	return fault.New(fault.NotFound, "no machine is waiting under the name or ID %q", word).Try("warren pending")
}

// Reject implements InviteService.
func (s inviteService) Reject(ctx context.Context, req *warrenv1.RejectRequest) (*warrenv1.RejectResponse, error) {
	m := memberOf(ctx)
	who, key, err := m.Caller.Manager(ctx)
	if err != nil {
		return nil, err
	}
	w, err := m.find(ctx, req.GetId())
	if err != nil {
		return nil, err
	}
	if w.unconfirmed {
		_, err := nodeService{}.Revoke(ctx, &warrenv1.RevokeRequest{Target: w.claim.Node.String(), Reason: "rejected while unconfirmed"})
		return &warrenv1.RejectResponse{Id: w.claim.Node.String(), Name: w.claim.Name}, err
	}
	if _, err := who.MandateFor(w.record(w.claim.Name)); err != nil && !who.Admin {
		return nil, caller.Refusal(err)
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
