package broker

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
	"warren/session"
)

// Bounds of an offer's fields, in bytes.
const (
	nonceSize  = 32
	maxVerb    = 32
	maxHost    = 63
	maxUser    = 64
	maxRequest = 48 << 10
)

// errOffer is wrapped by every error that rejects an offer for its form or signature.
var errOffer = errors.New("offer not acceptable")

// offer is a technician's signed request for a session, decoded and with its field sizes checked.
// Nothing in it can be trusted until verifySignature has succeeded.
type offer struct {
	mesh        identity.MeshID
	session     session.ID
	technician  ed25519.PublicKey
	node        identity.NodeID // the machine that the technician works from
	device      identity.NodeID
	nonce       [nonceSize]byte   // issued by the device, against replay
	fingerprint [sha256.Size]byte // of the technician's DTLS or TLS certificate
	host        string            // a machine in the device's LAN; empty for the device itself
	verb        string            // the kind of session, such as "shell"
	user        string
	reason      string
	request     []byte    // the parameters for that kind
	time        time.Time // the technician's clock, for the record only

	statement *warrenv1.Statement // the encoded offer with its signature
}

// decodeOffer decodes the payload and checks the sizes of its fields. The signature is verified
// later, so that junk costs no elliptic-curve operation.
func decodeOffer(s *warrenv1.Statement) (offer, error) {
	if s.GetType() != string(identity.TypeOffer) {
		return offer{}, fmt.Errorf("statement of type %.40q: %w", s.GetType(), errOffer)
	}
	if n := len(s.GetPayload()); n > identity.MaxPayload {
		return offer{}, fmt.Errorf("payload of %d bytes: %w", n, errOffer)
	}

	var m warrenv1.Offer
	if err := (proto.UnmarshalOptions{RecursionLimit: 4}).Unmarshal(s.GetPayload(), &m); err != nil {
		return offer{}, fmt.Errorf("decode: %w", errors.Join(errOffer, err))
	}
	if len(m.ProtoReflect().GetUnknown()) > 0 {
		return offer{}, fmt.Errorf("unknown fields: %w", errOffer)
	}

	o := offer{
		technician: m.GetTechnician(), verb: m.GetVerb(), user: m.GetOsUser(), reason: m.GetReason(),
		request: m.GetRequest(), time: time.UnixMilli(m.GetTime()), host: m.GetHost(), statement: s,
	}
	sizesOK := copyExact(o.mesh[:], m.GetMesh()) && copyExact(o.session[:], m.GetSession()) &&
		len(m.GetTechnician()) == ed25519.PublicKeySize &&
		copyExact(o.node[:], m.GetTechnicianNode()) && copyExact(o.device[:], m.GetDevice()) &&
		copyExact(o.nonce[:], m.GetNonce()) && copyExact(o.fingerprint[:], m.GetFingerprint())
	switch {
	case !sizesOK:
		return offer{}, fmt.Errorf("a field of the wrong size: %w", errOffer)
	case !isValidLabel(o.verb, maxVerb):
		return offer{}, fmt.Errorf("verb %.40q: %w", o.verb, errOffer)
	case o.host != "" && !isValidLabel(o.host, maxHost):
		return offer{}, fmt.Errorf("host %.80q: %w", o.host, errOffer)
	case o.user != "" && !isValidUserName(o.user, maxUser): // some verbs have no user; the policy decides
		return offer{}, fmt.Errorf("user %.80q: %w", o.user, errOffer)
	case len(o.reason) > session.MaxReason || !utf8.ValidString(o.reason):
		return offer{}, fmt.Errorf("reason of %d bytes: %w", len(o.reason), errOffer)
	case len(o.request) > maxRequest:
		return offer{}, fmt.Errorf("request of %d bytes: %w", len(o.request), errOffer)
	}
	return o, nil
}

// verifySignature checks that the named technician, and nobody else, signed the offer.
func (o offer) verifySignature() error {
	signers, err := identity.Verify(o.statement, identity.TypeOffer)
	if err != nil {
		return errors.Join(errOffer, err)
	}
	if len(signers) != 1 || !signers.Has(o.technician) {
		return fmt.Errorf("not signed by the technician it names: %w", errOffer)
	}
	return nil
}

