package api

import (
	"bytes"

	"warren/consensus/policy"
)

// withoutEndedGrants removes the expired grants from text, which is to replace the policy current,
// and returns a note about each. It keeps an expired grant that is new in text, since its date may
// be a mistake. It keeps all of them if the policy's tests would otherwise fail.
func (m *Member) withoutEndedGrants(current shownPolicy, text []byte) (_ []byte, notes []string) {
	if m.Retention == nil || bytes.Equal(text, current.text) {
		return text, nil
	}
	now := m.Retention.Earliest() // a time that has certainly come, even if the clock has jumped

	// RemoveEnded removes the expired grants that both of its texts have. First try removing all:
	// if that yields the current policy, an old file is being applied again, and must not restore
	// them.
	shorter, removed, err := policy.RemoveEnded(text, text, now)
	if err != nil || len(removed) == 0 {
		return text, nil
	}
	if bytes.Equal(shorter, current.text) {
		return shorter, []string{"the file differs from the policy in force only by grants that have ended, which are left out"}
	}

	// Otherwise remove only the expired grants that the current policy has too.
	shorter, removed, _ = policy.RemoveEnded(text, current.text, now) // it has been parsed above
	p, err := policy.Parse(shorter)
	if err == nil {
		_, err = p.Check(current.members, current.rules)
	}
	if err != nil {
		return text, nil
	}
	for _, grant := range removed { // the console recognises these notes by their wording
		notes = append(notes, "this change also removes a grant that has ended: "+grant)
	}
	return shorter, notes
}
