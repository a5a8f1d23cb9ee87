package api

import (
	"bytes"

	"warren/consensus/policy"
)

// withoutEndedGrants takes the grants that have ended out of a changed policy, and returns a note on each.
// It keeps one that is new, since its date may be a mistake, and all if the policy's tests need any.
func (m *Member) withoutEndedGrants(shown shownPolicy, text []byte) (_ []byte, notes []string) {
	if m.Retention == nil || bytes.Equal(text, shown.text) {
		return text, nil
	}
	now := m.Retention.Earliest()

	// A file that is applied again must not bring back what was removed from it.
	shorter, removed, err := policy.RemoveEnded(text, text, now)
	if err != nil || len(removed) == 0 {
		return text, nil
	}
	if bytes.Equal(shorter, shown.text) {
		return shorter, []string{"the file differs from the policy in force only by grants that have ended, which are left out"}
	}

	shorter, removed, _ = policy.RemoveEnded(text, shown.text, now) // it has been parsed above
	if p, err := policy.Parse(shorter); err != nil || p.Check(shown.members) != nil {
		return text, nil
	}
	for _, grant := range removed { // the console finds these notes by their words
		notes = append(notes, "this change also removes a grant that has ended: "+grant)
	}
	return shorter, notes
}