// sign makes the statement that decodeOffer reads.
func (o offer) sign(key ed25519.PrivateKey) (*warrenv1.Statement, error) {
	return identity.Sign(identity.TypeOffer, &warrenv1.Offer{
		Mesh: o.mesh[:], Session: o.session[:], Technician: o.technician, TechnicianNode: o.node[:],
		Device: o.device[:], Nonce: o.nonce[:], Fingerprint: o.fingerprint[:], Verb: o.verb, OsUser: o.user,
		Reason: o.reason, Request: o.request, Time: o.time.UnixMilli(), Host: o.host,
	}, key)
}

// signAnswer returns the answer, the signed statement with which a device accepts o. It holds the
// fingerprint of the device's certificate.
func signAnswer(o offer, fingerprint [sha256.Size]byte, key identity.NodeKey, now time.Time) (*warrenv1.Statement, error) {
	hash := sha256.Sum256(o.statement.GetPayload())
	return identity.Sign(identity.TypeAnswer, &warrenv1.Answer{
		Offer: hash[:], Fingerprint: fingerprint[:], Verb: o.verb, OsUser: o.user, Time: now.UnixMilli(),
	}, key.Signer())
}

// verifyAnswer verifies that s is the device's answer to o, and returns the fingerprint of the
// device's certificate.
func verifyAnswer(s *warrenv1.Statement, o offer, device ed25519.PublicKey) ([sha256.Size]byte, error) {
	var fingerprint [sha256.Size]byte
	var m warrenv1.Answer
	signers, err := identity.Open(s, identity.TypeAnswer, &m)
	if err != nil {
		return fingerprint, errors.Join(session.ErrNoAnswer, err)
	}

	hash := sha256.Sum256(o.statement.GetPayload())
	switch {
	case len(signers) != 1 || !signers.Has(device):
		err = errors.New("not signed by the device")
	case !bytes.Equal(m.GetOffer(), hash[:]):
		err = errors.New("answers another offer")
	case m.GetVerb() != o.verb || m.GetOsUser() != o.user:
		err = errors.New("grants something else than was asked")
	case !copyExact(fingerprint[:], m.GetFingerprint()):
		err = errors.New("fingerprint of the wrong size")
	}
	if err != nil {
		return fingerprint, errors.Join(session.ErrNoAnswer, err)
	}
	return fingerprint, nil
}

// copyExact copies src to dst if their lengths are equal, and reports whether they are.
func copyExact(dst, src []byte) bool { return len(src) == len(dst) && copy(dst, src) == len(dst) }

// isValidLabel reports whether s can be a verb or a host name: at most limit lower-case letters,
// digits and inner hyphens.
func isValidLabel(s string, limit int) bool {
	if s == "" || len(s) > limit {
		return false
	}
	if s[0] == '-' || s[len(s)-1] == '-' {
		return false
	}

	for _, c := range []byte(s) {
		isLetter := c >= 'a' && c <= 'z'
		isDigit := c >= '0' && c <= '9'
		if !isLetter && !isDigit && c != '-' {
			return false
		}
	}
	return true
}

// isValidUserName reports whether s can name an OS user. It must be printable, and have nothing
// with a special meaning in a passwd file, a path or a command line. Inner spaces are allowed,
// because Windows and domain accounts have them.
func isValidUserName(s string, limit int) bool {
	if s == "" || len(s) > limit {
		return false
	}
	if s[0] == '-' || !utf8.ValidString(s) {
		return false
	}

	for _, r := range s {
		isControl := r < ' ' || (r >= 0x7f && r < 0xa0)
		isSeparator := r == ':' || r == '/' || r == ','
		if isControl || isSeparator {
			return false
		}
	}

	isDotName := s == "." || s == ".."
	hasOuterSpace := s[0] == ' ' || s[len(s)-1] == ' '
	return !isDotName && !hasOuterSpace
}
