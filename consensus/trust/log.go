package trust

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

var (
	// ErrInvalid means that a statement breaks a rule, regardless of its signers.
	ErrInvalid = errors.New("not valid in the trust log")
	// ErrParent means that an entry does not follow the log's head.
	ErrParent = errors.New("entry does not follow the head of the trust log")
	// ErrKnown means that the log already has this entry.
	ErrKnown = errors.New("entry is in the trust log already")
	// ErrUnauthorised means that the signers lack the right to sign a statement, or are too few.
	ErrUnauthorised = errors.New("not signed by those who must")
	// ErrRevoked means that a signer, an inviter, an invite or a machine was revoked.
	ErrRevoked = errors.New("revoked")
	// ErrDuplicate means that a name, key or address is taken.
	ErrDuplicate = errors.New("already taken")
	// ErrOverlap means that a prefix clashes with a prefix of a site.
	ErrOverlap = errors.New("prefixes clash")
	// ErrUsed means that an invite has no uses left.
	ErrUsed = errors.New("invite used up")
	// ErrMissing means that an entry names a revocation that is not available.
	ErrMissing = errors.New("revocation missing")
	// ErrLastAdmin means that a revocation would leave no admin who can sign.
	ErrLastAdmin = errors.New("the last admin can be revoked with the recovery key only")
	// ErrFull means that the IPv4 range has no free address.
	ErrFull = errors.New("no free IPv4 address")
)

// Log is a verified trust log, which records who belongs to the mesh and who may sign what. It
// holds three kinds of signed statements, and the indexes derived from them:
//   - Entries form a hash chain, and admit machines, technicians and policies. An entry's sequence
//     is its position, and the head is the last entry.
//   - Revocations are signed outside the chain. One is "pending" until an entry "folds" it into the
//     chain by naming its hash.
//   - Changes form a second chain, and edit machines and sites.
//
// A Log is immutable. Append, Extend, Revoke and Amend return a new Log that shares the unchanged
// parts. All methods are safe for concurrent use.
type Log struct {
	mesh       identity.MeshID
	name       string
	recovery   ed25519.PublicKey
	thresholds thresholds // how many admins must sign each kind of entry
	ipv4       netip.Prefix

	head    [32]byte
	entries tree[chainLink] // by sequence
	size    int             // of the entries, in bytes
	signed  time.Time       // see Signed

	// These flags are set once the log has a kind of entry that needs a certain format.
	newerRecords    bool // a machine that cannot be renewed, or has a support level
	providerRecords bool // a mandate, or a machine admitted by a long-lived invite link
	recoveryRecords bool // a new recovery key, or the renewal of an expired machine
	serviceAccounts bool // the record of a service account

	replacedKeys []replacedKey // former recovery keys, oldest first

	devices         tree[Device]          // original records, by NodeID
	listing         tree[identity.NodeID] // keyed by original name, a zero byte and NodeID
	names           tree[identity.NodeID] // the last machine to join under each name
	addresses       tree[identity.NodeID] // the last machine to have each IPv4 address
	inviteUses      tree[identity.NodeID] // keyed by invite ID and sequence
	inviteUseCounts tree[int]             // by invite ID

	technicians     tree[Technician] // by key
	technicianNames tree[string]     // the key of the last technician with each name
	technicianNodes tree[string]     // the key of the last technician to work from each NodeID
	admins          int              // counts the admins without a folded revocation

	// A mandate is an entry that makes a technician the manager of one customer's devices.
	mandates       tree[Mandate]  // keyed by technician's key, customer, a zero byte and sequence
	vouchedChanges tree[struct{}] // the hashes of changes that mandates name

	controllers tree[identity.NodeID]
	policy      [32]byte // hash of the policy's text
	revision    uint64   // of the policy

	folded  foldedSet
	pending pendingSet
	changes changeChain
	// kept has the revocations that only this machine remembers, from a history of the mesh that
	// was given up. They are set aside while statements are verified (withoutKept), so that all
	// machines agree, and put back afterwards (carryKept).
	kept tree[*warrenv1.KeptRevocation]
	// mustFold has the targetKeys of pending revocations that ExtendPart has ignored in order to
	// accept an entry. A later entry has to fold each of them.
	mustFold []string
	damage   *damage // the first read error; nil unless Pack has moved the log to disk

	sites    siteIndex
	gateways tree[identity.NodeID] // keyed by site label, a zero byte and sequence

	// These fields are set only in a copy that hides some customers from a viewer; see Log.Only.
	unfiltered *Log
	visible    Visibility
}

