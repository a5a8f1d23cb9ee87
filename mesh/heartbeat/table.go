package heartbeat

import (
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/wake"
	"warren/mesh/gossip"
	"warren/mesh/identity"
)

// State is a machine's presence. The zero value means unknown.
type State struct {
	Online bool
	// Since is when the machine went online or offline. It is zero if its presence is unknown.
	Since time.Time
	// Sleep is the machine's announcement of sleep or a reboot, or nil. It comes from the machine's
	// gossip metadata, a small record that the machine signs, and has been verified.
	Sleep *gossip.Absentee
}

// Member converts the state to a gossip.Member.
func (s State) Member(id identity.NodeID) gossip.Member {
	m := gossip.Member{ID: id, Online: s.Online, Since: s.Since}
	if s.Sleep != nil {
		m.Power = s.Sleep.Power
	}
	return m
}

// Wire converts the state to its protobuf message.
func (s State) Wire(id identity.NodeID) *warrenv1.MemberPresence {
	out := &warrenv1.MemberPresence{Node: id[:], Online: s.Online}
	if !s.Since.IsZero() {
		out.Since = s.Since.UnixMilli()
	}
	if s.Sleep != nil {
		out.Metadata = s.Sleep.Metadata
	}
	return out
}

// Table holds which machines of a large mesh are online. A controller fills its table from the
// machines' connections. Other machines keep a copy: the controller reads updates with Since, and
// they apply these with Take or Replace. A Table is safe for concurrent use.
type Table struct {
	mesh    identity.MeshID
	changed wake.Signal

	mu      sync.Mutex
	rows    map[identity.NodeID]row
	version uint64 // counts the changes to the table
}

type row struct {
	State
	version uint64 // the table's version when this row last changed
}

// NewTable returns an empty Table.
func NewTable(mesh identity.MeshID) *Table {
	return &Table{mesh: mesh, rows: map[identity.NodeID]row{}}
}

// Get returns the state of one machine.
func (t *Table) Get(id identity.NodeID) State {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rows[id].State
}

func (t *Table) set(id identity.NodeID, s State) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rows[id].State == s {
		return
	}

	t.version++
	t.rows[id] = row{s, t.version}
	t.changed.Raise()
}

// Watch returns a channel that is closed at the next change. Call it before reading the table.
func (t *Table) Watch() <-chan struct{} { return t.changed.Watch() }

// Since returns the rows that changed after version, and the current version. If only is not nil,
// it returns the rows of those machines only.
func (t *Table) Since(version uint64, only []identity.NodeID) (updates []*warrenv1.MemberPresence, current uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, id := range only {
		if r := t.rows[id]; r.version > version {
			updates = append(updates, r.Wire(id))
		}
	}
	if only == nil && version < t.version {
		for id, r := range t.rows {
			if r.version > version {
				updates = append(updates, r.Wire(id))
			}
		}
	}
	return updates, t.version
}

// Take stores the presence updates that another machine has sent. Machines that they omit keep
// their state.
func (t *Table) Take(updates []*warrenv1.MemberPresence) {
	for _, p := range updates {
		if len(p.GetNode()) != len(identity.NodeID{}) {
			continue
		}

		id := identity.NodeID(p.GetNode())
		var s State // unknown, unless the update has a time
		if p.GetSince() > 0 {
			s = State{Online: p.GetOnline(), Since: time.UnixMilli(p.GetSince()), Sleep: t.verifiedAbsence(id, p.GetMetadata())}
		}
		t.set(id, s)
	}
}

// verifiedAbsence verifies and decodes metadata in which a machine announces sleep or a reboot.
// It returns nil for any other metadata.
func (t *Table) verifiedAbsence(id identity.NodeID, metadata []byte) *gossip.Absentee {
	meta, ok := gossip.Glance(metadata) // decodes without verifying
	if !ok || meta.ID != id || !meta.AnnouncedAbsence() {
		return nil
	}

	// The same counter means the same announcement, so skip the signature check.
	if stored := t.Get(id).Sleep; stored != nil && stored.Counter == meta.Counter {
		return stored
	}
	if !gossip.Verify(t.mesh, metadata) {
		return nil
	}
	return &meta
}

// Replace stores a complete snapshot from another machine. Machines that are online here but
// missing from it become unknown. If only is not nil, the snapshot covers just those machines.
func (t *Table) Replace(updates []*warrenv1.MemberPresence, only []identity.NodeID) {
	t.Take(updates)

	named := make(map[string]bool, len(updates))
	for _, p := range updates {
		named[string(p.GetNode())] = true
	}

	stored, _ := t.Since(0, only)
	for _, p := range stored {
		if p.GetOnline() && !named[string(p.GetNode())] {
			t.set(identity.NodeID(p.GetNode()), State{})
		}
	}
}

// Doubt resets all online machines to unknown, by applying an empty snapshot. Call it when the
// connection that delivers the updates is lost.
func (t *Table) Doubt() { t.Replace(nil, nil) }

// Asleep lists the machines that are offline and have announced sleep or a reboot.
func (t *Table) Asleep() (out []gossip.Absentee) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, r := range t.rows {
		if !r.Online && r.Sleep != nil {
			out = append(out, *r.Sleep)
		}
	}
	return out
}
