package api

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/proposer"
	"warren/node/records"
)

// inviteService manages invites, and the approval of the machines that use them. An invite is a
// technician's signed permission to join the mesh. Its link carries a secret and the controllers'
// addresses, with which a machine sends a claim, its request to join. Controllers keep invites and
// claims in the ledger.
type inviteService struct{}

// Create signs and commits an invite, and returns its link. For a lasting invite, which never
// expires, it returns the existing link if the caller has made one on the same terms. It implements
// InviteService.
func (s inviteService) Create(ctx context.Context, req *warrenv1.CreateInviteRequest) (*warrenv1.CreateInviteResponse, error) {
	m := memberOf(ctx)
	inviter, key, err := m.Caller.Person(ctx)
	if err != nil {
		return nil, err
	}

	// Validate the request, and bring its site and customer into their stored form.
	if err := checkInvite(req, inviter); err != nil {
		return nil, err
	}
	if req.Site, req.Customer, err = m.Records.Place(ctx, req.GetSite(), req.GetCustomer()); err != nil {
		return nil, err
	}
	if err := checkMayInvite(m.View, inviter, req.GetCustomer()); err != nil {
		return nil, err
	}
	// Refuse a second spelling of an existing site. No record changes, so before equals after.
	if err := records.CheckSpelling(m.visibleLog(), m.visibleLog(), req.GetSite()); err != nil {
		return nil, err
	}
	if err := records.CheckNewGateway(m.visibleLog(), "the new one", invite.Invite{Role: req.GetRole(), Site: req.GetSite(), Customer: req.GetCustomer()}); err != nil {
		return nil, err
	}

	// Draft the invite, and the policy's grants for any services that its machines may reach.
	inv, err := m.draftInvite(req, inviter)
	if err != nil {
		return nil, err
	}
	public, endpoints := m.awaitControllerEndpoints(ctx)
	if len(endpoints) == 0 {
		return nil, fault.New(fault.Unavailable, "no controller has published an address yet").Try("again once one is up").Says(fault.ControllerNotReady)
	}
	services, err := addServices(m.View.Now(), inv, req.GetServices())
	if err != nil {
		return nil, err
	}

	out := &warrenv1.CreateInviteResponse{Expires: inv.GetNotAfter(), Grants: services.grants, ServiceAccount: inv.GetServiceAccount()}
	link := invite.Link{Mesh: m.visibleLog().Mesh(), Controllers: endpoints}
	out.OutsideMandate = outsideMandates(inviter, inv) // warns a manager who could not approve the machines

	if !inv.GetLasting() && req.GetExpires() > int64(invite.MaxLifetime/time.Second) {
		out.Unconfirmed = true // its machines are restricted until somebody confirms them
	}
	if inv.GetLasting() {
		// Again is set if an existing invite is reused.
		if link.ID, out.Again, err = m.findLastingInvite(ctx, inv, key); err != nil {
			return nil, err
		}
	}

	// Choose the link's ID and secret. A lasting link's secret is derived, so that it can be
	// rebuilt.
	if !out.GetAgain() {
		if _, err := rand.Read(link.ID[:]); err != nil {
			return nil, fmt.Errorf("draw invite id: %w", err)
		}
	}
	if inv.GetLasting() {
		link.Secret = invite.LastingSecret(key, link.ID)
	} else if link.Secret, err = invite.NewSecret(rand.Reader); err != nil {
		return nil, err
	}

	inv.Id = link.ID[:]
	inv.Key, _ = invite.Key(link.Secret).Public().(ed25519.PublicKey)
	stmt, err := invite.Sign(inv, key)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}

	// The grants come first, because without the invite they allow nothing.
	if err := s.grantServices(ctx, key, services, req.GetDryRun()); err != nil || req.GetDryRun() {
		return out, err
	}
	if !out.GetAgain() {
		if _, err := m.Records.Propose(ctx, &warrenv1.InviteMade{Invite: stmt}); err != nil {
			return nil, err
		}
	}

	out.Id = hex.EncodeToString(link.ID[:])
	out.Link = link.String(public)
	return out, nil
}

