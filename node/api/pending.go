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

// pendingClaim is a claim (a machine's request to join, made with an invite) that waits for
// approval, and that this machine has verified. Controllers list claims and invites in their
// ledger. An admin may approve any claim. A manager may approve only the claims within their
// mandate, which names a customer and the tags and sites that they may assign.
type pendingClaim struct {
	invite invite.Invite
	claim  invite.Claim
	from   string // the address that the claim came from
	time   time.Time
	digest string // see approvalDigest
	// unconfirmed is set if the machine is already a restricted member that awaits confirmation.
	// The name in claim, and the tags, site and customer in invite, then come from its record.
	unconfirmed bool
	// replaces is the revoked technician whose name the approval hands over, if any.
	replaces string
}

// verificationPhrase returns the six words that the joining machine shows too, for comparison.
func (p pendingClaim) verificationPhrase() string {
	return invite.Phrase(p.claim.NodeKey, p.invite.ID, p.invite.Mesh)
}

// draftRecord returns the fields of the machine's record that a manager's mandate is checked
// against.
func (p pendingClaim) draftRecord(name string) trust.Device {
	inv := p.invite
	return trust.Device{Name: name, Roles: []string{inv.Role}, Tags: inv.Tags, Site: inv.Site, Customer: inv.Customer, Ownership: inv.Ownership}
}

// checkMandate refuses a technician who may not approve the claim under a name.
func (p pendingClaim) checkMandate(technician trust.Technician, name string) error {
	if technician.Admin {
		return nil
	}
	return technician.MayApprove(p.draftRecord(name))
}

// listPending lists the pending claims and the unconfirmed machines. It leaves out any claim that
// this machine cannot verify, whatever the controller says.
func (m *Member) listPending(ctx context.Context) ([]pendingClaim, error) {
	ledger, err := m.Proposer.Ledger(ctx, proposer.PendingClaims)
	if err != nil {
		return nil, err
	}

	log := m.View.Now().Log
	visible := m.Caller.Visible(ctx)
	invites := map[invite.ID]invite.Invite{}
	for _, stmt := range ledger.GetInvites() {
		if inv, err := invite.Open(stmt, log.Mesh(), log); err == nil {
			invites[inv.ID] = inv
		}
	}

	var out []pendingClaim
	for _, c := range ledger.GetClaims() {
		if c.GetState() != warrenv1.ClaimState_CLAIM_STATE_PENDING {
			continue
		}
		claim, inv, ok := verifyClaim(c.GetClaim(), invites)
		if !ok {
			m.Log.Warn("a controller sent a claim that does not verify", "from", c.GetFrom())
			continue
		}
		if !visible.Customer(inv.Customer) || isWithdrawn(ledger, inv.ID) {
			continue
		}
		if !inv.Approval {
			continue // such a claim is admitted or refused automatically
		}
		out = append(out, pendingClaim{invite: inv, claim: claim, from: c.GetFrom(), time: time.UnixMilli(c.GetTime()), digest: approvalDigest(c.GetClaim(), inv)})
	}

	members, err := m.listUnconfirmed(ctx)
	return append(out, members...), err
}

// approvalDigest hashes what an approver is shown: the claim and the terms of the invite. An
// approval must quote the digest, so that it fails if either has changed.
func approvalDigest(claim *warrenv1.Statement, inv invite.Invite) string {
	hash := identity.HashOf(claim)
	sum := sha256.Sum256(fmt.Append(hash[:], inv.ID, inv.Role, inv.Admin, inv.Ownership, inv.Tags, inv.Site, inv.Customer, inv.Inviter))
	return hexKey(sum[:])
}

// verifyClaim verifies a claim against the invite that it names, which must be in invites.
func verifyClaim(stmt *warrenv1.Statement, invites map[invite.ID]invite.Invite) (invite.Claim, invite.Invite, bool) {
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
	technician, err := m.Caller.Who(ctx)
	if err != nil {
		return nil, err
	}
	list, err := m.listPending(ctx)
	if err != nil {
		return nil, err
	}

	out := &warrenv1.PendingResponse{}
	for _, p := range list {
		out.Pending = append(out.Pending, m.describePending(m.View.Now().Log, p, technician))
	}
	return out, nil
}

