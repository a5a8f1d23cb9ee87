package trust

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// MaxMembers bounds the machines of one change, and its sites.
const MaxMembers = 256

// changes are the second chain: what became of members' records since the
// first. Its entries name entries of the log, and none of the log names them,
// so that the log reads the same for who knows nothing of changes.
type changes struct {
	head        [32]byte   // hash of the last one
	list        tree[link] // by sequence
	on          uint64     // the log's entry that the last one was signed on
	size        int
	beforeSites uint64 // see ChangedBeforeSites

	edits tree[edit]            // by NodeID
	names tree[identity.NodeID] // names that changes gave, to who bears them

	clientKeys tree[struct{}] // every WireGuard key that a client ever had
	byMandate  tree[int]      // how many changes of machines a manager has signed, by the mandate's sequence
}

// bears reports whether a machine has a name by a change.
func (c changes) bears(name string, id identity.NodeID) bool {
	holder, ok := c.names.get([]byte(name))
	return ok && holder == id
}

// renames reports whether a machine has any name by a change.
func (c changes) renames(id identity.NodeID) bool {
	e, _ := c.edits.get(id[:])
	return c.bears(e.GetName(), id)
}

// change is a decoded one whose signatures hold.
type change struct {
	statement *warrenv1.Statement
	hash      [32]byte
	body      *warrenv1.Change
	signers   identity.Signers
}

func decodeChange(s *warrenv1.Statement, mesh identity.MeshID) (change, error) {
	m := &warrenv1.Change{}
	signers, err := identity.Open(s, identity.TypeChange, m)
	if err != nil {
		return change{}, errors.Join(ErrInvalid, err)
	}
	switch n, sites := len(m.GetMembers()), len(m.GetSites()); {
	case !bytes.Equal(m.GetMesh(), mesh[:]):
		return change{}, fmt.Errorf("%w: a change in another mesh", ErrInvalid)
	case !validMillis(m.GetTime()):
		return change{}, fmt.Errorf("%w: time %d", ErrInvalid, m.GetTime())
	case n+sites == 0 || max(n, sites) > MaxMembers:
		return change{}, fmt.Errorf("%w: a change of %d machines and %d sites, want 1 to %d", ErrInvalid, n, sites, MaxMembers)
	}
	return change{statement: s, hash: identity.HashOf(s), body: m, signers: signers}, nil
}

// DraftChange makes the change that follows the newest, on the log's head.
func (l *Log) DraftChange(now time.Time, members ...*warrenv1.MemberChange) *warrenv1.Change {
	c := &warrenv1.Change{
		Mesh: bytes.Clone(l.mesh[:]), Sequence: l.Changed(), Head: bytes.Clone(l.head[:]), HeadSequence: l.Len() - 1,
		Time: now.UnixMilli(), Members: members,
	}
	if l.Changed() != 0 {
		c.Parent = bytes.Clone(l.changes.head[:])
	}
	return c
}

// SignChange makes the statement of a change, signed by admins.
func SignChange(c *warrenv1.Change, keys ...ed25519.PrivateKey) (*warrenv1.Statement, error) {
	return identity.Sign(identity.TypeChange, c, keys...)
}

// Changed is the number of changes; the last one's sequence is Changed() - 1.
func (l *Log) Changed() uint64 { return uint64(l.changes.list.len()) }

// ChangedBeforeSites is the number of changes before the first with a site or a client:
// all that a member can verify whose version has neither.
func (l *Log) ChangedBeforeSites() uint64 { return l.changes.beforeSites }

// HasSiteChanges reports whether any change has a site or a client.
func (l *Log) HasSiteChanges() bool { return l.changes.beforeSites < l.Changed() }

// LastChange is the hash of the newest change; zero before the first.
func (l *Log) LastChange() [32]byte { return l.changes.head }

// ContainsChange reports whether the change of that sequence has that hash.
func (l *Log) ContainsChange(hash [32]byte, sequence uint64) bool {
	c, ok := l.changes.list.get(ordinal(sequence))
	return ok && c.hash == hash
}

