package trust

import (
	"bytes"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Ended tells that the record is final, and that its time is up at now.
func (d Device) Ended(now time.Time) bool { return d.Removed || d.Final && !now.Before(d.NotAfter) }

// Gone tells that an admin has revoked the machine, or a manager has removed it.
func (d Device) Gone() bool { return d.Revoked || d.Removed }

// Ended tells that the person was let in for a time, and that it is up at now.
func (t Technician) Ended(now time.Time) bool { return !t.NotAfter.IsZero() && !now.Before(t.NotAfter) }

// UpToRemoval gives what a machine that holds so many entries and changes needs in order to verify
// that a manager has removed it. It gives nothing to a machine that holds its removal.
func (l *Log) UpToRemoval(id identity.NodeID, heldEntries, heldChanges uint64) (entries, changes []*warrenv1.Statement) {
	removes := func(m *warrenv1.MemberChange) bool { return m.GetRemoval() != nil && bytes.Equal(m.GetNode(), id[:]) }
	changes = l.Changes(heldChanges)
	for i, s := range changes {
		var c warrenv1.Change
		if proto.Unmarshal(s.GetPayload(), &c) != nil || !slices.ContainsFunc(c.GetMembers(), removes) {
			continue
		}
		if needed := c.GetHeadSequence() + 1; needed > heldEntries {
			entries = l.Entries(heldEntries)[:needed-heldEntries]
		}
		return entries, changes[:i+1]
	}
	return nil, nil
}
