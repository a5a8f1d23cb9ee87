package identity

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	warrenv1 "warren/api/warren/v1"
)

// These limit a statement's payload, in bytes, and its number of signatures. A statement is an
// envelope with a type, a protobuf payload, and Ed25519 signatures over both.
const (
	MaxPayload    = 64 << 10
	MaxSignatures = 16
)

// Type is a statement's domain tag: a signature over one type never counts
// for another.
type Type string

// These are all the statement types. The packages that use them define their payloads.
const (
	TypeEntry      Type = "warren/entry/v1"      // a link of the trust log
	TypeRevocation Type = "warren/revocation/v1" // withdraws a membership or a right
	TypeKeys       Type = "warren/keys/v1"       // a machine's tunnel keys
	TypeEndpoints  Type = "warren/endpoints/v1"  // where a machine can be reached
	TypeInvite     Type = "warren/invite/v1"     // invites a machine to join
	TypeClaim      Type = "warren/claim/v1"      // a machine's response to an invite
	TypeRejection  Type = "warren/rejection/v1"  // turns a claim down
	TypeOffer      Type = "warren/offer/v1"      // asks a device for a session
	TypeAnswer     Type = "warren/answer/v1"     // accepts an offer
	TypeStillHere  Type = "warren/still-here/v1" // a machine is alive and has its key
	TypeNote       Type = "warren/note/v1"       // a device's audit record of a session
	TypeCheckpoint Type = "warren/checkpoint/v1" // the size and root of an audit log
	TypeChange     Type = "warren/change/v1"     // edits members' records
	TypeResumed    Type = "warren/resumed/v1"    // an audit log continues from an older state
	TypeGiveUp     Type = "warren/give-up/v1"    // a restored controller waits no longer for members

	TypeRestoreDetails Type = "warren/restore-details/v1" // what members may drop after a restore

	TypeDocument    Type = "warren/document/v1"
	TypeDocumentKey Type = "warren/document-key/v1"

	TypeRows Type = "warren/rows/v1"

	TypeGatewayState Type = "warren/gateway-state/v1"

	TypeJob             Type = "warren/job/v1"
	TypeJobCancellation Type = "warren/job-cancellation/v1"

	TypePollRequest Type = "warren/poll-request/v1"

	TypeTicketEvent Type = "warren/ticket-event/v1"

	TypeBackupPermit Type = "warren/backup-permit/v1"

	TypeRecording Type = "warren/recording/v1"
)

// ErrStatement is wrapped by every error that rejects a statement.
var ErrStatement = errors.New("statement not acceptable")

// signingInput returns the bytes that signatures cover. They are DSSE's pre-authentication
// encoding, PAE (github.com/secure-systems-lab/dsse, version 1), which is unambiguous because it
// includes both lengths.
func signingInput(t Type, payload []byte) []byte {
	var b bytes.Buffer
	b.Grow(len(payload) + len(t) + 32)
	b.WriteString("DSSEv1 ")
	b.WriteString(strconv.Itoa(len(t)))
	b.WriteByte(' ')
	b.WriteString(string(t))
	b.WriteByte(' ')
	b.WriteString(strconv.Itoa(len(payload)))
	b.WriteByte(' ')
	b.Write(payload)
	return b.Bytes()
}

// Sign encodes message once and signs those bytes with every key given.
func Sign(t Type, message proto.Message, keys ...ed25519.PrivateKey) (*warrenv1.Statement, error) {
	payload, err := proto.MarshalOptions{Deterministic: true}.Marshal(message)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", t, err)
	}
	if len(payload) > MaxPayload {
		return nil, fmt.Errorf("%s of %d bytes is over %d: %w", t, len(payload), MaxPayload, ErrStatement)
	}
	if len(keys) == 0 || len(keys) > MaxSignatures {
		return nil, fmt.Errorf("%s with %d signatures, want 1 to %d: %w", t, len(keys), MaxSignatures, ErrStatement)
	}

	signed := signingInput(t, payload)
	s := &warrenv1.Statement{Type: string(t), Payload: payload}
	for _, k := range keys {
		pub, _ := k.Public().(ed25519.PublicKey)
		s.Signatures = append(s.Signatures, &warrenv1.Signature{Key: pub, Signature: ed25519.Sign(k, signed)})
	}
	return s, nil
}

// Countersign returns a copy of s that also carries the signature of key.
func Countersign(s *warrenv1.Statement, key ed25519.PrivateKey) *warrenv1.Statement {
	s = proto.CloneOf(s)
	pub, _ := key.Public().(ed25519.PublicKey)
	s.Signatures = append(s.Signatures, &warrenv1.Signature{Key: pub, Signature: ed25519.Sign(key, signingInput(Type(s.GetType()), s.GetPayload()))})
	return s
}

// Signers are the keys whose signatures on a statement have been verified.
type Signers []ed25519.PublicKey

