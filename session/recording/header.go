package recording

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	recordingv1 "warren/api/warren/recording/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// ErrAltered is wrapped by every error that rejects a recording's header or one of its chunks.
var ErrAltered = errors.New("it is not what the device has recorded")

// A recording's ID has idLength hexadecimal digits. The first timeDigits of them are its start in
// Unix milliseconds.
const (
	idLength   = 32
	timeDigits = 12
)

func newID(started time.Time) string {
	var random [(idLength - timeDigits) / 2]byte
	rand.Read(random[:]) // never fails, see crypto/rand
	return fmt.Sprintf("%0*x%x", timeDigits, max(started.UnixMilli(), 0), random)
}

// ValidID reports whether id has the form of a recording's ID, which is also safe as a file name.
func ValidID(id string) bool {
	return len(id) == idLength && strings.Trim(id, "0123456789abcdef") == ""
}

// Started returns the start time in a valid ID, which is from the device's clock.
func Started(id string) time.Time {
	millis, _ := strconv.ParseInt(id[:timeDigits], 16, 64) // a valid ID has digits there
	return time.UnixMilli(millis)
}

// OpenHeader verifies that s is a recording's header, signed by node, a NodeID in hexadecimal.
func OpenHeader(s *warrenv1.Statement, mesh identity.MeshID, node string) (*recordingv1.Header, error) {
	h := &recordingv1.Header{}
	signers, err := identity.Open(s, identity.TypeRecording, h)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrAltered, err)
	case len(signers) != 1 || identity.NodeIDOf(signers[0]).String() != node:
		return nil, fmt.Errorf("%w: another machine has signed its header", ErrAltered)
	case !bytes.Equal(h.GetMesh(), mesh[:]) || !ValidID(h.GetId()):
		return nil, fmt.Errorf("%w: its header is of another mesh, or has no ID", ErrAltered)
	}
	return h, nil
}

func keyPurpose(id string) string { return "warren recording " + id }

// SealKey encrypts a recording's key for a machine, given that machine's public node key.
func SealKey(id string, key []byte, to ed25519.PublicKey) (*recordingv1.SealedKey, error) {
	sealed, err := identity.Seal(to, keyPurpose(id), key)
	return &recordingv1.SealedKey{Node: identity.NodeIDOf(to).String(), Key: sealed}, err
}

// UnsealKey decrypts a recording's key with a machine's node key. It looks in the header and among
// the keys that were passed on later. It returns nil if there is no key for the machine.
func UnsealKey(h *recordingv1.Header, passed []*recordingv1.SealedKey, machine identity.NodeKey) []byte {
	self := machine.ID().String()
	for _, list := range [][]*recordingv1.SealedKey{h.GetKeys(), passed} {
		for _, sealed := range list {
			if sealed.GetNode() != self {
				continue
			}

			// Anybody can seal a key of their own, so only the signed hash shows the right one.
			key, err := machine.Unseal(keyPurpose(h.GetId()), sealed.GetKey())
			if hash := sha256.Sum256(key); err == nil && bytes.Equal(hash[:], h.GetKeyHash()) {
				return key
			}
		}
	}
	return nil
}
