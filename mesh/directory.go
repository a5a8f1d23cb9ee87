package mesh

import (
	"container/list"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// MaxFact limits the payload of a key or endpoint statement, in bytes. The largest legitimate
// payload, with all endpoints and public names, has about 1,900 bytes.
const MaxFact = 2 << 10

// ErrStranger is returned for a statement from a machine that is not a member. The machine may turn
// out to be a member later, because a statement can arrive before its membership record.
var ErrStranger = errors.New("not a member")

// Directory holds the newest verified key statement and endpoint statement of each member. In these
// signed statements a machine publishes its tunnel keys and its underlay addresses.
//
// Two numbers give an order. A statement's counter is set by its signer, and the highest wins. The
// directory's version counts local changes, so that readers can ask for what is new to them.
type Directory struct {
	mesh     identity.MeshID
	isMember func(identity.NodeID) bool

	mu      sync.Mutex
	entries map[entryID]*list.Element // of *entry
	order   *list.List                // oldest change first
	version uint64
	digest  [sha256.Size]byte // XOR of the fingerprints of all entries
	changed chan struct{}
}

// entryID names one of the statements of a node.
type entryID struct {
	node identity.NodeID
	kind identity.Type
}

// entry is a verified statement with its decoded content.
type entry struct {
	id        entryID
	statement *warrenv1.Statement
	counter   uint64 // orders the statements of one node
	version   uint64 // the directory's version when the entry was stored
	// Either keys or endpoints is set, depending on id.kind.
	keys      identity.Keys
	endpoints identity.Endpoints
}

// fingerprint identifies the statement. There is only one for each node, kind and counter.
func (ent *entry) fingerprint() [sha256.Size]byte {
	b := append(ent.id.node[:len(ent.id.node):len(ent.id.node)], ent.id.kind...)
	return sha256.Sum256(binary.BigEndian.AppendUint64(b, ent.counter))
}

// toggleInDigest adds ent to the digest, or removes it if it was added before. The caller holds mu.
func (d *Directory) toggleInDigest(ent *entry) {
	fingerprint := ent.fingerprint()
	subtle.XORBytes(d.digest[:], d.digest[:], fingerprint[:])
}

// NewDirectory returns an empty directory for mesh. It keeps only statements of nodes for which
// isMember returns true, so that non-members cannot fill memory. isMember may be called from any
// goroutine, and must neither block nor call the directory.
func NewDirectory(mesh identity.MeshID, isMember func(identity.NodeID) bool) *Directory {
	return &Directory{
		mesh: mesh, isMember: isMember,
		entries: map[entryID]*list.Element{}, order: list.New(), changed: make(chan struct{}),
	}
}

// Merge adds a statement of type identity.TypeKeys or identity.TypeEndpoints, and reports whether
// it changed the directory. Errors wrap ErrStranger or identity.ErrStatement. A statement that is
// not newer than the stored one is not an error, and costs no signature check. The directory keeps
// s, so the caller must not change it afterwards.
func (d *Directory) Merge(s *warrenv1.Statement) (changed bool, err error) {
	id, counter, err := peekStatement(s)
	if err != nil {
		return false, err
	}

	if !d.isMember(id.node) {
		return false, fmt.Errorf("%s of %s: %w", id.kind, id.node.Short(), ErrStranger)
	}
	if d.hasSameOrNewer(id, counter) {
		return false, nil
	}

	ent, err := d.verifyStatement(id, s)
	if err != nil {
		return false, err
	}
	return d.storeIfNewer(ent), nil
}

// peekStatement decodes the node, kind and counter of a statement without verifying it. The result
// serves only to skip the signature check for a statement that would be dropped anyway.
func peekStatement(s *warrenv1.Statement) (entryID, uint64, error) {
	if n := len(s.GetPayload()); n > MaxFact {
		return entryID{}, 0, fmt.Errorf("statement of %d bytes is over %d: %w", n, MaxFact, identity.ErrStatement)
	}

	var m interface {
		proto.Message
		GetNode() []byte
		GetCounter() uint64
	}
	kind := identity.Type(s.GetType())
	switch kind {
	case identity.TypeKeys:
		m = &warrenv1.Keys{}
	case identity.TypeEndpoints:
		m = &warrenv1.Endpoints{}
	default:
		return entryID{}, 0, fmt.Errorf("type %.40q is neither keys nor endpoints: %w", kind, identity.ErrStatement)
	}

	if err := proto.Unmarshal(s.GetPayload(), m); err != nil {
		return entryID{}, 0, fmt.Errorf("decode %s: %w", kind, errors.Join(identity.ErrStatement, err))
	}
	return entryID{identity.NodeIDOf(m.GetNode()), kind}, m.GetCounter(), nil
}

func (d *Directory) verifyStatement(id entryID, s *warrenv1.Statement) (*entry, error) {
	ent := &entry{id: id, statement: s}
	var err error
	if id.kind == identity.TypeKeys {
		ent.keys, err = identity.OpenKeys(s, d.mesh)
		ent.counter = ent.keys.Counter
	} else {
		ent.endpoints, err = identity.OpenEndpoints(s, d.mesh)
		ent.counter = ent.endpoints.Counter
	}
	if err != nil {
		return nil, fmt.Errorf("%s of %s: %w", id.kind, id.node.Short(), err)
	}
	return ent, nil
}

// hasSameOrNewer reports whether the statement stored under id has at least the given counter.
func (d *Directory) hasSameOrNewer(id entryID, counter uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	ent := d.findLocked(id)
	return ent != nil && counter <= ent.counter
}

// storeIfNewer stores ent and returns true, unless a statement at least as new has arrived
// meanwhile.
func (d *Directory) storeIfNewer(ent *entry) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	if e, ok := d.entries[ent.id]; ok {
		stored, _ := e.Value.(*entry)
		if ent.counter <= stored.counter {
			return false
		}
		d.toggleInDigest(stored)
		d.order.Remove(e)
	}

	d.toggleInDigest(ent)
	d.version++
	ent.version = d.version
	d.entries[ent.id] = d.order.PushBack(ent)
	d.notifyWatchers()
	return true
}

