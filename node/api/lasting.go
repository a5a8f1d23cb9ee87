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

// checkLasting says in plain words why a request cannot be for an installer link.
func checkLasting(req *warrenv1.CreateInviteRequest) error {
	switch {
	case req.GetOwnerDevice() || req.GetRole() != invite.RoleDevice && req.GetRole() != invite.RoleGateway:
		return fault.New(fault.Invalid, "a lasting link is only for managed devices and gateways").Try("again without --lasting")
	case req.GetNoApproval():
		return fault.New(fault.Invalid, "each machine that uses a lasting link needs approval").Try("again without --no-approval, or without --lasting")
	}
	return nil
}

// sameLasting finds the lasting invite that a technician has made earlier on the terms of want, if
// it still works. Its secret follows from their key.
func (m *Member) sameLasting(ctx context.Context, want *warrenv1.Invite, key ed25519.PrivateKey) (id invite.ID, found bool, err error) {
	ledger, err := m.Proposer.Ledger(ctx, proposer.PendingClaims)
	if err != nil {
		return id, false, err
	}
	log := m.View.Now().Log
	for _, stmt := range ledger.GetInvites() {
		inv, err := invite.Read(stmt, log.Mesh())
		if err == nil && inv.Lasting && !log.InviteRevoked(inv.ID[:]) && !isWithdrawn(ledger, inv.ID) && inv.Role == want.GetRole() &&
			inv.Site == want.GetSite() && inv.Customer == want.GetCustomer() &&
			slices.Equal(slices.Sorted(slices.Values(inv.Tags)), slices.Sorted(slices.Values(want.GetTags()))) &&
			inv.Signer.Equal(key.Public()) && inv.Key.Equal(invite.Key(invite.LastingSecret(key, inv.ID)).Public()) {
			return inv.ID, true, nil
		}
	}
	return id, false, nil
}
