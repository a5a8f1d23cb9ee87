package alert

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/programs/telemetry/alert/rule"
)

// rulesWithheldNotice is for a confined reader, one who may see only some customers. The rule file
// in force may name any customer, so such a reader gets this notice and the default rules instead.
const rulesWithheldNotice = `# The rule file in force is shown only to those who see every customer.
# These are the default rules, from which it may differ.

`

// isDefaultInDefaultGroup reports whether r is a default rule and g has the name of a default
// group, so that neither reveals anything about a customer. The caller holds e.mu.
func (e *Engine) isDefaultInDefaultGroup(g *rule.Group, r *rule.Rule) bool {
	return e.rules.isDefault[r.Key] && slices.ContainsFunc(e.defaults.Groups, func(d *rule.Group) bool { return d.Name == g.Name })
}

// redactProblems replaces, for a confined reader, each problem that may quote a rule by a general
// message. It modifies problems in place.
func redactProblems(problems []string, reader fleet.Scope) []string {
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

// reasonRedactor returns a function that removes from an alert the reason of a silence that the
// reader may not see. It also removes the reason of a silence that has ended, because the reader's
// right to see that silence cannot be checked.
func (m *meshView) reasonRedactor(reader fleet.Scope) func(*fleetv1.Alert) *fleetv1.Alert {
	// isVisible caches the answer for each reason.
	isVisible := map[string]bool{"": true}
	return func(a *fleetv1.Alert) *fleetv1.Alert {
		if !reader.Confined() {
			return a
		}

		reason := a.GetReason()
		// A cached refusal is checked again if this alert has silences of its own, since one of
		// them may be visible and have the same reason.
		if _, isCached := isVisible[reason]; !isCached || !isVisible[reason] && len(m.silences[a.GetId()]) > 0 {
			isVisible[reason] = slices.ContainsFunc(slices.Concat(m.silences[a.GetId()], m.maintenanceWindows), func(s silence) bool {
				return s.GetReason() == reason && !m.IsSilenceHidden(reader, s.Silence, s.document.GetAuthor(), s.document.GetTime())
			})
		}

		if !isVisible[reason] {
			a = proto.CloneOf(a)
			a.Reason = ""
		}
		return a
	}
}

// isFromEarlierCustomer reports whether a is resolved, and began while one of its machines still
// belonged to a customer whom the reader may not see. An alert that has not ended is always shown,
// because it describes the machine's present state.
func (m *meshView) isFromEarlierCustomer(a *fleetv1.Alert, reader fleet.Scope) bool {
	if a.GetResolvedAt() == 0 || !reader.Confined() {
		return false
	}
	isHidden := func(node string) bool { return reader.HidesPast(m.Machine(node), a.GetSince()) }
	return isHidden(a.GetNode()) || slices.ContainsFunc(a.GetMachines(), func(machine *fleetv1.AlertMachine) bool { return isHidden(machine.GetNode()) })
}
