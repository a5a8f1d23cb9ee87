package trust

import (
	"bytes"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// A membership ends in one of three ways. An admin revokes the machine; a manager, who looks after
// one customer's devices, removes it by a signed change of its record; or its record runs out.

// Ended reports whether a manager has removed the machine, or its record is final (not renewable)
// and has run out at now.
func (d Device) Ended(now time.Time) bool { return d.Removed || (d.Final && !now.Before(d.NotAfter)) }

// Gone reports whether an admin has revoked the machine, or a manager has removed it.
func (d Device) Gone() bool { return d.Revoked || d.Removed }

// Ended reports whether the technician was admitted for a limited time, which has run out at now.
func (t Technician) Ended(now time.Time) bool { return !t.NotAfter.IsZero() && !now.Before(t.NotAfter) }

// Active reports whether the technician has access at now. The zero Technician has none.
func (t Technician) Active(now time.Time) bool { return t.Name != "" && !t.Revoked && !t.Ended(now) }

// UpToRemoval returns the entries and changes that a machine needs in order to verify that a
// manager has removed it. knownEntries and knownChanges are how many of each the machine already
// has. The results are nil if the machine already has its removal.
func (l *Log) UpToRemoval(id identity.NodeID, knownEntries, knownChanges uint64) (entries, changes []*warrenv1.Statement) {
	removes := func(m *warrenv1.MemberChange) bool { return m.GetRemoval() != nil && bytes.Equal(m.GetNode(), id[:]) }
	changes = l.Changes(knownChanges)
	for i, s := range changes {
		var c warrenv1.Change
		if proto.Unmarshal(s.GetPayload(), &c) != nil || !slices.ContainsFunc(c.GetMembers(), removes) {
			continue
		}

		// A change is verified against the log up to the entry that it names as its head.
		if needed := c.GetHeadSequence() + 1; needed > knownEntries {
			entries = l.Entries(knownEntries)[:needed-knownEntries]
		}
		return entries, changes[:i+1]
	}
	return nil, nil
}
