package api

import (
	"bytes"
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/policy"
	"warren/mesh/identity"
)

// visibleLedger filters a ledger, a controller's list of invites and claims (requests to join). It
// keeps only the invites of visible customers, and the claims that used those invites.
func visibleLedger(ledger *warrenv1.LedgerResponse, mesh identity.MeshID, visible policy.Visibility) *warrenv1.LedgerResponse {
	if visible.All {
		return ledger
	}

	out := &warrenv1.LedgerResponse{Revision: ledger.GetRevision()}
	shown := map[string]bool{}
	for _, stmt := range ledger.GetInvites() {
		if inv, err := invite.Read(stmt, mesh); err == nil && visible.Customer(inv.Customer) {
			out.Invites = append(out.Invites, stmt)
			shown[string(inv.ID[:])] = true
		}
	}

	out.Withdrawn = slices.DeleteFunc(slices.Clone(ledger.GetWithdrawn()), func(id []byte) bool { return !shown[string(id)] })
	for _, c := range ledger.GetClaims() {
		var claim warrenv1.Claim
		if _, err := identity.Open(c.GetClaim(), identity.TypeClaim, &claim); err == nil && shown[string(claim.GetInvite())] {
			out.Claims = append(out.Claims, c)
		}
	}
	return out
}

// isWithdrawn reports whether an inviter who is not an admin has revoked their own invite.
func isWithdrawn(ledger *warrenv1.LedgerResponse, id invite.ID) bool {
	return slices.ContainsFunc(ledger.GetWithdrawn(), func(other []byte) bool { return bytes.Equal(other, id[:]) })
}
