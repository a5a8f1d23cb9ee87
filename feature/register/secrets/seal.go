package secrets

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/cloudflare/circl/group"
	"github.com/cloudflare/circl/secretsharing"

	continuityv1 "warren/api/warren/continuity/v1"
	"warren/mesh/identity"
)

// sealed is the body of a secret, with the name and the customer that its seal is tied to.
type sealed struct {
	*continuityv1.SealedSecret
	name, customer string
}

var errDamaged = errors.New("the seal is damaged")

// sharesNeeded returns the number of shares that open the secret.
func (s sealed) sharesNeeded() int { return len(s.GetCommitments()) }

// readerIndex returns the index of a key among the readers, or -1.
func (s sealed) readerIndex(key []byte) int {
	return slices.IndexFunc(s.GetReaders(), func(reader []byte) bool { return bytes.Equal(reader, key) })
}

func (s sealed) wellFormed() bool {
	hasValidThreshold := s.sharesNeeded() >= 1 && s.sharesNeeded() <= len(s.GetReaders())
	return hasValidThreshold && len(s.GetReaders()) <= maxReaders && len(s.GetShares()) == len(s.GetReaders())
}

// purpose returns the label under which the shares are sealed, which ties them to the secret and to
// all its readers. Somebody who copies the shares into a document with another name or another
// reader gets nothing that a holder can unseal.
func (s sealed) purpose() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %x %x %x", s.name, s.customer, s.GetReaders(), s.GetCommitments(), s.GetCiphertext()))
	return fmt.Sprintf("warren/secret/v1 %x", sum)
}

// seal replaces the password and the readers. needs is the number of readers whose shares together
// open the secret. If s has a RecoverySeal with a key, that key opens the secret too.
func (s sealed) seal(password string, readers [][]byte, needs int) error {
	key := group.Ristretto255.RandomScalar(rand.Reader)
	aead, err := cipherOf(key)
	if err != nil {
		return err
	}
	// The padding hides the length of a password.
	padded := append([]byte(password), make([]byte, padding-len(password)%padding)...)
	s.Ciphertext = aead.Seal(nil, nil, padded, nil)
	s.Readers = readers
	s.Shares = nil
	s.Commitments = nil
	sharing := secretsharing.New(rand.Reader, uint(needs-1), key) // its threshold is the most shares that open nothing
	for _, c := range sharing.CommitSecret() {
		raw, err := c.MarshalBinary()
		if err != nil {
			return err
		}
		s.Commitments = append(s.Commitments, raw)
	}
	purpose := s.purpose()
	for i, share := range sharing.Share(uint(len(readers))) {
		raw, err := share.Value.MarshalBinary()
		if err == nil {
			raw, err = identity.Seal(readers[i], purpose, raw)
		}
		if err != nil {
			return err
		}
		s.Shares = append(s.Shares, raw)
	}
	return s.sealForRecovery(key)
}

func (s sealed) sealForRecovery(key group.Scalar) error {
	recovery := s.GetRecovery()
	if recovery.GetKey() == nil {
		return nil
	}
	raw, err := key.MarshalBinary()
	if err != nil {
		return err
	}

	recovery.Version = s.version()
	recovery.Box, err = identity.Seal(recovery.GetKey(), s.purpose()+" recovery", raw)
	return err
}

// hasRecoverySeal reports whether the present password is sealed to a recovery key.
func (s sealed) hasRecoverySeal() bool {
	return s.GetRecovery().GetBox() != nil && s.GetRecovery().GetVersion() == s.version()
}

// openRecoverySeal opens the secret with the recovery key to which it is sealed.
func (s sealed) openRecoverySeal(recoveryKey ed25519.PrivateKey) (string, error) {
	raw, err := unseal(recoveryKey, s.purpose()+" recovery", s.GetRecovery().GetBox())
	if err != nil {
		return "", err
	}
	key := group.Ristretto255.NewScalar()
	if err := key.UnmarshalBinary(raw); err != nil {
		return "", err
	}
	return s.decrypt(key)
}

func cipherOf(key group.Scalar) (cipher.AEAD, error) {
	raw, err := key.MarshalBinary()
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(raw)
	block, err := aes.NewCipher(sum[:])
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// unseal is identity.NodeKey.Unseal for a technician's key, which has the same form as a node's
// key.
func unseal(key ed25519.PrivateKey, purpose string, box []byte) ([]byte, error) {
	k, err := identity.NodeKeyFromSeed(key.Seed())
	if err != nil {
		return nil, err
	}
	return k.Unseal(purpose, box)
}

// verifyShare decodes the share of the reader with an index, and checks it against the commitments.
// Without the check, a wrong share would silently give a wrong key.
func (s sealed) verifyShare(readerIndex int, raw []byte) (_ secretsharing.Share, ok bool) {
	g := group.Ristretto255
	share := secretsharing.Share{ID: g.NewScalar().SetUint64(uint64(readerIndex + 1)), Value: g.NewScalar()}
	var commitment secretsharing.SecretCommitment
	for _, c := range s.GetCommitments() {
		element := g.NewElement()
		if element.UnmarshalBinary(c) != nil {
			return share, false
		}
		commitment = append(commitment, element)
	}
	if err := share.Value.UnmarshalBinary(raw); err != nil {
		return share, false
	}
	return share, secretsharing.Verify(uint(s.sharesNeeded()-1), share, commitment)
}

// open recovers the password from verified shares. They are in a map by the reader's index, which
// keeps out a repeated share, on which Recover panics.
func (s sealed) open(byReader map[int]secretsharing.Share) (string, error) {
	var shares []secretsharing.Share
	for _, share := range byReader {
		shares = append(shares, share)
	}
	key, err := secretsharing.Recover(uint(s.sharesNeeded()-1), shares)
	if err != nil {
		return "", err
	}
	return s.decrypt(key)
}

func (s sealed) decrypt(key group.Scalar) (string, error) {
	aead, err := cipherOf(key)
	if err != nil {
		return "", err
	}
	padded, err := aead.Open(nil, nil, s.GetCiphertext(), nil)
	if err != nil {
		return "", errDamaged
	}
	return string(bytes.TrimRight(padded, "\x00")), nil
}
