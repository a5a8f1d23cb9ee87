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

// keptRevocations names those whose revocation a restore has lost, so that an admin signs it again.
func (m *Member) keptRevocations() []problem.Problem {
	whole, shown := m.View.Now().Log, m.log()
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

	who := listOnce(revoked)
	where := listOnce(keepers)
	return []problem.Problem{{
		Code: problem.RevocationsKept, Severity: problem.Warning, Args: []string{who, where, revoked[0]},
		Summary: fmt.Sprintf("according to %s, a restore has lost the revocation of %s; it holds only on the machines that remember it", where, who),
		Hint:    "warren revoke " + revoked[0] + " --reason TEXT, to sign it again",
	}}
}

// nameOfTarget is empty for a target that the log hides.
func nameOfTarget(log trust.Shown, r *warrenv1.KeptRevocation) string {
	if r.GetKind() == warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN {
		t, _ := log.Technician(r.GetTarget())
		return t.Name
	}
	d, _ := log.Device(identity.NodeID(r.GetTarget()))
	return d.Name
}

func listOnce(names []string) string {
	return fault.FirstNames(slices.Compact(slices.Sorted(slices.Values(names))))
}
