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

// sealedSecret is the encrypted body of a secret, with the name and the customer that the
// encryption is bound to.
//
// A random key encrypts the password. Shamir's secret sharing splits that key into one share for
// each reader, and each share is sealed to the reader's public key. Public commitments (Feldman's
// scheme) allow each share to be verified.
type sealedSecret struct {
	*continuityv1.SealedSecret
	name, customer string
}

var errDamaged = errors.New("the seal is damaged")

// sharesNeeded returns the number of shares that open the secret.
func (s sealedSecret) sharesNeeded() int { return len(s.GetCommitments()) }

// readerIndex returns the index of a key among the readers, or -1.
func (s sealedSecret) readerIndex(key []byte) int {
	return slices.IndexFunc(s.GetReaders(), func(reader []byte) bool { return bytes.Equal(reader, key) })
}

func (s sealedSecret) isWellFormed() bool {
	hasValidThreshold := s.sharesNeeded() >= 1 && s.sharesNeeded() <= len(s.GetReaders())
	return hasValidThreshold && len(s.GetReaders()) <= maxReaders && len(s.GetShares()) == len(s.GetReaders())
}

// sealLabel returns the label under which the shares are sealed. The label binds them to the secret
// and to all its readers. If somebody copies the shares into a document with another name or
// another reader, nobody can unseal them there.
func (s sealedSecret) sealLabel() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %x %x %x", s.name, s.customer, s.GetReaders(), s.GetCommitments(), s.GetCiphertext()))
	return fmt.Sprintf("warren/secret/v1 %x", sum)
}

// sealPassword encrypts password with a new key, and seals one share of that key to each reader. It
// takes sharesNeeded of those shares to open the secret. If s has a RecoverySeal with a public key,
// that recovery key opens the secret too.
func (s sealedSecret) sealPassword(password string, readers [][]byte, sharesNeeded int) error {
	key := group.Ristretto255.RandomScalar(rand.Reader)
	aead, err := newCipher(key)
	if err != nil {
		return err
	}

	// The padding hides the length of a password.
	padded := append([]byte(password), make([]byte, paddingBlock-len(password)%paddingBlock)...)
	s.Ciphertext = aead.Seal(nil, nil, padded, nil)
	s.Readers = readers
	s.Shares = nil
	s.Commitments = nil

	// The library's threshold is one less than the number of shares needed.
	sharing := secretsharing.New(rand.Reader, uint(sharesNeeded-1), key)
	for _, c := range sharing.CommitSecret() {
		raw, err := c.MarshalBinary()
		if err != nil {
			return err
		}
		s.Commitments = append(s.Commitments, raw)
	}

	label := s.sealLabel()
	for i, share := range sharing.Share(uint(len(readers))) {
		raw, err := share.Value.MarshalBinary()
		if err == nil {
			raw, err = identity.Seal(readers[i], label, raw)
		}
		if err != nil {
			return err
		}
		s.Shares = append(s.Shares, raw)
	}

	return s.sealForRecovery(key)
}

// sealForRecovery seals the whole encryption key to the recovery key in s.Recovery, if there is
// one.
func (s sealedSecret) sealForRecovery(key group.Scalar) error {
	recovery := s.GetRecovery()
	if recovery.GetKey() == nil {
		return nil
	}
	raw, err := key.MarshalBinary()
	if err != nil {
		return err
	}

	recovery.Version = s.sealVersion()
	recovery.Box, err = identity.Seal(recovery.GetKey(), s.sealLabel()+" recovery", raw)
	return err
}

// hasRecoverySeal reports whether the current password is sealed to a recovery key. Older releases
// keep an outdated RecoverySeal when they seal a secret again, so its version has to match.
func (s sealedSecret) hasRecoverySeal() bool {
	return s.GetRecovery().GetBox() != nil && s.GetRecovery().GetVersion() == s.sealVersion()
}

// openRecoverySeal opens the secret with the recovery key to which it is sealed.
func (s sealedSecret) openRecoverySeal(recoveryKey ed25519.PrivateKey) (string, error) {
	raw, err := unsealBox(recoveryKey, s.sealLabel()+" recovery", s.GetRecovery().GetBox())
	if err != nil {
		return "", err
	}
	key := group.Ristretto255.NewScalar()
	if err := key.UnmarshalBinary(raw); err != nil {
		return "", err
	}
	return s.decryptPassword(key)
}

func newCipher(key group.Scalar) (cipher.AEAD, error) {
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

// unsealBox decrypts a box that identity.Seal has sealed to a technician's key or a recovery key.
// Those keys have the same form as a node's key.
func unsealBox(key ed25519.PrivateKey, label string, box []byte) ([]byte, error) {
	k, err := identity.NodeKeyFromSeed(key.Seed())
	if err != nil {
		return nil, err
	}
	return k.Unseal(label, box)
}

// verifyShare decodes the share of the reader at readerIndex, and checks the share against the
// commitments. Without the check, a wrong share would silently give a wrong key.
func (s sealedSecret) verifyShare(readerIndex int, raw []byte) (_ secretsharing.Share, ok bool) {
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

// openWithShares recovers the password from verified shares. byReader maps a reader's index to the
// share. The map rules out a repeated share, on which Recover would panic.
func (s sealedSecret) openWithShares(byReader map[int]secretsharing.Share) (string, error) {
	var shares []secretsharing.Share
	for _, share := range byReader {
		shares = append(shares, share)
	}
	key, err := secretsharing.Recover(uint(s.sharesNeeded()-1), shares)
	if err != nil {
		return "", err
	}
	return s.decryptPassword(key)
}

func (s sealedSecret) decryptPassword(key group.Scalar) (string, error) {
	aead, err := newCipher(key)
	if err != nil {
		return "", err
	}
	padded, err := aead.Open(nil, nil, s.GetCiphertext(), nil)
	if err != nil {
		return "", errDamaged
	}
	return string(bytes.TrimRight(padded, "\x00")), nil
}