func (d *Directory) findLocked(id entryID) *entry {
	if e, ok := d.entries[id]; ok {
		ent, _ := e.Value.(*entry)
		return ent
	}
	return nil
}

func (d *Directory) notifyWatchers() {
	close(d.changed)
	d.changed = make(chan struct{})
}

// Keys returns the keys in the newest key statement of node.
func (d *Directory) Keys(node identity.NodeID) (identity.Keys, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if ent := d.findLocked(entryID{node, identity.TypeKeys}); ent != nil {
		return ent.keys, true
	}
	return identity.Keys{}, false
}

// Endpoints returns the underlay addresses in the newest endpoint statement of node. The slice is
// shared, and must not be changed.
func (d *Directory) Endpoints(node identity.NodeID) (identity.Endpoints, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if ent := d.findLocked(entryID{node, identity.TypeEndpoints}); ent != nil {
		return ent.endpoints, true
	}
	return identity.Endpoints{}, false
}

// Of returns the stored statements of one node, with the key statement first.
func (d *Directory) Of(node identity.NodeID) []*warrenv1.Statement {
	out, _ := d.OfSince([]identity.NodeID{node}, 0)
	return out
}

// Subject returns the node that a statement describes. The statement must come from a Directory.
func Subject(s *warrenv1.Statement) identity.NodeID {
	return identity.NodeIDOf(s.GetSignatures()[0].GetKey())
}

// OfSince returns the statements of the given nodes that were stored after version, and the current
// version. Its cost does not grow with the size of the mesh.
func (d *Directory) OfSince(nodes []identity.NodeID, version uint64) (out []*warrenv1.Statement, current uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, node := range nodes {
		for _, kind := range []identity.Type{identity.TypeKeys, identity.TypeEndpoints} {
			if ent := d.findLocked(entryID{node, kind}); ent != nil && ent.version > version {
				out = append(out, ent.statement)
			}
		}
	}
	return out, d.version
}

// All returns every stored statement, with the most recently changed last.
func (d *Directory) All() []*warrenv1.Statement {
	all, _ := d.Since(0)
	return all
}

// Since returns the statements that were stored after version, oldest first, and the current
// version. Versions begin at 0, grow with each change, and mean nothing to another Directory.
func (d *Directory) Since(version uint64) ([]*warrenv1.Statement, uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()

	// Walk back to the oldest entry that is newer than version, and collect from there on.
	first := d.order.Back()
	n := 0
	for e := first; e != nil; e = e.Prev() {
		if ent, _ := e.Value.(*entry); ent.version <= version {
			break
		}
		first = e
		n++
	}

	out := make([]*warrenv1.Statement, 0, n)
	for e := first; len(out) < n; e = e.Next() {
		ent, _ := e.Value.(*entry)
		out = append(out, ent.statement)
	}
	return out, d.version
}

// Digest returns a hash of the stored statements, and the version to which it applies. Directories
// that hold the same statements have the same digest.
func (d *Directory) Digest() (digest [sha256.Size]byte, version uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.digest, d.version
}

// Watch returns a channel that is closed at the next change. Call it before reading the directory,
// or a change in between is missed.
func (d *Directory) Watch() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changed
}

// Prune drops the statements of machines that are no longer members, and returns how many it
// dropped. Call it when the membership has changed.
func (d *Directory) Prune() int {
	var formerMembers []entryID
	for _, id := range d.entryIDs() {
		if !d.isMember(id.node) {
			formerMembers = append(formerMembers, id)
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	n := 0
	for _, id := range formerMembers {
		if e, ok := d.entries[id]; ok {
			ent, _ := e.Value.(*entry)
			d.toggleInDigest(ent)
			d.order.Remove(e)
			delete(d.entries, id)
			n++
		}
	}

	if n > 0 {
		d.version++
		d.notifyWatchers()
	}
	return n
}

func (d *Directory) entryIDs() []entryID {
	d.mu.Lock()
	defer d.mu.Unlock()

	out := make([]entryID, 0, len(d.entries))
	for id := range d.entries {
		out = append(out, id)
	}
	return out
}
