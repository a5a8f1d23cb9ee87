package document

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// A document is something that a technician signs and the controllers store, such as alert rules or
// a job. The signature covers a header with the hash of the body. A kind of document with secrets
// is sealed: its whole text is encrypted with a content key, and that key to each controller.

// The reasons why a document is refused. Errors of packages trust and identity are passed through.
var (
	ErrInvalid = errors.New("document not acceptable")
	ErrDenied  = errors.New("not the signer's to change")
	ErrStale   = errors.New("not the next revision")
	ErrFull    = errors.New("no room for the document")
	ErrOften   = errors.New("too many changes of documents")
)

// maxHeader limits the bytes of a header without keys, and so the bytes that a deletion can add to
// a set.
const maxHeader = 256

// Draft is a document before it is signed.
type Draft struct {
	Kind, Name string
	// Customer is a customer's code, EveryCustomer, or empty.
	Customer string
	// Revision is the document's newest revision plus one.
	Revision uint64
	// Seen is the Set's count of changes when the author looked that revision up. It prevents
	// replays.
	Seen uint64
	// Expires is zero for never.
	Expires time.Time
	Deleted bool
	Body    []byte
	// Secret is the whole text of a sealed kind. Body is then the part that may be shown.
	Secret []byte
	// SecretOf, if set, is a version whose sealed text is reused without decrypting it, in place of
	// Secret.
	SecretOf *Version
}

// Sign signs d. If its kind is sealed, it also encrypts the secret text to the controllers in log.
func (d Draft) Sign(log *trust.Log, key ed25519.PrivateKey) (*warrenv1.SignedDocument, error) {
	mesh := log.Mesh()
	h := &warrenv1.DocumentHeader{
		Mesh: mesh[:], Kind: d.Kind, Name: d.Name, Revision: d.Revision, Seen: d.Seen, Deleted: d.Deleted, BodyHash: sha256Of(d.Body),
		Customer: d.Customer,
	}
	if !d.Expires.IsZero() {
		h.Expires = d.Expires.UnixMilli()
	}

	out := &warrenv1.SignedDocument{Body: d.Body}
	var err error
	if old := d.SecretOf; old != nil {
		h.SealedHash = old.SealedHash
		h.KeyHash = old.KeyHash
		h.Keys = old.allKeys()
		out.Sealed = old.stored.GetDocument().GetSealed()
	} else if kind, _ := KindOf(d.Kind); kind.Sealed && !d.Deleted {
		if out.Sealed, err = sealText(h, d.Secret, log); err != nil {
			return nil, fmt.Errorf("seal %s: %w", d.Kind, err)
		}
	}

	out.Header, err = identity.Sign(identity.TypeDocument, h, key)
	return out, err
}

// Version is one verified revision of a document. It is immutable.
type Version struct {
	*warrenv1.DocumentHeader
	// Hash is the hash of the header's statement.
	Hash [32]byte
	// Author is the technician's name.
	Author string
	// Time is the Raft leader's clock when the version was committed.
	Time time.Time
	Body []byte

	kind       Kind
	byManager  bool // the kind is for admins, but its author only manages one customer
	signer     ed25519.PublicKey
	stored     *warrenv1.StoredDocument
	size       int         // of stored
	passedKeys []passedKey // content keys for controllers that were added later
}

// Open verifies a stored version. It checks only the properties that stay true, since the author
// may have been revoked or have lost their mandate afterwards. The sealed part may be missing.
func Open(m *warrenv1.StoredDocument, log *trust.Log) (*Version, error) {
	doc := m.GetDocument()
	h := &warrenv1.DocumentHeader{}
	signers, err := identity.Open(doc.GetHeader(), identity.TypeDocument, h)
	if err != nil {
		return nil, err
	}

	v := &Version{
		DocumentHeader: h, Hash: identity.HashOf(doc.GetHeader()), Time: time.UnixMilli(m.GetTime()).UTC(),
		Body: doc.GetBody(), signer: signers[0], stored: m, size: proto.Size(m),
	}
	v.kind, _ = KindOf(h.GetKind())
	if flaw := v.findFlaw(log.Mesh()); flaw != "" {
		return nil, fmt.Errorf("%w: %.80q %s", ErrInvalid, v.Title(), flaw)
	}

	// The author must be a technician. For a kind that admins write, any other author must at some
	// time have had a mandate (an admin's permission to manage the customer) that covers v.
	t, ok := log.Technician(v.signer)
	v.byManager = v.kind.Admin && !t.Admin
	if !ok || (v.byManager && !slices.ContainsFunc(log.MandatesEver(v.signer, v.Customer), v.coveredBy)) {
		return nil, fmt.Errorf("%w: %s", ErrDenied, v.Title())
	}
	if t.ServiceAccount && !v.kind.Observers {
		return nil, fmt.Errorf("%w: %s is a service account, which cannot sign %s", ErrDenied, t.Name, v.Title())
	}
	v.Author = t.Name

	for _, s := range m.GetKeys() {
		k, err := verifyPassedKey(s)
		if err != nil {
			return nil, err
		}
		if _, member := log.Device(k.from); !member || k.document != v.Hash {
			return nil, fmt.Errorf("%w: %s has a key that does not belong to it", ErrInvalid, v.Title())
		}
		v.passedKeys = append(v.passedKeys, k)
	}
	return v, nil
}

