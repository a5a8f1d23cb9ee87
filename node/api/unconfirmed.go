package api

import (
	"context"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/problem"
	"warren/node/proposer"
)

// listUnconfirmed lists the unconfirmed machines that the caller may see. Such a machine has joined
// through a long-lived link that needs no approval, and is restricted until somebody confirms it.
// The data comes from the trust log, except for the address that the machine joined from.
func (m *Member) listUnconfirmed(ctx context.Context) (out []pendingClaim, _ error) {
	log := m.View.Now().Log
	visible := m.Caller.Visible(ctx)
	if mayHaveUnconfirmed := log.HasProviderRecords(); !mayHaveUnconfirmed {
		return nil, nil
	}

	position := map[identity.NodeID]int{}
	for d := range log.Devices() {
		if !d.Unconfirmed || d.Gone() || !visible.Customer(d.Customer) { // Gone is revoked or removed
			continue
		}
		inv, claim, err := log.Admission(d) // the invite, and the machine's request to join
		if err != nil {
			return nil, err
		}

		// The record may have been edited since, so show its present values.
		claim.Name = d.Name
		inv.Tags = d.Tags
		inv.Site = d.Site
		inv.Customer = d.Customer
		position[d.ID] = len(out)
		out = append(out, pendingClaim{invite: inv, claim: claim, time: claim.Time, digest: approvalDigest(claim.KeysStatement, inv) + d.Name, unconfirmed: true})
	}
	if len(out) == 0 {
		return nil, nil
	}

	// Only the controllers' list of requests has the addresses.
	ledger, err := m.Proposer.Ledger(ctx, proposer.AllClaims)
	for _, stored := range ledger.GetClaims() {
		var claim warrenv1.Claim
		_ = identity.Decode(stored.GetClaim(), identity.TypeClaim, &claim) // a malformed claim matches no member
		if i, ok := position[identity.NodeIDOf(claim.GetNode())]; ok {
			out[i].from = stored.GetFrom()
		}
	}
	return out, err
}

// unconfirmedProblems describes this machine's restrictions if it is unconfirmed.
func unconfirmedProblems(self trust.Device) []problem.Problem {
	if !self.Unconfirmed {
		return nil
	}
	return []problem.Problem{{
		Code: problem.Unconfirmed, Severity: problem.Warning, Target: problem.Here, Since: self.NotBefore,
		Summary: "this machine is unconfirmed: it is monitored, but opens no connections and gets no jobs or backups",
		Hint:    "on the machine of an admin or a manager: warren approve " + self.Name,
	}}
}
