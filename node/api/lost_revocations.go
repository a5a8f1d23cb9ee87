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

// lostRevocationProblems asks an admin to sign lost revocations again. A controller that is
// restored from a backup can lose later revocations. Machines that had seen one keep enforcing it
// and report it, but all other machines would admit its target again.
func (m *Member) lostRevocationProblems() []problem.Problem {
	fullLog := m.View.Now().Log
	visible := m.visibleLog()
	const sinceStart = 0
	elsewhere, _ := m.View.KeptElsewhere(sinceStart)

	var revoked, keepers []string
	for _, r := range slices.Concat(fullLog.Kept(), elsewhere) {
		if !fullLog.StillAdmits(r) { // the restored mesh does not admit the target anyway
			continue
		}
		name := nameOfTarget(visible, r)
		if name == "" { // it belongs to another customer
			continue
		}
		keeperID := m.Self
		copy(keeperID[:], r.GetReporter()) // this machine's own have no reporter
		keeper, _ := visible.Device(keeperID)

		revoked = append(revoked, name)
		keepers = append(keepers, keeper.Name)
	}
	if len(revoked) == 0 {
		return nil
	}

	revokedNames := summariseNames(revoked)
	keeperNames := summariseNames(keepers)
	return []problem.Problem{{
		Code: problem.RevocationsKept, Severity: problem.Warning, Args: []string{revokedNames, keeperNames, revoked[0]},
		Summary: fmt.Sprintf("according to %s, a restore has lost the revocation of %s; it holds only on the machines that remember it", keeperNames, revokedNames),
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
