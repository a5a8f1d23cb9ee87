package job

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// A job is work (a command, a script or a built-in action) that a technician signs for machines to
// run. The signature covers only the manifest, which has the hash of the work and selects the
// targets. A job either lists its targets, as the leaves of a Merkle tree whose root is in the
// manifest, or is a standing job, whose scope selects them by tag, site or customer. To seal a
// secret is to encrypt it to one machine's key.

// Verb is the policy verb that grants the right to run jobs.
const Verb = "run"

// ErrInvalid is wrapped by every error about a job that is malformed or beyond a
// limit.
var ErrInvalid = errors.New("invalid job")

// ID names a job through all its versions.
type ID [16]byte

// NonceSize is the length of a manifest's nonce, in bytes.
const NonceSize = 16

// SetAuthor sets a manifest's author, adds a nonce if there is none, and derives the job's ID
// from both.
func SetAuthor(m *jobv1.Manifest, author ed25519.PublicKey) {
	if len(m.GetNonce()) == 0 {
		m.Nonce = make([]byte, NonceSize)
		rand.Read(m.Nonce) // never fails, see crypto/rand
	}
	m.Author = author
	m.Id = deriveID(m)
}

// deriveID hashes the author into the job's ID, so that nobody can claim the ID of another
// author's job on a machine.
func deriveID(m *jobv1.Manifest) []byte {
	hash := sha256.Sum256(slices.Concat([]byte("warren job id"), m.GetAuthor(), m.GetNonce()))
	return hash[:len(ID{})]
}

// String returns the ID as 32 hexadecimal characters.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// Short returns the prefix of the ID that is shown to users.
func (id ID) Short() string { return id.String()[:8] }

// Draft is a job before it is signed.
type Draft struct {
	// Manifest does not have the ID, the author, the hashes and the target count yet. If it has no
	// nonce either, the draft is a new job.
	Manifest *jobv1.Manifest
	Work     *jobv1.Work
	// Targets are node keys, in the order of the roll-out. A standing job has a scope instead.
	Targets []ed25519.PublicKey
	// Polled are the targets without an agent. They come before Targets in the roll-out.
	Polled []*jobv1.Polled
	// Customers maps some targets to a customer's code. The job runs on such a target only while
	// the target belongs to that customer.
	Customers map[identity.NodeID]string
	Secrets   map[string]string
	Passwords Passwords
	// Continues, if set, is the version before. Its other targets keep their results; see Job.Kept.
	Continues *Job
}

// Sign completes the draft and signs it.
func (d Draft) Sign(key ed25519.PrivateKey) (*Job, error) {
	m := proto.CloneOf(d.Manifest)
	work := proto.CloneOf(d.Work)
	work.Secrets = slices.Sorted(maps.Keys(d.Secrets))
	SetAuthor(m, key.Public().(ed25519.PublicKey))
	err := d.Passwords.sealIntoOptions(work.GetAction(), sealPurpose(m))
	if err != nil {
		return nil, err
	}

	signed := &jobv1.SignedJob{}
	if signed.Work, err = (proto.MarshalOptions{Deterministic: true}).Marshal(work); err != nil {
		return nil, invalidf("its text is not UTF-8")
	}
	hash := sha256.Sum256(signed.GetWork())
	m.WorkHash = hash[:]

	if signed.Targets, err = d.buildLeaves(sealPurpose(m)); err != nil {
		return nil, err
	}
	if len(signed.GetTargets()) > 0 {
		m.TargetsRoot = newTree(signed.GetTargets()).rootHash()
		m.TargetCount = uint32(len(signed.GetTargets())) // Open checks the limit
	}

	if signed.Manifest, err = identity.Sign(identity.TypeJob, m, key); err != nil {
		return nil, invalidf("%w", err)
	}

	// Many leaves of devices are stored compressed, which does not change the tree.
	if n := len(d.Polled); n >= packThreshold {
		signed.Packed = packLeaves(signed.GetTargets()[:n])
		signed.Targets = signed.GetTargets()[n:]
	}

	j, err := Open(signed)
	// Attach the earlier versions that have targets which this version lacks; see Job.Kept.
	if err == nil && d.Continues != nil {
		before := d.Continues.Signed
		_, signed.Earlier = j.findKept(append([]*jobv1.SignedJob{before}, before.GetEarlier()...))
	}
	return j, err
}

