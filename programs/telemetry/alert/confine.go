package alert

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/programs/telemetry/alert/rule"
)

// rulesWithheld comes before the default rules, which stand in for a file that may name any customer.
const rulesWithheld = `# The rule file in force is shown only to those who see every customer.
# These are the default rules, from which it may differ.

`

// isDefault tells that a rule and the name of its group say nothing that the default file does not.
// It needs the mutex.
func (e *Engine) isDefault(g *rule.Group, r *rule.Rule) bool {
	return e.rules.isDefault[r.Key] && slices.ContainsFunc(e.defaults.Groups, func(d *rule.Group) bool { return d.Name == g.Name })
}

// confinedProblems says that something is wrong with the rules, but quotes none of them to a
// reader who sees only some customers.
func confinedProblems(problems []string, reader fleet.Scope) []string {
	if !reader.Confined() {
		return problems
	}
	for i, p := range problems {
		if strings.HasPrefix(p, "rule ") || strings.HasPrefix(p, "the alert rules ") {
			problems[i] = "some alert rules do not work: " + causeWithheld
		}
	}
	return slices.Compact(problems)
}

// withoutHiddenReasons returns a function that takes from an alert the reason of a silence which
// the reader may not see, or which has ended and can no longer be judged.
func (m *mesh) withoutHiddenReasons(reader fleet.Scope) func(*fleetv1.Alert) *fleetv1.Alert {
	shown := map[string]bool{"": true}
	return func(a *fleetv1.Alert) *fleetv1.Alert {
		if !reader.Confined() {
			return a
		}
		reason := a.GetReason()
		if _, judged := shown[reason]; !judged || !shown[reason] && len(m.silences[a.GetId()]) > 0 {
			shown[reason] = slices.ContainsFunc(slices.Concat(m.silences[a.GetId()], m.windows), func(s silence) bool {
				return s.GetReason() == reason && !m.HiddenSilence(reader, s.Silence, s.document.GetAuthor(), s.document.GetTime())
			})
		}
		if !shown[reason] {
			a = proto.CloneOf(a)
			a.Reason = ""
		}
		return a
	}
}

// endedForAnother tells that a resolved alert began while one of its machines still belonged to a
// customer whom the reader may not be shown. One that goes on is the machine's present state.
func (m *mesh) endedForAnother(a *fleetv1.Alert, reader fleet.Scope) bool {
	if a.GetResolvedAt() == 0 || !reader.Confined() {
		return false
	}
	hidden := func(node string) bool { return reader.HidesPast(m.Machine(node), a.GetSince()) }
	return hidden(a.GetNode()) || slices.ContainsFunc(a.GetMachines(), func(one *fleetv1.AlertMachine) bool { return hidden(one.GetNode()) })
}
