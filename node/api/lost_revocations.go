package api

import (
	"encoding/hex"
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

	var out []problem.Problem
	var revoked, keepers []string
	for _, r := range slices.Concat(fullLog.Kept(), elsewhere) {
		if !fullLog.StillAdmits(r) { // the restored mesh does not admit the target anyway
			continue
		}
		keeperID := m.Self
		copy(keeperID[:], r.GetReporter()) // this machine's own have no reporter
		keeper, _ := visible.Device(keeperID)

		if p, ok := keptProblem(r, keeper.Name); ok {
			if !slices.ContainsFunc(out, func(shown problem.Problem) bool { return shown.Code == p.Code }) {
				out = append(out, p)
			}
		} else if name := nameOfTarget(visible, r); name != "" { // it may belong to another customer
			revoked = append(revoked, name)
			keepers = append(keepers, keeper.Name)
		}
	}
	if len(revoked) == 0 {
		return out
	}

	revokedNames := summariseNames(revoked)
	keeperNames := summariseNames(keepers)
	return append(out, problem.Problem{
		Code: problem.RevocationsKept, Severity: problem.Warning, Args: []string{revokedNames, keeperNames, revoked[0]},
		Summary: fmt.Sprintf("according to %s, a restore has lost the revocation of %s; it holds only on the machines that remember it", keeperNames, revokedNames),
		Hint:    "warren revoke " + revoked[0] + " --reason TEXT, to sign it again, and the same for each of the others",
	})
}

// keptProblem describes a kept revocation of an invite, a recovery key or a policy. An invite counts
// only once a controller has reported it, since only that knows whether the invite is open.
func keptProblem(r *warrenv1.KeptRevocation, keeper string) (_ problem.Problem, ok bool) {
	switch r.GetKind() {
	case warrenv1.RevocationKind_REVOCATION_KIND_INVITE:
		id := hex.EncodeToString(r.GetTarget())
		return problem.Problem{
			Code: problem.InviteKept, Severity: problem.Warning, Args: []string{id, keeper},
			Summary: fmt.Sprintf("according to %s, a restore has lost the revocation of invite %s, which the controller refuses for now", keeper, id),
			Hint:    "warren invites revoke " + id + ", to sign it again",
		}, r.GetReporter() != nil
	case warrenv1.RevocationKind_REVOCATION_KIND_RECOVERY_KEY:
		return problem.Problem{
			Code: problem.RecoveryKeyKept, Severity: problem.Warning, Args: []string{keeper},
			Summary: fmt.Sprintf("according to %s, a restore has lost the replacement of the recovery key; machines that remember it refuse the old key, and the new one cannot sign yet", keeper),
			Hint:    "upgrade all machines; if this lasts, warren technicians replace-recovery-key on " + keeper + " or the controller",
		}, true
	case warrenv1.RevocationKind_REVOCATION_KIND_POLICY:
		return problem.Problem{
			Code: problem.PolicyKept, Severity: problem.Warning, Args: []string{keeper},
			Summary: fmt.Sprintf("%s has a newer policy that a restore has lost, and keeps it until an admin signs another", keeper),
			Hint:    "warren policy show on " + keeper + ", then warren policy apply",
		}, true
	default:
		return problem.Problem{}, false
	}
}

// nameOfTarget returns the name of the revoked technician or machine, or "" if log hides it.
func nameOfTarget(log trust.Shown, r *warrenv1.KeptRevocation) string {
	if r.GetKind() == warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN {
		t, _ := log.Technician(r.GetTarget())
		return t.Name
	}
	if len(r.GetTarget()) != len(identity.NodeID{}) {
		return ""
	}
	d, _ := log.Device(identity.NodeID(r.GetTarget()))
	return d.Name
}

// summariseNames returns the first few distinct names, sorted, for use in a message.
func summariseNames(names []string) string {
	return fault.FirstNames(slices.Compact(slices.Sorted(slices.Values(names))))
}