// draftInvite builds the invite that req asks for, without its ID, its key and its services.
func (m *Member) draftInvite(req *warrenv1.CreateInviteRequest, t trust.Technician) (*warrenv1.Invite, error) {
	level, err := supportOf(req)
	if err != nil {
		return nil, err
	}

	log := m.View.Now().Log
	now := time.Now()
	mesh := log.Mesh()
	head := log.Head()
	inv := &warrenv1.Invite{
		Mesh: mesh[:], Role: req.GetRole(), Tags: req.GetTags(), Site: req.GetSite(), Customer: req.GetCustomer(), Admin: req.GetAdmin(),
		Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED, Support: level, Approval: !req.GetNoApproval(),
		Lasting: req.GetLasting(), NotBefore: now.Unix(), Head: head[:], HeadSequence: log.Len() - 1, Inviter: t.Name,
		ServiceAccount: req.GetServiceAccount(),
	}
	if req.GetOwnerDevice() {
		inv.Ownership = warrenv1.Ownership_OWNERSHIP_BYOD
	}
	if inv.GetLasting() {
		return inv, nil
	}

	inv.Uses = req.GetUses()
	inv.NotAfter = now.Unix() + req.GetExpires()
	return inv, nil
}

// checkInvite returns a helpful error for a request that would be refused when it is signed or
// committed.
func checkInvite(req *warrenv1.CreateInviteRequest, t trust.Technician) error {
	switch req.GetRole() {
	case invite.RoleDevice, invite.RoleGateway, invite.RoleController, invite.RoleTechnician: // valid
	default:
		return fault.New(fault.Invalid, "there is no role %q", req.GetRole()).Try("--role device, gateway, controller or technician")
	}

	longest := invite.LongestLife(!req.GetNoApproval())
	isManagedDevice := req.GetRole() == invite.RoleDevice && !req.GetOwnerDevice()
	switch {
	case req.GetAdmin() && req.GetRole() != invite.RoleTechnician:
		return fault.New(fault.Invalid, "only a technician can be an admin").Try("--role technician --admin")
	case req.GetServiceAccount() && (req.GetAdmin() || req.GetRole() != invite.RoleTechnician):
		return fault.New(fault.Invalid, "a service account is a technician, and never an admin").Try("--role technician --service-account")
	case req.GetNoApproval() && !isManagedDevice:
		return fault.New(fault.Invalid, "only devices can join without approval").Try("again without --no-approval").Says(fault.OnlyForDevices)
	case req.GetOwnerDevice() && req.GetRole() != invite.RoleDevice:
		return fault.New(fault.Invalid, "a private machine can only be a device").Try("--owner-device without --role").Says(fault.OnlyForDevices)
	case req.GetLasting():
		if err := checkLasting(req); err != nil {
			return err
		}
	case req.GetUses() == 0 || req.GetUses() > invite.MaxUses:
		return fault.New(fault.Invalid, "--uses %d is not between 1 and %d", req.GetUses(), invite.MaxUses).Try("--uses 10").
			Says(fault.TooMany, strconv.Itoa(invite.MaxUses))
	case req.GetUses() > 1 && !isManagedDevice:
		return fault.New(fault.Invalid, "only invites for devices can be used more than once").Try("--uses 1").Says(fault.OnlyForDevices)
	case req.GetExpires() <= 0 || req.GetExpires() > int64(longest/time.Second):
		days := longest.Hours() / 24
		hint := fmt.Sprintf("--expires %.0fd", days)
		if isManagedDevice && !req.GetNoApproval() {
			hint += ", --lasting for a link without an end, or --no-approval for up to 90 days"
		}
		return fault.New(fault.Invalid, "an invite can be valid for at most %.0f days", days).Try("%s", hint).Says(fault.TooFarAhead, strconv.Itoa(int(days)))
	}

	for _, tag := range req.GetTags() {
		if !identity.ValidName(tag) {
			return fault.New(fault.Invalid, "tag %q is not valid: use 1 to %d of a-z, 0-9 and -", tag, identity.MaxName).Try("--tag kiosk").Says(fault.BadTag, tag)
		}
	}
	if !t.Admin && (!isManagedDevice || req.GetNoApproval()) {
		return fault.New(fault.Denied, "technician %q is not an admin, and can only invite devices that need approval", t.Name).Try("again on an admin's machine; warren technicians lists them").
			Says(fault.InviteNeedsAdmin)
	}
	return nil
}

