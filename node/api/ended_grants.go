package api

import (
	"bytes"

	"warren/consensus/policy"
)

// withoutEndedGrants removes the expired grants from text, a changed policy, and returns a note
// about each. It keeps an expired grant that is new in text, since its date may be a mistake. It
// keeps all of them if the policy's tests would otherwise fail.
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
	for _, grant := range removed { // the console recognises these notes by their wording
		notes = append(notes, "this change also removes a grant that has ended: "+grant)
	}
	return shorter, notes
}
