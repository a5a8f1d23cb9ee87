package api

import (
	"context"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/problem"
	"warren/node/proposer"
)

// unconfirmed lists the machines that long links have admitted, and that the caller may see. All
// but the addresses that they came from is taken from the trust log.
func (m *Member) unconfirmed(ctx context.Context) (out []waiting, _ error) {
	log, visible := m.View.Now().Log, m.Caller.Visible(ctx)
	if !log.HasProviderRecords() {
		return nil, nil
	}
	position := map[identity.NodeID]int{}
	for d := range log.Devices() {
		if !d.Unconfirmed || d.Gone() || !visible.Customer(d.Customer) {
			continue
		}
		inv, claim, err := log.Admission(d)
		if err != nil {
			return nil, err
		}
		claim.Name = d.Name
		inv.Tags = d.Tags
		inv.Site = d.Site
		inv.Customer = d.Customer
		position[d.ID] = len(out)
		out = append(out, waiting{invite: inv, claim: claim, time: claim.Time, shown: shownAs(claim.KeysStatement, inv) + d.Name, unconfirmed: true})
	}
	if len(out) == 0 {
		return nil, nil
	}
	ledger, err := m.Proposer.Ledger(ctx, proposer.AllClaims)
	for _, stored := range ledger.GetClaims() {
		var claim warrenv1.Claim
		_ = identity.Decode(stored.GetClaim(), identity.TypeClaim, &claim) // a malformed one names no member
		if i, ok := position[identity.NodeIDOf(claim.GetNode())]; ok {
			out[i].from = stored.GetFrom()
		}
	}
	return out, err
}

// ownRestriction tells an unconfirmed machine what it cannot do yet.
func ownRestriction(self trust.Device) []problem.Problem {
	if !self.Unconfirmed {
		return nil
	}
	return []problem.Problem{{
		Code: problem.Unconfirmed, Severity: problem.Warning, Target: problem.Here, Since: self.NotBefore,
		Summary: "this machine is unconfirmed: it is monitored, but opens no connections and gets no jobs or backups",
		Hint:    "on the machine of an admin or a manager: warren approve " + self.Name,
	}}
}
