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

// The mesh has two hash chains of signed statements. "Entries" form the log itself, and admit
// machines and technicians. "Changes" form a second chain, and edit machines (name, tags, role and
// so on) and sites afterwards. Each change is "signed on" an entry: it names the newest entry that
// its signer knew. Changes are signed by admins or by a manager, a technician to whom an entry
// called a mandate delegates one customer's devices.

// MaxMembers is the limit on the machines in one change, and also on the sites in one change.
const MaxMembers = 256

// changeChain holds the changes, and the indexes derived from them. Entries do not depend on
// changes, so the log verifies without them.
type changeChain struct {
	head        [32]byte        // hash of the newest change
	list        tree[chainLink] // by sequence
	signedOn    uint64          // sequence of the log entry that the newest change was signed on
	size        int             // of all changes, in bytes
	beforeSites uint64          // see ChangedBeforeSites

	edits tree[recordEdit]      // by NodeID
	names tree[identity.NodeID] // maps each name that a change has assigned to its machine

	clientKeys tree[struct{}] // every key that a stock WireGuard client ever had
	byMandate  tree[int]      // how many changes of machines a manager has signed, by the mandate's sequence
}

// assignsName reports whether a change has given the machine this name.
func (c changeChain) assignsName(name string, id identity.NodeID) bool {
	holder, ok := c.names.get([]byte(name))
	return ok && holder == id
}

// isRenamed reports whether the machine's current name comes from a change.
func (c changeChain) isRenamed(id identity.NodeID) bool {
	e, _ := c.edits.get(id[:])
	return c.assignsName(e.GetName(), id)
}

// change is a decoded change with valid signatures. The signers' rights are not checked yet.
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

	members := len(m.GetMembers())
	sites := len(m.GetSites())
	switch {
	case !bytes.Equal(m.GetMesh(), mesh[:]):
		return change{}, fmt.Errorf("%w: a change in another mesh", ErrInvalid)
	case !validMillis(m.GetTime()):
		return change{}, fmt.Errorf("%w: time %d", ErrInvalid, m.GetTime())
	case members+sites == 0 || max(members, sites) > MaxMembers:
		return change{}, fmt.Errorf("%w: a change of %d machines and %d sites, want 1 to %d", ErrInvalid, members, sites, MaxMembers)
	}
	return change{statement: s, hash: identity.HashOf(s), body: m, signers: signers}, nil
}

// DraftChange returns an unsigned change that follows the newest change and names the log's head.
func (l *Log) DraftChange(now time.Time, members ...*warrenv1.MemberChange) *warrenv1.Change {
	changeCount := l.Changed()
	c := &warrenv1.Change{
		Mesh: bytes.Clone(l.mesh[:]), Sequence: changeCount, Head: bytes.Clone(l.head[:]), HeadSequence: l.Len() - 1,
		Time: now.UnixMilli(), Members: members,
	}
	if changeCount != 0 {
		c.Parent = bytes.Clone(l.changes.head[:])
	}
	return c
}

// SignChange signs a change with admins' keys and returns the statement.
func SignChange(c *warrenv1.Change, keys ...ed25519.PrivateKey) (*warrenv1.Statement, error) {
	return identity.Sign(identity.TypeChange, c, keys...)
}

// Changed returns the number of changes. The newest change has the sequence Changed() - 1.
func (l *Log) Changed() uint64 { return uint64(l.changes.list.len()) }

// ChangedBeforeSites returns the number of changes before the first that edits a site or a stock
// WireGuard client. Audit records, packed logs and gossip's metadata depend on that number.
func (l *Log) ChangedBeforeSites() uint64 { return l.changes.beforeSites }

// HasSiteChanges reports whether any change has a site or a client.
func (l *Log) HasSiteChanges() bool { return l.changes.beforeSites < l.Changed() }

// LastChange returns the hash of the newest change, or zero if there is none.
func (l *Log) LastChange() [32]byte { return l.changes.head }

// ContainsChange reports whether the change of that sequence has that hash.
func (l *Log) ContainsChange(hash [32]byte, sequence uint64) bool {
	c, ok := l.changes.list.get(sequenceKey(sequence))
	return ok && c.hash == hash
}

// Changes returns the changes from a sequence on. They are shared and must not be modified.
func (l *Log) Changes(from uint64) []*warrenv1.Statement {
	var out []*warrenv1.Statement
	for c := range valuesFrom(l.changes.list, sequenceKey(from)) {
		out = append(out, c.statement)
	}
	return out
}