// describePending describes a claim as it would turn out if the given technician added it to log.
func (m *Member) describePending(log *trust.Log, p pendingClaim, technician trust.Technician) *warrenv1.PendingClaim {
	out := &warrenv1.PendingClaim{
		Id: p.claim.Node.String(), Name: p.claim.Name, Role: p.invite.Role, Phrase: p.verificationPhrase(), From: p.from,
		Facts: maps.Clone(p.claim.Facts), Invite: hexKey(p.invite.ID[:]), Time: p.time.UnixMilli(),
		Tags: p.invite.Tags, Site: p.invite.Site, Customer: p.invite.Customer, Ownership: "managed",
		Inviter: p.invite.Inviter, Shown: p.digest, Support: invite.SupportWord(p.invite.Support), Services: p.invite.ServiceNames(),
		Unconfirmed: p.unconfirmed, Approvable: true, ServiceAccount: p.invite.ServiceAccount,
	}
	if p.invite.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD {
		out.Ownership = "byod"
	}
	delete(out.Facts, invite.FactFormat) // of no interest to users
	if p.claim.Technician != nil {       // a technician joins together with the machine
		out.Person = m.View.Now().Log.FreeTechnicianName(p.claim.Person())
	}

	// Each warning comes as an English sentence, and as a code that the console translates (Said).
	warn := func(sentence string, code fault.Code, args ...string) {
		out.Warnings = append(out.Warnings, sentence)
		out.Said = append(out.Said, fault.Said{Code: code, Args: args}.Wire())
	}
	if p.invite.Admin {
		warn("this makes an admin: all rights on every machine", fault.MakesAdmin)
	}

	if old, _ := m.visibleLog().TechnicianByName(p.claim.Person()); old.Revoked && p.claim.Technician != nil {
		sentence := fmt.Sprintf("a technician named %s was revoked; this one joins as %s, and gets none of that access", old.Name, out.GetPerson())
		warn(sentence, fault.RevokedNamesake, old.Name, out.GetPerson())
		if old.CheckSuccessor(p.invite.ServiceAccount) == nil {
			out.Namesake = old.Name
		}
	}

	name := m.nameFor(log, p, technician)
	if err := p.checkMandate(technician, name); err != nil {
		out.Approvable = false
		if len(technician.Mandates) > 0 {
			warn("an admin has to approve it: "+err.Error(), fault.LeftToAdmins)
		}
	}
	if name != p.claim.Name {
		out.Renamed = name
	} else if d, ok := log.DeviceByName(p.claim.Name); ok && d.ID != p.claim.Node && m.View.Visible(m.Self, technician.Name).Device(d) {
		warn("the mesh has a machine of that name already", fault.NameTaken)
	}

	if technician.Admin {
		for _, access := range m.keysHandedByName(log, p, name, out.GetPerson()) {
			warn("a grant names "+name+", so "+access.Warning(), fault.NamedByGrant, name, strings.Join(access.Who, ", "))
		}
	}

	// A plain claim may be approved in bulk.
	isManagedDevice := p.invite.Role == trust.RoleDevice && out.GetOwnership() == "managed"
	out.Plain = isManagedDevice && p.claim.Technician == nil && len(out.GetWarnings()) == 0
	return out
}

// findPending returns the one pending claim that query names, by an ID prefix or by the name of the
// machine or the person.
func (m *Member) findPending(ctx context.Context, query string) (pendingClaim, error) {
	list, err := m.listPending(ctx)
	if err != nil {
		return pendingClaim{}, err
	}

	var found []pendingClaim
	for _, p := range list {
		namesPerson := p.claim.Technician != nil && m.View.Now().Log.FreeTechnicianName(p.claim.Person()) == query
		if p.claim.Name == query || namesPerson || p.claim.Node.HasPrefix(strings.ToLower(query)) {
			found = append(found, p)
		}
	}

	switch len(found) {
	case 0:
		return pendingClaim{}, notPendingError(query)
	case 1:
		return found[0], nil
	}
	return pendingClaim{}, fault.New(fault.Conflict, "%d machines are waiting under %q", len(found), query).Try("warren pending, then use the full ID")
}

func notPendingError(query string) error {
	return fault.New(fault.NotFound, "no machine is waiting under the name or ID %q", query).Try("warren pending").Says(fault.NotWaiting)
}

// Reject refuses a claim. An unconfirmed machine is already a member, and so is revoked instead. It
// implements InviteService.
func (s inviteService) Reject(ctx context.Context, req *warrenv1.RejectRequest) (*warrenv1.RejectResponse, error) {
	m := memberOf(ctx)
	technician, key, err := m.Caller.Manager(ctx)
	if err != nil {
		return nil, err
	}
	p, err := m.findPending(ctx, req.GetId())
	if err != nil {
		return nil, err
	}

	if p.unconfirmed {
		_, err := nodeService{}.Revoke(ctx, &warrenv1.RevokeRequest{Target: p.claim.Node.String(), Reason: "rejected while unconfirmed"})
		return &warrenv1.RejectResponse{Id: p.claim.Node.String(), Name: p.claim.Name}, err
	}
	if _, err := technician.MandateFor(p.draftRecord(p.claim.Name)); err != nil && !technician.Admin {
		return nil, caller.Refusal(err)
	}

	stmt, err := state.SignRejection(p.invite.Mesh, p.invite.ID, p.claim.Node, time.Now(), key)
	if err != nil {
		return nil, err
	}
	if _, err := m.Records.Propose(ctx, &warrenv1.ClaimRejected{Rejection: stmt}); err != nil {
		return nil, err
	}
	return &warrenv1.RejectResponse{Id: p.claim.Node.String(), Name: p.claim.Name}, nil
}
