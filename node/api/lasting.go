package api

import (
	"context"
	"crypto/ed25519"
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/node/fault"
	"warren/node/proposer"
)

// checkLasting validates a request for a lasting invite: a link for installers that works until it
// is revoked.
func checkLasting(req *warrenv1.CreateInviteRequest) error {
	isDeviceOrGateway := req.GetRole() == invite.RoleDevice || req.GetRole() == invite.RoleGateway
	switch {
	case req.GetOwnerDevice() || !isDeviceOrGateway:
		return fault.New(fault.Invalid, "a lasting link is only for managed devices and gateways").Try("again without --lasting").Says(fault.OnlyForDevices)
	case req.GetNoApproval():
		return fault.New(fault.Invalid, "each machine that uses a lasting link needs approval").Try("again without --no-approval, or without --lasting")
	}
	return nil
}

// findLastingInvite finds a valid lasting invite that key has signed on the same terms as want. Its
// link can be rebuilt, because the secret is derived from key.
func (m *Member) findLastingInvite(ctx context.Context, want *warrenv1.Invite, key ed25519.PrivateKey) (id invite.ID, found bool, err error) {
	ledger, err := m.Proposer.Ledger(ctx, proposer.PendingClaims)
	if err != nil {
		return id, false, err
	}

	log := m.View.Now().Log
	for _, stmt := range ledger.GetInvites() {
		inv, err := invite.Read(stmt, log.Mesh())
		if err != nil || !inv.Lasting {
			continue
		}
		if log.InviteRevoked(inv.ID[:]) || isWithdrawn(ledger, inv.ID) || !hasSameTerms(inv, want) {
			continue
		}
		// The link can be rebuilt only if the derived secret yields the invite's public key.
		if inv.Signer.Equal(key.Public()) && inv.Key.Equal(invite.Key(invite.LastingSecret(key, inv.ID)).Public()) {
			return inv.ID, true, nil
		}
	}
	return id, false, nil
}

// hasSameTerms reports whether two invites agree in role, site, customer and tags.
func hasSameTerms(inv invite.Invite, want *warrenv1.Invite) bool {
	if inv.Role != want.GetRole() || inv.Site != want.GetSite() || inv.Customer != want.GetCustomer() {
		return false
	}
	return slices.Equal(slices.Sorted(slices.Values(inv.Tags)), slices.Sorted(slices.Values(want.GetTags())))
}