// Changes are the changes from a sequence on. They are shared: not to be
// changed.
func (l *Log) Changes(from uint64) []*warrenv1.Statement {
	var out []*warrenv1.Statement
	for c := range l.changes.list.from(ordinal(from)) {
		out = append(out, c.statement)
	}
	return out
}

// Amend verifies changes of members' records, the next after the newest first,
// and gives the log that has them. Each is judged by the log as it stood at the
// entry the change names, so that all who hold both chains agree.
//
// Beyond that, a change by somebody whom held knows to be revoked is taken only
// together with a later one by others, who say by theirs that it came first:
// else a stolen key could go on signing on old entries. The same goes for a mandate
// that has ended. Only admins vouch in this way, by a change or by a mandate that
// names one. held is the log before what came with the changes; nil knows of nobody.
//
// Where a change cannot be taken, those before it are, and err says why.
func (l *Log) Amend(held *Log, statements ...*warrenv1.Statement) (*Log, error) {
	shared := l.withoutKept()
	next, err := shared.amendAll(held.withoutKept(), statements)
	return l.carryKept(shared, next), err
}

func (l *Log) amendAll(held *Log, statements []*warrenv1.Statement) (*Log, error) {
	next := l
	vouched := l
	for _, s := range statements {
		waits := vouched != next
		c, err := decodeChange(s, l.mesh)
		if err == nil {
			next, err = next.amend(c)
		}
		if err = cmp.Or(l.Err(), err); err != nil {
			return vouched, fmt.Errorf("change %d: %w", c.body.GetSequence(), err)
		}
		_, byManager := l.manager(c.signers, c.body.GetHeadSequence())
		doubtful := held.outdates(c) || waits && byManager
		if !doubtful || l.vouchedChanges.has(c.hash[:]) {
			vouched = next
		}
	}
	if vouched != next {
		return vouched, fmt.Errorf("change %d: %w: who signed it", vouched.Changed(), ErrRevoked)
	}
	return next, nil
}

// Would is the log as the members and sites of an unsigned change would make it, for
// a preview. It takes no further entry or change.
func (l *Log) Would(c *warrenv1.Change) (*Log, error) {
	next := *l
	if _, err := (past{Log: &next, entry: l.Len() - 1}).apply(c); err != nil {
		return nil, err
	}
	return &next, nil
}

// amend takes one change, or gives l and why not.
func (l *Log) amend(c change) (*Log, error) {
	m := c.body
	var parent []byte
	if l.Changed() != 0 {
		parent = l.changes.head[:]
	}
	switch {
	case l.ContainsChange(c.hash, m.GetSequence()):
		return l, ErrKnown
	case m.GetSequence() != l.Changed() || !bytes.Equal(m.GetParent(), parent):
		return l, fmt.Errorf("%w: the newest change is %d (%x)", ErrParent, int64(l.Changed())-1, l.changes.head[:4])
	case m.GetHeadSequence() >= l.Len():
		return l, fmt.Errorf("%w: it was signed on entry %d", ErrMissing, m.GetHeadSequence())
	case len(m.GetHead()) != len(l.head) || !l.Contains([32]byte(m.GetHead()), m.GetHeadSequence()):
		return l, fmt.Errorf("%w: it was signed on another history", ErrParent)
	case m.GetHeadSequence() < l.changes.on:
		return l, fmt.Errorf("%w: it was signed on entry %d, the change before it on %d", ErrInvalid, m.GetHeadSequence(), l.changes.on)
	}
	next := *l
	then := past{Log: &next, entry: m.GetHeadSequence()}
	need, err := then.apply(m)
	if err != nil {
		return l, err
	}
	if err := (past{Log: l, entry: then.entry}).authorise(c, need); err != nil {
		return l, err
	}
	if err := next.countChange(c); err != nil {
		return l, err
	}
	client := slices.ContainsFunc(m.GetMembers(), func(one *warrenv1.MemberChange) bool { return one.GetClient() != nil })
	if l.changes.beforeSites == l.Changed() && len(m.GetSites()) == 0 && !client {
		next.changes.beforeSites++
	}
	next.changes.head = c.hash
	next.changes.on = m.GetHeadSequence()
	next.changes.list = next.changes.list.with(ordinal(m.GetSequence()), link{c.statement, c.hash})
	next.changes.size += sizeOf(c.statement)
	return &next, nil
}