// chainLink is a stored entry or change, with its hash.
type chainLink struct {
	statement *warrenv1.Statement
	hash      [32]byte
}

// Found returns the log of a newly founded mesh, which has only its first entry, the genesis. The
// mesh ID is the hash of the genesis.
func Found(genesis *warrenv1.Statement) (*Log, error) {
	d, err := decodeEntry(genesis)
	if err != nil {
		return nil, fmt.Errorf("genesis: %w", err)
	}
	l, err := logFromGenesis(d)
	if err != nil {
		return nil, fmt.Errorf("genesis: %w", err)
	}
	return l, nil
}

// Open verifies the whole log of a mesh: the entries from the genesis on, and the folded and
// pending revocations in the order in which Revocations returned them. It fails if any of them is
// refused.
func Open(mesh identity.MeshID, entries, revocations []*warrenv1.Statement) (*Log, error) {
	return Reopen(nil, mesh, entries, revocations)
}

// countSharedEntries counts the leading entries that the log has too, with the same signatures.
// entries starts after the genesis. The log may be nil.
func (l *Log) countSharedEntries(entries []*warrenv1.Statement) (count int) {
	if l == nil {
		return 0
	}

	for stored := range l.Stream(1) {
		if count == len(entries) || !proto.Equal(stored, entries[count]) {
			break
		}
		count++
	}
	return count
}

// Reopen returns the same result as Open, but does not check the signatures of the entries that
// known has too. known may be nil.
func Reopen(known *Log, mesh identity.MeshID, entries, revocations []*warrenv1.Statement) (*Log, error) {
	if len(entries) == 0 {
		return nil, fmt.Errorf("%w: no genesis", ErrInvalid)
	}
	if identity.HashOf(entries[0]) != mesh {
		return nil, fmt.Errorf("%w: the genesis is of another mesh", ErrInvalid)
	}

	l, err := Found(entries[0])
	if err != nil {
		return nil, err
	}

	l, refused, err := l.extendSkippingVerified(entries[1:], revocations, known.countSharedEntries(entries[1:]))
	if err != nil {
		return nil, err
	}
	if len(refused) != 0 {
		return nil, refused[0]
	}
	return l, nil
}

// Append verifies entries, which must follow the head in order, and returns a log that includes
// them. It accepts all of them or none. The log must already have the revocations that they fold.
//
// An entry whose signer has a pending revocation is refused, unless a later entry of the same call,
// signed by others, folds that revocation. The chain itself then shows that the entry came first.
func (l *Log) Append(entries ...*warrenv1.Statement) (*Log, error) {
	next, _, err := l.Extend(entries, nil)
	return next, err
}

// Extend appends entries together with revocations, as a member receives them from a controller.
// The entries may fold those revocations, and the remaining revocations become pending. refused has
// an error for each remaining revocation that could not be added.
func (l *Log) Extend(entries, revocations []*warrenv1.Statement) (next *Log, refused []error, err error) {
	return l.extendSkippingVerified(entries, revocations, 0)
}