// controllerEndpoints returns up to three addresses for an invite link, spread over as many
// controllers as possible. It uses public addresses if there are any, else LAN addresses, else
// loopback addresses. public is the first public address.
func (m *Member) controllerEndpoints() (public string, out []invite.Endpoint) {
	var allPublic, allLAN, allLoopback [][]invite.Endpoint
	facts := m.View.Facts()
	for _, id := range m.visibleLog().Controllers() {
		e, ok := facts.Endpoints(id)
		if !ok {
			continue
		}

		var onPublic, onLAN, onLoopback []invite.Endpoint
		for _, p := range e.Public {
			if public == "" {
				public = p
			}
			onPublic = append(onPublic, invite.Endpoint{Node: id, Address: p})
		}
		for _, a := range e.Addresses {
			at := invite.Endpoint{Node: id, Address: a.String()}
			switch {
			case a.Addr().IsLoopback():
				onLoopback = append(onLoopback, at)
			case !a.Addr().IsLinkLocalUnicast():
				onLAN = append(onLAN, at)
			}
		}
		allPublic = append(allPublic, onPublic)
		allLAN = append(allLAN, onLAN)
		allLoopback = append(allLoopback, onLoopback)
	}

	for _, byController := range [][][]invite.Endpoint{allPublic, allLAN, allLoopback} {
		if out = interleave(byController); len(out) > 0 {
			break
		}
	}
	return public, out[:min(len(out), invite.MaxEndpoints)]
}

// awaitControllerEndpoints is like controllerEndpoints, but waits briefly if there are none. A
// controller that has just started has not announced its addresses yet.
func (m *Member) awaitControllerEndpoints(ctx context.Context) (public string, out []invite.Endpoint) {
	ctx, cancel := context.WithTimeout(ctx, records.Settle)
	defer cancel()
	for {
		watch := m.View.Facts().Watch()
		if public, out = m.controllerEndpoints(); len(out) > 0 {
			return public, out
		}
		select {
		case <-watch:
		case <-ctx.Done():
			return "", nil
		}
	}
}

// interleave takes the first element of each list, then the second of each, and so on.
func interleave[T any](lists [][]T) (out []T) {
	for i := 0; ; i++ {
		before := len(out)
		for _, list := range lists {
			if i < len(list) {
				out = append(out, list[i])
			}
		}
		if len(out) == before {
			return out
		}
	}
}

// List implements InviteService.
func (s inviteService) List(ctx context.Context, _ *warrenv1.ListInvitesRequest) (*warrenv1.ListInvitesResponse, error) {
	m := memberOf(ctx)
	if _, err := m.Caller.Who(ctx); err != nil {
		return nil, err
	}
	ledger, err := m.Proposer.Ledger(ctx, proposer.AllClaims)
	if err != nil {
		return nil, err
	}

	used := map[string]uint32{}
	for _, c := range ledger.GetClaims() {
		var claim warrenv1.Claim
		if identity.Decode(c.GetClaim(), identity.TypeClaim, &claim) == nil { // not verified, as it is only counted
			used[string(claim.GetInvite())]++
		}
	}

	out := &warrenv1.ListInvitesResponse{}
	visible := m.Caller.Visible(ctx)
	for _, stmt := range ledger.GetInvites() {
		inv, err := invite.Read(stmt, m.visibleLog().Mesh())
		if err != nil {
			m.Log.Warn("a controller sent an invite that does not verify", "err", err)
			continue
		}
		if visible.Customer(inv.Customer) {
			out.Invites = append(out.Invites, m.inviteInfo(inv, used[string(inv.ID[:])], isWithdrawn(ledger, inv.ID)))
		}
	}
	return out, nil
}