// Has reports whether pub signed.
func (s Signers) Has(pub []byte) bool {
	for _, k := range s {
		if bytes.Equal(k, pub) {
			return true
		}
	}
	return false
}

// Verify checks a statement's type, size limits and signatures. One bad signature, or two by the
// same key, invalidate the whole statement. The caller must check that the right keys have signed.
func Verify(s *warrenv1.Statement, t Type) (Signers, error) { return verifyWith(s, t, ed25519.Verify) }

// Check takes the place of ed25519.Verify for a caller that has checked the signature before, or
// that checks many together before it uses the result. It may keep its arguments.
type Check func(key ed25519.PublicKey, message, signature []byte) bool

func verifyWith(s *warrenv1.Statement, t Type, check Check) (Signers, error) {
	if s == nil {
		return nil, fmt.Errorf("no %s: %w", t, ErrStatement)
	}
	if s.GetType() != string(t) {
		return nil, fmt.Errorf("type %.40q where %s is due: %w", s.GetType(), t, ErrStatement)
	}
	if err := checkLimits(s); err != nil {
		return nil, err
	}

	signed := signingInput(t, s.GetPayload())
	signers := make(Signers, 0, len(s.GetSignatures()))
	for _, sig := range s.GetSignatures() {
		pub := ed25519.PublicKey(sig.GetKey())
		if signers.Has(pub) {
			return nil, fmt.Errorf("%s signed twice by one key: %w", t, ErrStatement)
		}
		if !check(pub, signed, sig.GetSignature()) {
			return nil, fmt.Errorf("%s has a bad signature: %w", t, ErrStatement)
		}
		signers = append(signers, pub)
	}
	return signers, nil
}

func checkLimits(s *warrenv1.Statement) error {
	if n := len(s.GetPayload()); n > MaxPayload {
		return fmt.Errorf("payload of %d bytes is over %d: %w", n, MaxPayload, ErrStatement)
	}

	n := len(s.GetSignatures())
	if n == 0 || n > MaxSignatures {
		return fmt.Errorf("%d signatures, want 1 to %d: %w", n, MaxSignatures, ErrStatement)
	}
	for _, sig := range s.GetSignatures() {
		if len(sig.GetKey()) != ed25519.PublicKeySize || len(sig.GetSignature()) != ed25519.SignatureSize {
			return fmt.Errorf("key or signature of the wrong size: %w", ErrStatement)
		}
	}
	return nil
}

// Open verifies s and decodes its payload into message. Unknown fields are
// refused, because a signature must not vouch for data that the reader does not understand.
func Open(s *warrenv1.Statement, t Type, message proto.Message) (Signers, error) {
	return OpenWith(ed25519.Verify, s, t, message)
}

// OpenWith verifies the signatures of s with check, and decodes its payload into message.
func OpenWith(check Check, s *warrenv1.Statement, t Type, message proto.Message) (Signers, error) {
	signers, err := verifyWith(s, t, check)
	if err != nil {
		return nil, err
	}
	if err := Decode(s, t, message); err != nil {
		return nil, err
	}
	return signers, nil
}

// Decode decodes the payload of s into message without verifying the signatures. It is for callers
// that must read a statement to learn whose signatures it needs.
func Decode(s *warrenv1.Statement, t Type, message proto.Message) error {
	if s.GetType() != string(t) {
		return fmt.Errorf("type %.40q where %s is due: %w", s.GetType(), t, ErrStatement)
	}
	if n := len(s.GetPayload()); n > MaxPayload {
		return fmt.Errorf("payload of %d bytes is over %d: %w", n, MaxPayload, ErrStatement)
	}

	if err := (proto.UnmarshalOptions{RecursionLimit: 16}).Unmarshal(s.GetPayload(), message); err != nil {
		return fmt.Errorf("decode %s: %w", t, errors.Join(ErrStatement, err))
	}
	if Unknown(message.ProtoReflect()) {
		return fmt.Errorf("%s has fields this version does not know: %w", t, ErrStatement)
	}
	return nil
}

// Unknown reports whether m or any nested message has fields that its schema lacks.
func Unknown(m protoreflect.Message) bool {
	found := len(m.GetUnknown()) > 0
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil || f.IsMap():
			// Scalars contain no messages, and neither do our maps, which are from string to
			// string.
		case f.IsList():
			for i := range v.List().Len() {
				found = found || Unknown(v.List().Get(i).Message())
			}
		default:
			found = found || Unknown(v.Message())
		}
		return !found
	})
	return found
}

// HashOf returns the SHA-256 of the signed bytes. It excludes the signatures, so that adding one
// does not change a statement's identity.
func HashOf(s *warrenv1.Statement) [32]byte {
	return sha256.Sum256(signingInput(Type(s.GetType()), s.GetPayload()))
}
