package api

import (
	"fmt"
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/problem"
)

// lostRevocationProblems reports revocations that a controller's restore has lost, but that this
// machine or others still keep, so that an admin signs them again.
func (m *Member) lostRevocationProblems() []problem.Problem {
	whole := m.View.Now().Log
	shown := m.visibleLog()
	elsewhere, _ := m.View.KeptElsewhere(0)

	var revoked, keepers []string
	for _, r := range slices.Concat(whole.Kept(), elsewhere) {
		if !whole.StillAdmits(r) {
			continue
		}
		name := nameOfTarget(shown, r)
		if name == "" { // it belongs to another customer
			continue
		}
		keeperID := m.Self
		copy(keeperID[:], r.GetReporter())
		keeper, _ := shown.Device(keeperID)

		revoked = append(revoked, name)
		keepers = append(keepers, keeper.Name)
	}
	if len(revoked) == 0 {
		return nil
	}

	who := summariseNames(revoked)
	where := summariseNames(keepers)
	return []problem.Problem{{
		Code: problem.RevocationsKept, Severity: problem.Warning, Args: []string{who, where, revoked[0]},
		Summary: fmt.Sprintf("according to %s, a restore has lost the revocation of %s; it holds only on the machines that remember it", where, who),
		Hint:    "warren revoke " + revoked[0] + " --reason TEXT, to sign it again",
	}}
}

// nameOfTarget returns the name of the revoked technician or machine, or "" if log hides it.
func nameOfTarget(log trust.Shown, r *warrenv1.KeptRevocation) string {
	if r.GetKind() == warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN {
		t, _ := log.Technician(r.GetTarget())
		return t.Name
	}
	d, _ := log.Device(identity.NodeID(r.GetTarget()))
	return d.Name
}

// summariseNames returns the first few distinct names, sorted, for use in a message.
func summariseNames(names []string) string {
	return fault.FirstNames(slices.Compact(slices.Sorted(slices.Values(names))))
}
