package trust

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// A revocation withdraws the rights of its target. It is signed outside the log's hash chain of
// entries, so that it can be made offline, and takes effect at once. It is "pending" until a later
// entry "folds" it into the chain by listing its hash. Machines may know different pending
// revocations, but machines with the same chain agree on the folded ones.

// The kinds of target. kindController revokes only a machine's controller role.
const (
	kindNode       = warrenv1.RevocationKind_REVOCATION_KIND_NODE
	kindTechnician = warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN
	kindInvite     = warrenv1.RevocationKind_REVOCATION_KIND_INVITE
	kindController = warrenv1.RevocationKind_REVOCATION_KIND_CONTROLLER
	// These two are never signed, and only kept; see Keep.
	kindRecoveryKey = warrenv1.RevocationKind_REVOCATION_KIND_RECOVERY_KEY
	kindPolicy      = warrenv1.RevocationKind_REVOCATION_KIND_POLICY

	inviteSize = 8 // of an invite's ID, in bytes
)

// MaxReason bounds a revocation's reason, in bytes.
const MaxReason = 256

// revocation is a decoded revocation with a valid signature. The log checks later whether its
// signer has the right to revoke.
type revocation struct {
	statement *warrenv1.Statement
	hash      [32]byte
	kind      warrenv1.RevocationKind
	target    []byte
	signer    ed25519.PublicKey
	time      time.Time
	arrival   uint64 // orders the pending revocations
	// entry is the sequence of the entry that folds the revocation into the chain.
	entry uint64
}

// foldedSet holds the revocations that entries have folded into the chain by naming their hashes.
// They free their targets' names and addresses.
type foldedSet struct {
	targets tree[revocation] // the first revocation of each kind and target
	hashes  tree[struct{}]
	order   tree[revocation] // by the order of folding
	size    int              // in bytes
}

// pendingSet holds the revocations that no entry has folded yet. They remove rights, but free no
// name or address, so that two logs with the same chain agree on what the chain allows.
type pendingSet struct {
	targets  tree[revocation] // by kind, target and signer
	arrivals uint64           // the next revocation's arrival number
	size     int              // in bytes
}

func targetKey(kind warrenv1.RevocationKind, target []byte) []byte {
	return append([]byte{byte(kind)}, target...)
}

func (f foldedSet) has(kind warrenv1.RevocationKind, target []byte) bool {
	return f.targets.len() != 0 && f.targets.has(targetKey(kind, target))
}

func (f foldedSet) with(r revocation) foldedSet {
	key := targetKey(r.kind, r.target)
	if !f.targets.has(key) {
		f.targets = f.targets.with(key, r)
	}

	f.order = f.order.with(sequenceKey(uint64(f.order.len())), r)
	f.hashes = f.hashes.with(r.hash[:], struct{}{})
	f.size += sizeOf(r.statement)
	return f
}

func (r revocation) pendingKey() []byte {
	return append(targetKey(r.kind, r.target), r.signer...)
}

func (p pendingSet) with(r revocation) pendingSet {
	r.arrival = p.arrivals
	p.arrivals++
	p.targets = p.targets.with(r.pendingKey(), r)
	p.size += sizeOf(r.statement)
	return p
}

func (p pendingSet) without(r revocation) pendingSet {
	p.targets = p.targets.without(r.pendingKey())
	p.size -= sizeOf(r.statement)
	return p
}

func (p pendingSet) has(kind warrenv1.RevocationKind, target []byte) bool {
	if p.targets.len() == 0 {
		return false
	}
	for range valuesUnder(p.targets, targetKey(kind, target)) {
		return true
	}
	return false
}

// inOrder returns the pending revocations in the order of their arrival.
func (p pendingSet) inOrder() []revocation {
	return slices.SortedFunc(valuesUnder(p.targets, nil), func(a, b revocation) int {
		return int(a.arrival) - int(b.arrival)
	})
}

// HasLeft reports whether a machine has revoked itself. It is for display only: members can differ
// about a machine that an admin has revoked too.
func (l *Log) HasLeft(d Device) bool {
	target := targetKey(kindNode, d.ID[:])
	if first, ok := l.folded.targets.get(target); ok {
		return first.signer.Equal(d.Key)
	}
	return l.pending.targets.has(append(target, d.Key...))
}