func (m *Member) inviteInfo(inv invite.Invite, used uint32, withdrawn bool) *warrenv1.InviteInfo {
	out := &warrenv1.InviteInfo{
		Id: hex.EncodeToString(inv.ID[:]), Role: inv.Role, Inviter: inv.Inviter, Tags: inv.Tags, Site: inv.Site,
		Customer: inv.Customer, Ownership: "managed", Uses: uint32(inv.Uses), Used: used,
		Expires: directory.UnixOrZero(inv.NotAfter), State: "open", Approval: inv.Approval, Admin: inv.Admin,
		Lasting: inv.Lasting, Support: invite.SupportWord(inv.Support), Services: inv.ServiceNames(), ServiceAccount: inv.ServiceAccount,
	}
	if inv.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD {
		out.Ownership = "byod"
	}

	switch log := m.View.Now().Log; {
	case withdrawn, log.InviteRevoked(inv.ID[:]):
		out.State = "revoked"
	case inv.Spent(int(used)):
		out.State = "used"
	case inv.At(time.Now()) != nil: // outside its period of validity
		out.State = "expired"
	case log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, inv.Signer):
		out.State = "revoked"
	}
	return out
}

// Revoke revokes the invite whose ID begins with req's. Admins may revoke any invite, and other
// technicians only their own. It implements InviteService.
func (s inviteService) Revoke(ctx context.Context, req *warrenv1.RevokeInviteRequest) (*warrenv1.RevokeInviteResponse, error) {
	m := memberOf(ctx)
	t, key, err := m.Caller.Person(ctx)
	if err != nil {
		return nil, err
	}
	ledger, err := m.Proposer.Ledger(ctx, proposer.PendingClaims)
	if err != nil {
		return nil, err
	}

	var inviteID []byte
	var isOwnInvite bool
	visible := m.Caller.Visible(ctx)
	idPrefix := strings.ToLower(req.GetId())
	for _, stmt := range ledger.GetInvites() {
		inv, err := invite.Read(stmt, m.visibleLog().Mesh())
		if err != nil || !visible.Customer(inv.Customer) {
			continue
		}
		if idPrefix == "" || !strings.HasPrefix(hex.EncodeToString(inv.ID[:]), idPrefix) {
			continue
		}
		if inviteID != nil && !bytes.Equal(inviteID, inv.ID[:]) {
			return nil, fault.New(fault.Conflict, "%q matches several invites", idPrefix).Try("warren invites, then use the full ID")
		}
		inviteID = bytes.Clone(inv.ID[:])
		isOwnInvite = inv.Signer.Equal(t.Key)
	}

	if !t.Admin && !isOwnInvite {
		return nil, fault.New(fault.Denied, "technician %q is not an admin, and can only revoke their own invites", t.Name).Try("warren invites, or ask an admin").
			Says(fault.NotAdmin)
	}
	if inviteID == nil {
		return nil, fault.New(fault.NotFound, "there is no invite %q", req.GetId()).Try("warren invites").Says(fault.Gone)
	}

	out := &warrenv1.RevokeInviteResponse{Id: hex.EncodeToString(inviteID)}
	if m.isRevokedInMesh(warrenv1.RevocationKind_REVOCATION_KIND_INVITE, inviteID) {
		return out, nil
	}
	stmt, err := trust.SignRevocation(m.visibleLog().Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_INVITE, inviteID, "revoked", time.Now(), key)
	if err != nil {
		return nil, err
	}
	_, err = m.Records.Propose(ctx, &warrenv1.Revoked{Revocation: stmt})
	if err == nil && !t.Admin {
		err = m.View.KeepWithdrawal(inviteID)
	}
	return out, err
}
