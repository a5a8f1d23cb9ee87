package policy

import (
	"slices"
	"time"

	"warren/consensus/trust"
)

// CompareSources lists the rights on sources that each technician gains and loses between two
// policies, at one moment. A source is something that warren polls, such as a subnet or a broker.
// It has no sessions, so only two rights can differ: "read", which any verb of a grant except ping
// gives, and run. Admins have both without a grant.
func CompareSources(before, after *Policy, log trust.Records, sources []Source, now time.Time) (c Comparison) {
	for _, t := range log.Technicians() {
		if t.Admin || !InForce(t, now) {
			continue
		}

		gained := map[string][]string{}
		lost := map[string][]string{}
		for _, source := range sources {
			oldRights := sourceRights(before.OnSource(log, t, source, now))
			newRights := sourceRights(after.OnSource(log, t, source, now))
			name := source.GetName() + " (source)"
			// One list is a prefix of the other, so the longer one's tail is the difference.
			for _, right := range newRights[min(len(oldRights), len(newRights)):] {
				gained[right] = append(gained[right], name)
			}
			for _, right := range oldRights[min(len(oldRights), len(newRights)):] {
				lost[right] = append(lost[right], name)
			}
		}

		c.Allowed = append(c.Allowed, sourceChanges(t.Name, gained)...)
		c.Denied = append(c.Denied, sourceChanges(t.Name, lost)...)
	}
	return c
}

// sourceRights returns nil, [read] or [read run], so that a longer result means more rights.
func sourceRights(verbs []Verb) []string {
	switch {
	case slices.Contains(verbs, Run):
		return []string{"read", string(Run)}
	case slices.ContainsFunc(verbs, func(v Verb) bool { return v != Ping }):
		return []string{"read"}
	}
	return nil
}

func sourceChanges(technician string, sourcesByRight map[string][]string) (changes []Change) {
	for _, right := range sourceRights([]Verb{Run}) { // both rights, in order
		if on := sourcesByRight[right]; on != nil {
			slices.Sort(on)
			changes = append(changes, Change{Who: []string{technician}, On: on, Verbs: []string{right}})
		}
	}
	return changes
}
