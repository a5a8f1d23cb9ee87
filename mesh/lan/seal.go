package lan

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// These are the size limits of a LAN announcement, whose protobuf message is named Call.
const (
	// MaxDatagram is a size that passes every link without fragmentation.
	MaxDatagram   = 1200
	maxStatements = 4
	senderIDSize  = 8

	overhead = chacha20poly1305.NonceSizeX + chacha20poly1305.Overhead
)

// errAnnouncement is wrapped by every error that rejects a datagram.
var errAnnouncement = errors.New("call not acceptable")

// sealer encrypts announcements, to hide them from anyone who does not know the mesh ID. The nonces
// of XChaCha20-Poly1305 (draft-irtf-cfrg-xchacha) are long enough for many machines to choose them
// at random under one key.
type sealer struct{ aead cipher.AEAD }

func newSealer(mesh identity.MeshID) (sealer, error) {
	key, err := hkdf.Key(sha256.New, mesh[:], nil, "warren lan v1", chacha20poly1305.KeySize)
	if err != nil {
		return sealer{}, fmt.Errorf("derive key: %w", err)
	}

	aead, err := chacha20poly1305.NewX(key)
	if err != nil {
		return sealer{}, fmt.Errorf("derive key: %w", err)
	}
	return sealer{aead}, nil
}

// sealAnnouncement encodes and encrypts c. It fails if the result does not fit in one datagram.
func (s sealer) sealAnnouncement(c *warrenv1.Call) ([]byte, error) {
	plaintext, err := proto.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("encode call: %w", err)
	}
	if n := len(plaintext) + overhead; n > MaxDatagram {
		return nil, fmt.Errorf("%d bytes are over %d: %w", n, MaxDatagram, errAnnouncement)
	}

	nonce := make([]byte, chacha20poly1305.NonceSizeX, MaxDatagram)
	_, _ = rand.Read(nonce) // never fails
	return s.aead.Seal(nonce, nonce, plaintext, nil), nil
}

// openDatagram decrypts and decodes the announcement in a datagram.
func (s sealer) openDatagram(datagram []byte) (*warrenv1.Call, error) {
	if n := len(datagram); n > MaxDatagram || n < overhead {
		return nil, fmt.Errorf("%d bytes: %w", n, errAnnouncement)
	}

	nonce := datagram[:chacha20poly1305.NonceSizeX]
	sealed := datagram[chacha20poly1305.NonceSizeX:]
	plaintext, err := s.aead.Open(nil, nonce, sealed, nil)
	if err != nil {
		return nil, fmt.Errorf("does not open: %w", errAnnouncement)
	}
	return decodeAnnouncement(plaintext)
}

// decodeAnnouncement decodes untrusted plaintext: anyone who has ever known the mesh ID could have
// written it.
func decodeAnnouncement(plaintext []byte) (*warrenv1.Call, error) {
	if len(plaintext) > MaxDatagram {
		return nil, fmt.Errorf("%d bytes: %w", len(plaintext), errAnnouncement)
	}

	c := &warrenv1.Call{}
	if err := (proto.UnmarshalOptions{RecursionLimit: 16}).Unmarshal(plaintext, c); err != nil {
		return nil, errors.Join(errAnnouncement, err)
	}
	if len(c.GetCaller()) != senderIDSize || len(c.GetStatements()) > maxStatements {
		return nil, fmt.Errorf("caller of %d bytes, %d statements: %w", len(c.GetCaller()), len(c.GetStatements()), errAnnouncement)
	}
	return c, nil
}