// findFlaw describes how v is malformed, or returns "" if it is well-formed.
func (v *Version) findFlaw(mesh identity.MeshID) string {
	doc := v.stored.GetDocument()
	switch {
	case v.kind == Kind{}:
		return "is of an unknown kind"
	case !bytes.Equal(v.Mesh, mesh[:]):
		return "is of another mesh"
	case len(doc.GetHeader().GetSignatures()) != 1:
		return "has more than one signature"
	case !v.Sealed() && len(doc.GetHeader().GetPayload()) > maxHeader+len(v.Customer):
		return "has an oversized header"
	case v.kind.Named && !identity.ValidName(v.Name), !v.kind.Named && v.Name != "":
		return "cannot have that name"
	case v.Customer != "" && v.Customer != EveryCustomer && !identity.ValidName(v.Customer):
		return "cannot belong to that customer"
	case v.Revision == 0 || v.Expires < 0 || v.stored.GetTime() < 0:
		return "has an impossible revision or time"
	case len(v.Body) > v.kind.MaxBody || len(doc.GetSealed()) > v.kind.MaxBody+sealOverhead:
		return fmt.Sprintf("is over %d bytes", v.kind.MaxBody)
	case v.Deleted && v.kind.Job:
		return "cannot be deleted"
	case v.Deleted && len(v.Body) > 0:
		return "is deleted but has a body"
	case !bytes.Equal(v.BodyHash, sha256Of(v.Body)), len(doc.GetSealed()) > 0 && !bytes.Equal(v.SealedHash, sha256Of(doc.GetSealed())):
		return "is not what was signed"
	case !v.Sealed() && len(v.SealedHash)+len(v.KeyHash)+len(v.Keys)+len(v.stored.GetKeys()) > 0:
		return "cannot be sealed"
	case v.Sealed() && v.hasMalformedKeys():
		return "is not properly sealed"
	}
	return ""
}

func (v *Version) hasMalformedKeys() bool {
	return len(v.KeyHash) != sha256.Size || len(v.stored.GetKeys()) > maxPassedKeys || slices.ContainsFunc(v.Keys, isMalformedKey)
}

// Title returns the kind, followed by the name if there is one.
func (v *Version) Title() string { return strings.TrimSpace(v.Kind + " " + v.Name) }

// UniqueRevision returns a number that only this version has, whereas Revision starts again once a
// document has been dropped, and goes back at a restore. It is 0 for nil.
func (v *Version) UniqueRevision() uint64 {
	if v == nil {
		return 0
	}
	return UniqueRevisionOf(v.Hash)
}

// MinUniqueRevision is above every Revision, so that a request may name either. Twice that is still
// exact as a JSON number.
const MinUniqueRevision = 1 << 52

// UniqueRevisionOf returns the unique revision of the version whose header has a hash.
func UniqueRevisionOf(hash [32]byte) uint64 {
	return MinUniqueRevision + binary.BigEndian.Uint64(hash[:])%MinUniqueRevision
}

// Signer returns the author's key.
func (v *Version) Signer() ed25519.PublicKey { return v.signer }

// Sealed reports whether the version has secrets.
func (v *Version) Sealed() bool { return v.kind.Sealed && !v.Deleted }

// InForce reports whether the version is neither a deletion nor expired at now. It does not check
// that the version is the newest.
func (v *Version) InForce(now time.Time) bool {
	return !v.Deleted && (v.Expires == 0 || now.UnixMilli() < v.Expires)
}

// Public returns the version without its sealed part, for Open on another machine.
func (v *Version) Public() *warrenv1.StoredDocument {
	return &warrenv1.StoredDocument{
		Document: &warrenv1.SignedDocument{Header: v.stored.GetDocument().GetHeader(), Body: v.Body},
		Time:     v.stored.GetTime(), Keys: v.stored.GetKeys(),
	}
}

// Whole returns the version with its sealed part.
func (v *Version) Whole() *warrenv1.StoredDocument { return v.stored }

// withoutSecrets returns v as the history keeps it once it is replaced, since nobody needs old
// secrets.
func (v *Version) withoutSecrets() *Version {
	old := *v
	old.stored = v.Public()
	old.stored.Keys = nil
	old.passedKeys = nil
	old.size = proto.Size(old.stored)
	return &old
}

func sha256Of(b []byte) []byte {
	sum := sha256.Sum256(b)
	return sum[:]
}