// Amend verifies changes of members' records, which must follow the newest change in order, and
// returns a log that includes them. Each change is checked against the log as it stood at the entry
// that the change names, so that all machines with both chains agree.
//
// previous is the log before the update that brought the changes, and may be nil. If it shows that
// a change's signer is revoked, or that their mandate has ended, the change is accepted only if
// another admin vouches that it came first. Otherwise a stolen key could keep signing changes that
// name old entries. Only admins can vouch: by signing a later change, or a mandate that names one.
//
// If a change is refused, the result has the changes before it, and the error gives the reason.
func (l *Log) Amend(previous *Log, statements ...*warrenv1.Statement) (*Log, error) {
	// All machines must reach the same verdict, so revocations that only this machine has ("kept"
	// ones) are set aside for the verification, and put back afterwards.
	shared := l.withoutKept()
	next, err := shared.amendAll(previous.withoutKept(), statements)
	return l.carryKept(shared, next), err
}

// amendAll implements Amend. It returns the log up to the last change that is not in doubt.
func (l *Log) amendAll(previous *Log, statements []*warrenv1.Statement) (*Log, error) {
	next := l    // has every valid change so far
	vouched := l // lacks the trailing changes that still wait for an admin to vouch
	for _, s := range statements {
		hasUnvouched := vouched != next
		c, err := decodeChange(s, l.mesh)
		if err == nil {
			next, err = next.appendChange(c)
		}
		if err = cmp.Or(l.Err(), err); err != nil {
			return vouched, fmt.Errorf("change %d: %w", c.body.GetSequence(), err)
		}

		// A current admin's change vouches for all changes before it. A manager's change does not,
		// and so inherits the doubt.
		_, byManager := l.signingManager(c.signers, c.body.GetHeadSequence())
		doubtful := previous.hasOutdatedSigner(c) || (hasUnvouched && byManager)
		if !doubtful || l.vouchedChanges.has(c.hash[:]) { // a mandate names this change
			vouched = next
		}
	}

	if vouched != next {
		return vouched, fmt.Errorf("change %d: %w: who signed it", vouched.Changed(), ErrRevoked)
	}
	return next, nil
}

// Would returns a preview of the log with the members and sites of an unsigned change applied. The
// result is not for further entries or changes.
func (l *Log) Would(c *warrenv1.Change) (*Log, error) {
	next := *l
	if _, err := (logAt{Log: &next, entry: l.Len() - 1}).applyChange(c); err != nil {
		return nil, err
	}
	return &next, nil
}

// appendChange returns a log that includes c. If c is refused, it returns l and the reason.
func (l *Log) appendChange(c change) (*Log, error) {
	body := c.body
	changeCount := l.Changed()

	// The change must follow the newest change, and be signed on an entry that this log has.
	var parent []byte
	if changeCount != 0 {
		parent = l.changes.head[:]
	}
	switch {
	case l.ContainsChange(c.hash, body.GetSequence()):
		return l, ErrKnown
	case body.GetSequence() != changeCount || !bytes.Equal(body.GetParent(), parent):
		return l, fmt.Errorf("%w: the newest change is %d (%x)", ErrParent, int64(changeCount)-1, l.changes.head[:4])
	case body.GetHeadSequence() >= l.Len():
		return l, fmt.Errorf("%w: it was signed on entry %d", ErrMissing, body.GetHeadSequence())
	case len(body.GetHead()) != len(l.head) || !l.Contains([32]byte(body.GetHead()), body.GetHeadSequence()):
		return l, fmt.Errorf("%w: it was signed on another history", ErrParent)
	case body.GetHeadSequence() < l.changes.signedOn:
		return l, fmt.Errorf("%w: it was signed on entry %d, the change before it on %d", ErrInvalid, body.GetHeadSequence(), l.changes.signedOn)
	}

	// Apply the change to a copy first, since its effect decides how many admins must sign.
	next := *l
	atSigning := logAt{Log: &next, entry: body.GetHeadSequence()}
	requiredAdmins, err := atSigning.applyChange(body)
	if err != nil {
		return l, err
	}
	if err := (logAt{Log: l, entry: atSigning.entry}).checkSigners(c, requiredAdmins); err != nil {
		return l, err
	}
	if err := next.chargeManagerQuota(c); err != nil {
		return l, err
	}

	hasClient := slices.ContainsFunc(body.GetMembers(), func(edit *warrenv1.MemberChange) bool { return edit.GetClient() != nil })
	if l.changes.beforeSites == changeCount && len(body.GetSites()) == 0 && !hasClient {
		next.changes.beforeSites++
	}

	next.changes.head = c.hash
	next.changes.signedOn = body.GetHeadSequence()
	next.changes.list = next.changes.list.with(sequenceKey(body.GetSequence()), chainLink{c.statement, c.hash})
	next.changes.size += sizeOf(c.statement)
	return &next, nil
}