// buildLeaves returns the leaves of the Merkle tree of targets: first the devices without an
// agent, then the machines, each with the job's secrets sealed to its key.
func (d Draft) buildLeaves(purpose string) (targets []*jobv1.Target, err error) {
	secrets, err := proto.Marshal(&jobv1.Secrets{Values: d.Secrets})
	if err != nil || len(secrets) > MaxSecrets {
		return nil, invalidf("secrets must be text of at most %d bytes in all", MaxSecrets)
	}
	for name, value := range d.Secrets {
		if strings.ContainsRune(value, 0) {
			return nil, invalidf("the secret %.80q contains a NUL byte, which no environment variable can hold", name)
		}
	}

	// A device gets no secrets. Its field Sealed holds its description instead, unencrypted.
	for _, p := range d.Polled {
		id := TargetOf(p)
		target := &jobv1.Target{Node: id[:]}
		if target.Sealed, err = proto.Marshal(p); err != nil || !ValidPolled(p) {
			return nil, invalidf("the device %.80q cannot be a target", p.GetName())
		}
		targets = append(targets, target)
	}

	for _, key := range d.Targets {
		id := identity.NodeIDOf(key)
		target := &jobv1.Target{Node: id[:], Customer: d.Customers[id]}
		if len(secrets) > 0 {
			if target.Sealed, err = identity.Seal(key, purpose, secrets); err != nil {
				return nil, err
			}
		}
		targets = append(targets, target)
	}
	return targets, nil
}

// sealPurpose returns the label that binds sealed secrets to one author and job.
func sealPurpose(m *jobv1.Manifest) string {
	return fmt.Sprintf("warren job secrets %x %x", m.GetAuthor(), m.GetId())
}

// Header is a manifest that is well formed and signed by its author. Plan checks separately
// whether that author has any rights.
type Header struct {
	*jobv1.Manifest
	ID       ID
	Signers  identity.Signers
	Schedule Schedule
}

// OpenManifest checks a manifest and its signatures.
func OpenManifest(s *warrenv1.Statement) (Header, error) {
	h := Header{Manifest: &jobv1.Manifest{}}
	var err error
	if h.Signers, err = identity.Open(s, identity.TypeJob, h.Manifest); err != nil {
		return h, invalidf("%w", err)
	}
	if !h.Signers.Has(h.GetAuthor()) {
		return h, invalidf("its author has not signed it")
	}
	if err := checkManifest(h.Manifest); err != nil {
		return h, err
	}

	h.ID = ID(h.GetId())
	h.Schedule, err = ParseSchedule(h.GetTerms().GetSchedule())
	return h, err
}

// openWork decodes and validates the work, after checking it against the hash in the manifest.
func (h Header) openWork(encoded []byte) (*jobv1.Work, error) {
	if len(encoded) > MaxWork {
		return nil, invalidf("a command or script may have at most %d KiB", MaxWork>>10)
	}
	if hash := sha256.Sum256(encoded); !bytes.Equal(hash[:], h.GetWorkHash()) {
		return nil, invalidf("the work is not what was signed")
	}

	work := &jobv1.Work{}
	if err := proto.Unmarshal(encoded, work); err != nil || identity.Unknown(work.ProtoReflect()) {
		return nil, invalidf("this version of warren cannot read the work")
	}
	return work, checkWork(h.Manifest, work)
}

// WorkOf returns the verified work of s. Unlike Open, it does not need the job's targets.
func (h Header) WorkOf(s *jobv1.SignedJob) (*jobv1.Work, error) { return h.openWork(s.GetWork()) }

// Job is one version of a job, whole and consistent. It is immutable.
type Job struct {
	Header
	Signed *jobv1.SignedJob
	Work   *jobv1.Work
	// Targets are the listed machines, in the order of the roll-out.
	Targets []identity.NodeID
	// Polled has the targets that are devices without an agent.
	Polled map[identity.NodeID]*jobv1.Polled
	// Customers maps targets to customer codes; see Draft.Customers.
	Customers map[identity.NodeID]string

	leaves      []*jobv1.Target
	tree        tree
	indexByNode map[identity.NodeID]int
}

