package invite

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"io"
	"log/slog"
)

// SecretSize is the length of a secret in bytes: 160 bits.
const SecretSize = 20

// Secret is the secret in an invite link, which only the link's holder knows. It prints as
// "redacted", and only Link.String writes it out.
type Secret [SecretSize]byte

const redacted = "redacted"

// NewSecret reads a secret from random, which is crypto/rand.Reader outside tests.
func NewSecret(random io.Reader) (Secret, error) {
	var s Secret
	if _, err := io.ReadFull(random, s[:]); err != nil {
		return Secret{}, fmt.Errorf("draw an invite secret: %w", err)
	}
	return s, nil
}

// Format keeps every verb of fmt from printing the secret.
func (Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// LogValue keeps slog from printing the secret.
func (Secret) LogValue() slog.Value { return slog.StringValue(redacted) }

// MarshalText keeps encoders from writing the secret.
func (Secret) MarshalText() ([]byte, error) { return []byte(redacted), nil }

// Key derives the invite key from a secret: an Ed25519 key from the first 32 bytes of HKDF-SHA256
// (RFC 5869) with no salt. The Invite holds its public half.
func Key(s Secret) ed25519.PrivateKey {
	seed, err := hkdf.Key(sha256.New, s[:], nil, "warren/invite-key/v1", ed25519.SeedSize)
	if err != nil {
		panic(err) // only a length over 255 hashes is refused
	}
	return ed25519.NewKeyFromSeed(seed)
}

// LastingSecret returns the secret of a lasting invite, which is an invite without an end. It is
// derived from the technician's key and the invite's ID by HKDF-SHA256, so that they can show the
// link again, and nothing has to store it.
func LastingSecret(technician ed25519.PrivateKey, id ID) Secret {
	secret, err := hkdf.Key(sha256.New, technician.Seed(), id[:], "warren/lasting-invite/v1", SecretSize)
	if err != nil {
		panic(err) // as in Key
	}
	return Secret(secret)
}