// SignRevocation signs a revocation. key is an admin's key, the recovery key, or the node key of a
// machine that leaves the mesh or gives up its controller role. reason is printable text of at most
// MaxReason bytes.
func SignRevocation(mesh identity.MeshID, kind warrenv1.RevocationKind, target []byte, reason string, now time.Time, key ed25519.PrivateKey) (*warrenv1.Statement, error) {
	m := &warrenv1.Revocation{Mesh: mesh[:], Kind: kind, Target: target, Reason: reason, Time: now.UnixMilli()}
	if err := checkRevocationFields(m); err != nil {
		return nil, err
	}
	return identity.Sign(identity.TypeRevocation, m, key)
}

func targetSize(kind warrenv1.RevocationKind) int {
	switch kind {
	case kindNode, kindController:
		return len(identity.NodeID{})
	case kindTechnician:
		return ed25519.PublicKeySize
	case kindInvite:
		return inviteSize
	default:
		return 0
	}
}

func checkRevocationFields(m *warrenv1.Revocation) error {
	size := targetSize(m.GetKind())
	switch {
	case size == 0:
		return fmt.Errorf("%w: revocation of kind %d", ErrInvalid, m.GetKind())
	case len(m.GetTarget()) != size:
		return fmt.Errorf("%w: a target of %d bytes, want %d", ErrInvalid, len(m.GetTarget()), size)
	case !identity.ValidText(m.GetReason(), MaxReason):
		return fmt.Errorf("%w: a reason that is not printable or over %d bytes", ErrInvalid, MaxReason)
	case !validMillis(m.GetTime()):
		return fmt.Errorf("%w: time %d", ErrInvalid, m.GetTime())
	}
	return nil
}

func decodeRevocation(s *warrenv1.Statement, mesh identity.MeshID) (revocation, error) {
	var m warrenv1.Revocation
	signers, err := identity.Open(s, identity.TypeRevocation, &m)
	if err != nil {
		return revocation{}, errors.Join(ErrInvalid, err)
	}
	if len(signers) != 1 {
		return revocation{}, fmt.Errorf("%w: revocation with %d signatures, want one", ErrInvalid, len(signers))
	}
	if !bytes.Equal(m.GetMesh(), mesh[:]) {
		return revocation{}, fmt.Errorf("%w: revocation of another mesh", ErrInvalid)
	}
	if err := checkRevocationFields(&m); err != nil {
		return revocation{}, err
	}

	return revocation{
		statement: s, hash: identity.HashOf(s), kind: m.GetKind(), target: m.GetTarget(),
		signer: signers[0], time: time.UnixMilli(m.GetTime()).UTC(),
	}, nil
}

// Revoke returns a log that has s as a pending revocation. If s adds nothing, because its target is
// already revoked in the chain or by the same signer, it returns the same log.
func (l *Log) Revoke(s *warrenv1.Statement) (*Log, error) {
	r, err := decodeRevocation(s, l.mesh)
	if err != nil {
		return nil, err
	}

	// All machines must reach the same verdict, so revocations that only this machine has ("kept"
	// ones) are set aside for the check, and put back afterwards.
	shared := l.withoutKept()
	next, err := shared.addPending(r)
	if l.Err() != nil {
		return nil, l.Err()
	}
	return l.carryKept(shared, next), err
}

// addPending checks the signer's right to revoke, and returns a log in which r is pending.
func (l *Log) addPending(r revocation) (*Log, error) {
	if l.folded.has(r.kind, r.target) || l.pending.targets.has(r.pendingKey()) {
		return l, nil
	}

	if err := l.checkRevoker(r); err != nil {
		return nil, err
	}
	if t, ok := l.Technician(r.signer); ok && t.Revoked {
		return nil, fmt.Errorf("%w: technician %s, who signed the revocation", ErrRevoked, t.Name)
	}

	// Only the recovery key may revoke the last admin.
	t, ok := l.Technician(r.target)
	revokesTechnician := r.kind == kindTechnician && ok
	revokesLiveAdmin := revokesTechnician && t.Admin && !t.Revoked
	if revokesLiveAdmin && l.liveAdmins() == 1 && !r.signer.Equal(l.recovery) {
		return nil, l.lastAdminError(t)
	}

	next := *l
	next.pending = l.pending.with(r)
	return &next, nil
}