// Open checks that the parts of a job belong together. s must not change afterwards.
func Open(s *jobv1.SignedJob) (j *Job, err error) {
	j = &Job{Signed: s, Polled: map[identity.NodeID]*jobv1.Polled{}, Customers: map[identity.NodeID]string{}, indexByNode: make(map[identity.NodeID]int, len(s.GetTargets()))}
	if j.Header, err = OpenManifest(s.GetManifest()); err != nil {
		return nil, err
	}
	if j.Work, err = j.openWork(s.GetWork()); err != nil {
		return nil, err
	}

	// Index the targets, and rebuild their tree to compare it with the signed root.
	if j.leaves, err = unpackLeaves(s.GetPacked(), int(j.GetTargetCount())); err != nil {
		return nil, err
	}
	j.leaves = append(j.leaves, s.GetTargets()...)
	for i, t := range j.leaves {
		if len(t.GetNode()) != len(identity.NodeID{}) {
			return nil, invalidf("a target is no NodeID")
		}
		id := identity.NodeID(t.GetNode())
		j.Targets = append(j.Targets, id)
		j.indexByNode[id] = i
		if p := decodePolled(t.GetSealed(), func(target identity.NodeID) bool { return target == id }); p != nil {
			j.Polled[id] = p
		}
		if code := t.GetCustomer(); code != "" {
			j.Customers[id] = code
		}
	}

	j.tree = newTree(j.leaves)
	// The targets must be free of duplicates, and match the signed count and root.
	if len(j.indexByNode) != len(j.Targets) || len(j.Targets) != int(j.GetTargetCount()) || !bytes.Equal(j.tree.rootHash(), j.GetTargetsRoot()) {
		return nil, invalidf("the targets are not those that were signed")
	}
	return j, nil
}

// Assign returns the part of the job that is sent to one machine, and false if the machine is not
// a listed target. A standing job has the same assignment for every machine.
func (j *Job) Assign(node identity.NodeID) (*jobv1.Assignment, bool) {
	a := &jobv1.Assignment{Manifest: j.Signed.GetManifest(), Work: j.Signed.GetWork()}
	i, listed := j.indexByNode[node]
	if listed {
		a.Index = uint32(i)
		a.Sealed = j.leaves[i].GetSealed()
		a.Proof = j.tree.inclusionProof(i)
		a.Customer = j.Customers[node]
	}
	return a, listed || j.GetScope() != nil
}

// Cancel signs a cancellation of this version and all earlier versions.
func (h Header) Cancel(key ed25519.PrivateKey) (*warrenv1.Statement, error) {
	return identity.Sign(identity.TypeJobCancellation, &jobv1.Cancellation{Mesh: h.GetMesh(), Id: h.GetId(), Version: h.GetVersion()}, key)
}

// FollowProof returns the signature with which the author may read a job's output on a machine.
// The tunnel is not enough: it authenticates only the author's node, whose other local users can
// reach the peer port too.
func (h Header) FollowProof(key ed25519.PrivateKey, node identity.NodeID) ([]byte, error) {
	claim, options := h.followClaim(node)
	return key.Sign(nil, claim, options)
}

// MayFollow reports whether proof is the author's FollowProof for node.
func (h Header) MayFollow(proof []byte, node identity.NodeID) bool {
	claim, options := h.followClaim(node)
	// The manifest may be unverified, and Verify panics for a key of the wrong size.
	return len(h.GetAuthor()) == ed25519.PublicKeySize && ed25519.VerifyWithOptions(h.GetAuthor(), claim, proof, options) == nil
}

func (h Header) followClaim(node identity.NodeID) ([]byte, *ed25519.Options) {
	return slices.Concat(h.ID[:], node[:]), &ed25519.Options{Context: "warren job output"}
}

// invalidError matches ErrInvalid without adding the words "invalid job" to its message.
type invalidError struct{ error }

func (e invalidError) Is(target error) bool { return target == ErrInvalid }
func (e invalidError) Unwrap() error        { return e.error }

func invalidf(format string, args ...any) error { return invalidError{fmt.Errorf(format, args...)} }