// extendSkippingVerified implements Extend. verified is the number of leading entries whose
// signatures are not checked again.
func (l *Log) extendSkippingVerified(entries, revocations []*warrenv1.Statement, verified int) (next *Log, refused []error, err error) {
	const isPartial = false
	shared := l.withoutKept()
	b, err := shared.appendEntries(entries, revocations, isPartial, func(i int) identity.Check {
		if i < verified {
			return func(ed25519.PublicKey, []byte, []byte) bool { return true }
		}
		return ed25519.Verify
	})
	if err != nil {
		return nil, nil, err
	}

	next = b.log
	if len(next.mustFold) != 0 {
		return nil, nil, fmt.Errorf("%w: the signer or subject of an entry, and no later entry folds that", ErrRevoked)
	}

	for _, r := range b.received {
		grown, err := next.addPending(r)
		if err != nil {
			refused = append(refused, fmt.Errorf("revocation %x: %w", r.hash[:4], err))
			continue
		}
		next = grown
	}

	if err := l.Err(); err != nil {
		return nil, nil, err
	}
	return l.carryKept(shared, next), refused, nil
}

// ExtendPart appends one chunk of a long log, so that the log can be verified as a stream. It
// accepts only the revocations that the entries fold. Use the result only for Pack, for ExtendPart,
// and for Extend with the last chunk. That last call refuses anything that a single call for all
// chunks would have refused.
func (l *Log) ExtendPart(entries, revocations []*warrenv1.Statement) (*Log, error) {
	return l.ExtendPartWith(ed25519.Verify, entries, revocations)
}

// ExtendPartWith is ExtendPart with a custom check of the entries' signatures.
func (l *Log) ExtendPartWith(check identity.Check, entries, revocations []*warrenv1.Statement) (*Log, error) {
	const isPartial = true
	shared := l.withoutKept()
	b, err := shared.appendEntries(entries, revocations, isPartial, func(int) identity.Check { return check })
	if err != nil {
		return nil, err
	}
	return l.carryKept(shared, b.log), nil
}

// Mesh returns the mesh ID, which is the hash of the genesis.
func (l *Log) Mesh() identity.MeshID { return l.mesh }

// Name returns the mesh's name.
func (l *Log) Name() string { return l.name }

// Head returns the hash of the last entry.
func (l *Log) Head() [32]byte { return l.head }

// Signed returns the time of the last entry that was not signed by a manager.
func (l *Log) Signed() time.Time { return l.signed }

// Len returns the number of entries. The last entry has the sequence Len() - 1.
func (l *Log) Len() uint64 { return uint64(l.entries.len()) }

// Size returns how many bytes Entries, Revocations and Changes take as fields of a protobuf
// message.
func (l *Log) Size() int { return l.size + l.folded.size + l.pending.size + l.changes.size }

// sizeOf returns the size of a statement as a protobuf field, including the tag and the length.
func sizeOf(s *warrenv1.Statement) int {
	return protowire.SizeTag(1) + protowire.SizeBytes(proto.Size(s))
}

// Contains reports whether the entry of that sequence has that hash.
func (l *Log) Contains(hash [32]byte, sequence uint64) bool {
	if sequence >= l.Len()-1 {
		return sequence == l.Len()-1 && hash == l.head
	}
	e, ok := l.entries.get(sequenceKey(sequence))
	return ok && e.hash == hash
}

// Entries returns the entries from a sequence on. They are shared and must not be modified.
func (l *Log) Entries(from uint64) []*warrenv1.Statement { return slices.Collect(l.Stream(from)) }

// Stream yields the same entries as Entries, without loading them all into memory.
func (l *Log) Stream(from uint64) iter.Seq[*warrenv1.Statement] {
	return func(yield func(*warrenv1.Statement) bool) {
		if from >= l.Len() {
			return
		}
		for e := range valuesFrom(l.entries, sequenceKey(from)) {
			if !yield(e.statement) {
				return
			}
		}
	}
}

// Policy returns the hash of the policy's text and its revision, which is 0 before the first
// policy.
func (l *Log) Policy() (hash [32]byte, revision uint64) { return l.policy, l.revision }