// logAt views the log as it stood at the entry with a given sequence, ignoring later entries.
type logAt struct {
	*Log
	entry uint64
}

// applyChange edits the machines and then the sites of a change, and returns how many admins must
// sign it.
func (l logAt) applyChange(m *warrenv1.Change) (requiredAdmins uint32, err error) {
	seen := map[string]bool{}
	for _, edit := range m.GetMembers() {
		if seen[string(edit.GetNode())] {
			return 0, fmt.Errorf("%w: one machine twice", ErrInvalid)
		}
		seen[string(edit.GetNode())] = true
		threshold, err := l.editMember(edit)
		if err != nil {
			return 0, err
		}
		requiredAdmins = max(requiredAdmins, threshold)
	}

	clear(seen)
	for _, edit := range m.GetSites() {
		from := SiteLabel(edit.GetSite())
		to := SiteLabel(cmp.Or(edit.GetRename(), edit.GetSite()))
		if seen[from] || seen[to] {
			return 0, fmt.Errorf("%w: one site twice", ErrInvalid)
		}
		seen[from] = true
		seen[to] = true
		if err := l.editSite(edit); err != nil {
			return 0, err
		}
		requiredAdmins = max(requiredAdmins, l.thresholds.gateway)
	}
	return requiredAdmins, nil
}

// wasRevoked reports whether an entry up to l.entry has recorded ("folded") a revocation of target.
func (l logAt) wasRevoked(kind warrenv1.RevocationKind, target []byte) bool {
	r, ok := l.folded.targets.get(targetKey(kind, target))
	return ok && r.entry <= l.entry
}

// findMember returns the original record of a machine that had joined and was not revoked.
func (l logAt) findMember(id []byte) (Device, bool) {
	d, ok := l.devices.get(id)
	return d, ok && d.Sequence <= l.entry && !l.wasRevoked(kindNode, id)
}

// anyTechnician reports whether any technician who had joined and was not revoked matches.
func (l logAt) anyTechnician(match func(Technician) bool) bool {
	for t := range valuesUnder(l.technicians, nil) {
		if match(t) && t.Sequence <= l.entry && !l.wasRevoked(kindTechnician, t.Key) {
			return true
		}
	}
	return false
}

func (l logAt) countAdmins() int {
	n := 0
	for t := range valuesUnder(l.technicians, nil) {
		if t.Admin && t.Sequence <= l.entry && !l.wasRevoked(kindTechnician, t.Key) {
			n++
		}
	}
	return n
}

// checkSigners requires the signatures of min(threshold, number of admins) valid admins, or of one
// manager. l must have the records as they were before the change.
func (l logAt) checkSigners(c change, threshold uint32) error {
	at := time.UnixMilli(c.body.GetTime())
	manager, byManager := l.signingManager(c.signers, l.entry)
	for _, key := range c.signers {
		t, ok := l.technicians.get(key)
		switch {
		case !ok || t.Sequence > l.entry:
			return fmt.Errorf("%w: key %s is no technician's", ErrUnauthorised, identity.NodeIDOf(key).Short())
		case l.wasRevoked(kindTechnician, key):
			return fmt.Errorf("%w: technician %s", ErrRevoked, t.Name)
		case !t.Admin && !byManager:
			return fmt.Errorf("%w: %s is no admin", ErrUnauthorised, t.Name)
		}
		if err := t.checkValidAt(at); err != nil {
			return err
		}
	}

	// A signer confirms a new machine only in their own name. Removals are for managers, who cannot
	// sign revocations.
	first, _ := l.technicians.get(c.signers[0])
	for _, m := range c.body.GetMembers() {
		if name := m.GetConfirmedBy(); name != "" && name != first.Name {
			return fmt.Errorf("%w: %s confirms a machine in the name of %.70q", ErrUnauthorised, first.Name, name)
		}
		if m.Removal != nil && !byManager {
			return fmt.Errorf("%w: an admin removes a machine by a revocation", ErrInvalid)
		}
	}

	if byManager {
		return l.checkManagerChange(manager, c.body)
	}
	if requiredAdmins := min(int(threshold), l.countAdmins()); len(c.signers) < requiredAdmins {
		return fmt.Errorf("%w: %d admins signed, %d must", ErrUnauthorised, len(c.signers), requiredAdmins)
	}
	return nil
}