// past is what the log said at one of its entries, whatever came since.
type past struct {
	*Log
	entry uint64
}

// apply edits the machines and then the sites of a change, and says how many admins
// must sign it.
func (p past) apply(m *warrenv1.Change) (need uint32, err error) {
	seen := map[string]bool{}
	for _, one := range m.GetMembers() {
		if seen[string(one.GetNode())] {
			return 0, fmt.Errorf("%w: one machine twice", ErrInvalid)
		}
		seen[string(one.GetNode())] = true
		k, err := p.edit(one)
		if err != nil {
			return 0, err
		}
		need = max(need, k)
	}
	clear(seen)
	for _, one := range m.GetSites() {
		from := SiteLabel(one.GetSite())
		to := SiteLabel(cmp.Or(one.GetRename(), one.GetSite()))
		if seen[from] || seen[to] {
			return 0, fmt.Errorf("%w: one site twice", ErrInvalid)
		}
		seen[from], seen[to] = true, true
		if err := p.editSite(one); err != nil {
			return 0, err
		}
		need = max(need, p.thresholds.gateway)
	}
	return need, nil
}

func (p past) revoked(kind warrenv1.RevocationKind, target []byte) bool {
	r, ok := p.folded.targets.get(targetKey(kind, target))
	return ok && r.entry <= p.entry
}

// live finds a machine that was in the mesh.
func (p past) live(id []byte) (Device, bool) {
	d, ok := p.devices.get(id)
	return d, ok && d.Sequence <= p.entry && !p.revoked(kindNode, id)
}

// anyTechnician reports whether one who was in the mesh matches.
func (p past) anyTechnician(match func(Technician) bool) bool {
	for t := range p.technicians.all(nil) {
		if match(t) && t.Sequence <= p.entry && !p.revoked(kindTechnician, t.Key) {
			return true
		}
	}
	return false
}

func (p past) admins() int {
	n := 0
	for t := range p.technicians.all(nil) {
		if t.Admin && t.Sequence <= p.entry && !p.revoked(kindTechnician, t.Key) {
			n++
		}
	}
	return n
}

// authorise asks for min(k, admins) admins, each in force, or for one manager. p has the records
// as they were before the change.
func (p past) authorise(c change, k uint32) error {
	at := time.UnixMilli(c.body.GetTime())
	manager, byManager := p.manager(c.signers, p.entry)
	for _, key := range c.signers {
		t, ok := p.technicians.get(key)
		switch {
		case !ok || t.Sequence > p.entry:
			return fmt.Errorf("%w: key %s is no technician's", ErrUnauthorised, identity.NodeIDOf(key).Short())
		case p.revoked(kindTechnician, key):
			return fmt.Errorf("%w: technician %s", ErrRevoked, t.Name)
		case !t.Admin && !byManager:
			return fmt.Errorf("%w: %s is no admin", ErrUnauthorised, t.Name)
		}
		if err := t.validAt(at); err != nil {
			return err
		}
	}
	first, _ := p.technicians.get(c.signers[0])
	for _, m := range c.body.GetMembers() {
		if name := m.GetConfirmedBy(); name != "" && name != first.Name {
			return fmt.Errorf("%w: %s confirms a machine in the name of %.70q", ErrUnauthorised, first.Name, name)
		}
		if m.Removal != nil && !byManager {
			return fmt.Errorf("%w: an admin removes a machine by a revocation", ErrInvalid)
		}
	}
	if byManager {
		return p.mayChange(manager, c.body)
	}
	if need := min(int(k), p.admins()); len(c.signers) < need {
		return fmt.Errorf("%w: %d admins signed, %d must", ErrUnauthorised, len(c.signers), need)
	}
	return nil
}