// checkRevoker checks that the signer of r has the right to revoke. It ignores pending revocations,
// so that all machines with the same chain agree.
func (l *Log) checkRevoker(r revocation) error {
	if r.signer.Equal(l.recovery) {
		return nil
	}
	// A machine may revoke itself, or its own controller role.
	if r.kind == kindNode || r.kind == kindController {
		id := identity.NodeIDOf(r.signer)
		if bytes.Equal(id[:], r.target) && l.devices.has(r.target) {
			return nil
		}
	}

	t, ok := l.technicians.get(r.signer)
	if !ok || !t.Admin {
		return fmt.Errorf("%w: only an admin, the recovery key or the machine itself revokes", ErrUnauthorised)
	}
	if l.folded.has(kindTechnician, r.signer) {
		return fmt.Errorf("%w: technician %s, who signed the revocation", ErrRevoked, t.Name)
	}
	return t.checkValidAt(r.time)
}

func (l *Log) lastAdminError(t Technician) error {
	return fmt.Errorf("%w: without %s nobody could sign for mesh %s", ErrLastAdmin, t.Name, l.name)
}

func (l *Log) liveAdmins() int {
	n := 0
	for _, t := range l.Technicians() {
		if t.Admin && !t.Revoked {
			n++
		}
	}
	return n
}

// Revocations returns the folded revocations in the order of folding, followed by the pending ones
// in the order of arrival. They are shared and must not be modified.
func (l *Log) Revocations() []*warrenv1.Statement { return l.revocationsAfter(0) }

// revocationsAfter is Revocations without the first skip folded revocations.
func (l *Log) revocationsAfter(skip int) []*warrenv1.Statement {
	var out []*warrenv1.Statement
	for r := range valuesFrom(l.folded.order, sequenceKey(uint64(skip))) {
		out = append(out, r.statement)
	}
	for _, r := range l.pending.inOrder() {
		out = append(out, r.statement)
	}
	return out
}

// Revoked reports whether a target has a folded or a pending revocation, or one that this machine
// has kept from an abandoned history of the mesh. If the log's files are damaged, every target
// counts as revoked. A target is a NodeID, a technician's key or an invite's ID.
func (l *Log) Revoked(kind warrenv1.RevocationKind, target []byte) bool {
	if l.folded.has(kind, target) || l.isKept(kind, target) || l.Err() != nil {
		return true
	}
	if kind == kindRecoveryKey {
		return l.WasRecoveryKey(target) && !l.recovery.Equal(ed25519.PublicKey(target))
	}
	// The look-up is by prefix, so a target that is too short would match other targets.
	return len(target) == targetSize(kind) && l.pending.has(kind, target)
}

// InviteRevoked reports whether an invite was revoked.
func (l *Log) InviteRevoked(invite []byte) bool { return l.Revoked(kindInvite, invite) }

// FoldsAll reports whether an entry folds every pending revocation, or as many as fit. Controllers
// require this, because the revocations that a technician has signed are lost if the chain folds
// the technician's own revocation first. Entries that a controller may sign fold none.
func (l *Log) FoldsAll(s *warrenv1.Statement) bool {
	var e warrenv1.Entry
	if err := proto.Unmarshal(s.GetPayload(), &e); err != nil {
		return false
	}
	if e.GetAdmission() != nil || e.GetRenewal() != nil || e.GetRecoveryKey().GetOriginal() != nil || len(e.GetRevocations()) == MaxFolds {
		return true
	}

	for r := range valuesUnder(l.pending.targets, nil) {
		if !slices.ContainsFunc(e.GetRevocations(), func(h []byte) bool { return bytes.Equal(h, r.hash[:]) }) {
			return false
		}
	}
	return true
}

// OpenInviteRevocation verifies the signature of a statement that revokes an invite, and returns
// the invite's ID and the signer. Whether they may revoke it is left to the caller.
func OpenInviteRevocation(s *warrenv1.Statement, mesh identity.MeshID) (id []byte, signer ed25519.PublicKey, ok bool) {
	r, err := decodeRevocation(s, mesh)
	return r.target, r.signer, err == nil && r.kind == kindInvite
}
