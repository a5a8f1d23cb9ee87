package api

import (
	"slices"
	"strings"

	"warren/consensus/command"
	"warren/node/fault"
	"warren/node/problem"
)

// outdatedVersionProblems names the machines that are older than the previous release, and those
// that went back to a version which cannot read the mesh's state. The problems are shown on
// technicians' machines and controllers.
func (m *Member) outdatedVersionProblems() (out []problem.Problem) {
	log := m.visibleLog()
	if t, ok := log.TechnicianOfNode(m.Self); (!ok || t.Revoked) && !log.IsController(m.Self) {
		return nil
	}

	outdated := m.View.ShownOlderThan(command.Previous, m.Self)
	if len(outdated) > 0 {
		out = append(out, problem.Problem{
			Code: problem.OlderMembers, Severity: problem.Warning, Args: []string{strings.Join(outdated, ", "), command.PreviousRelease},
			Summary: "this version of warren works beside " + command.PreviousRelease + " or later, but " + fault.RunOlder(outdated) + ", which may be unable to read the policy, and then allows nothing",
			Hint:    "update " + outdated[0] + " to " + command.PreviousRelease + " first, with warren update " + outdated[0] + " -- FILE; if it denies that, install that release's package on the machine itself",
		})
	}

	lockedOut := slices.DeleteFunc(m.View.ShownOlderThan(m.View.Now().Needs(), m.Self), func(name string) bool { return slices.Contains(outdated, name) })
	if len(lockedOut) > 0 {
		out = append(out, problem.Problem{
			Code: problem.LockedOut, Severity: problem.Critical, Args: []string{strings.Join(lockedOut, ", ")},
			Summary: "an older version of warren cannot read this mesh's policy or records, and allows nothing: " + fault.RunOlder(lockedOut),
			Hint:    "install the current version on " + lockedOut[0] + " without warren's help",
		})
	}
	return out
}

// checkStorageSupported refuses settings that a controller could not read. settings is the text as a
// controller formats it.
func (m *Member) checkStorageSupported(settings string) error {
	if !strings.Contains(settings, "\nrecordings: ") {
		return nil
	}
	return m.View.GateControllers(command.LongRecordingsSince, "recordings can have a retention")
}
