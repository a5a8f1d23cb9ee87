package document

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// A document with secrets is sealed: its author encrypts the text with a random content key, and
// encrypts that key to each controller in the signed header. A controller that is added later is
// not in the header, so the other controllers pass the key on to it in signed statements.

const (
	keySize      = 32
	sealOverhead = 12 + 16 // AES-GCM's nonce and tag
	// maxPassedKeys limits the keys that controllers add to one version.
	maxPassedKeys = 1024
)

// ErrSealed means that a controller has not been given a version's content key.
var ErrSealed = errors.New("not sealed to this controller")

// sealText encrypts text with a new content key, and adds that key to h, encrypted to each
// controller. The key's hash is signed too, because AES-GCM by itself does not rule out a second
// key that opens the same bytes.
func sealText(h *warrenv1.DocumentHeader, text []byte, log *trust.Log) ([]byte, error) {
	key := make([]byte, keySize)
	_, _ = rand.Read(key) // never fails
	aead, err := cipherOf(key)
	if err != nil {
		return nil, err
	}

	sealed := aead.Seal(nil, nil, text, nil)
	h.SealedHash = sha256Of(sealed)
	h.KeyHash = sha256Of(key)

	for _, id := range log.Controllers() {
		k, err := sealKey(h, key, id, log)
		if err != nil {
			return nil, err
		}
		h.Keys = append(h.Keys, k)
	}
	return sealed, nil
}

func cipherOf(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// sealingContext returns the string that binds a sealed key to one text of one kind of document.
// The alert receivers' file and its separate secrets count as one kind, so that a ReceiverSecret
// can reuse the encrypted text of a file that was sealed whole.
func sealingContext(h *warrenv1.DocumentHeader) string {
	kind := h.GetKind()
	if kind == ReceiverSecret {
		kind = "receivers"
	}
	return fmt.Sprintf("%s %s %x", identity.TypeDocumentKey, kind, h.GetSealedHash())
}

func sealKey(h *warrenv1.DocumentHeader, key []byte, to identity.NodeID, log *trust.Log) (*warrenv1.SealedKey, error) {
	d, _ := log.Device(to)
	sealed, err := identity.Seal(d.Key, sealingContext(h), key)
	return &warrenv1.SealedKey{Controller: to[:], Key: sealed}, err
}

func isMalformedKey(k *warrenv1.SealedKey) bool {
	return len(k.GetController()) != len(identity.NodeID{}) || len(k.GetKey()) != keySize+identity.SealOverhead
}

func recipientOf(k *warrenv1.SealedKey) identity.NodeID { return identity.NodeID(k.GetController()) }

// passedKey is a verified DocumentKey: a content key that one controller has passed on to another.
type passedKey struct {
	kind     string
	document [32]byte // the Hash of the version that the key opens
	from     identity.NodeID
	key      *warrenv1.SealedKey
}

// verifyPassedKey verifies the signature and the form of a passed key. It decrypts nothing.
func verifyPassedKey(s *warrenv1.Statement) (passedKey, error) {
	var m warrenv1.DocumentKey
	signers, err := identity.Open(s, identity.TypeDocumentKey, &m)
	if err != nil {
		return passedKey{}, err
	}

	validStatement := len(signers) == 1 && len(s.GetPayload()) <= maxHeader
	if !validStatement || len(m.GetDocument()) != 32 || isMalformedKey(m.GetKey()) {
		return passedKey{}, fmt.Errorf("%w: malformed key", ErrInvalid)
	}
	return passedKey{m.GetKind(), [32]byte(m.GetDocument()), identity.NodeIDOf(signers[0]), m.GetKey()}, nil
}

// allKeys returns the keys that the author sealed, followed by the keys that controllers passed on.
func (v *Version) allKeys() []*warrenv1.SealedKey {
	keys := slices.Clone(v.Keys)
	for _, p := range v.passedKeys {
		keys = append(keys, p.key)
	}
	return keys
}

// Holders returns the machines that the version was ever sealed to.
func (v *Version) Holders() []identity.NodeID {
	var out []identity.NodeID
	for _, k := range v.allKeys() {
		if !slices.Contains(out, recipientOf(k)) {
			out = append(out, recipientOf(k))
		}
	}
	return out
}

// contentKey decrypts a controller's copy of the content key, and skips copies that are wrong.
func (v *Version) contentKey(node identity.NodeKey) ([]byte, error) {
	for _, k := range v.allKeys() {
		if recipientOf(k) != node.ID() {
			continue
		}
		if key, err := node.Unseal(sealingContext(v.DocumentHeader), k.GetKey()); err == nil && bytes.Equal(sha256Of(key), v.KeyHash) {
			return key, nil
		}
	}
	return nil, ErrSealed
}

// Unseal returns the whole text of the newest version of a document, sealed or not.
func (v *Version) Unseal(node identity.NodeKey) ([]byte, error) {
	if !v.Sealed() {
		return v.Body, nil
	}

	key, err := v.contentKey(node)
	if err != nil {
		return nil, err
	}
	aead, err := cipherOf(key)
	if err != nil {
		return nil, err
	}
	return aead.Open(nil, nil, v.stored.GetDocument().GetSealed(), nil)
}

// needsKeyPassed reports whether one controller has yet to pass the key to another. Only the
// recipient can check a key, so every controller passes its own copy. No controller can then lock a
// new one out by being the first to send a bad key.
func (v *Version) needsKeyPassed(from, to identity.NodeID) bool {
	if !v.Sealed() || from == to {
		return false
	}
	if slices.ContainsFunc(v.Keys, func(k *warrenv1.SealedKey) bool { return recipientOf(k) == to }) {
		return false
	}
	return !slices.ContainsFunc(v.passedKeys, func(p passedKey) bool { return p.from == from && recipientOf(p.key) == to })
}

// Reseal returns the statements, for Set.AddKey, by which a controller passes the content key on to
// the controllers that joined after the author sealed it.
func (v *Version) Reseal(node identity.NodeKey, log *trust.Log) ([]*warrenv1.Statement, error) {
	var out []*warrenv1.Statement
	for _, id := range log.Controllers() {
		if !v.needsKeyPassed(node.ID(), id) {
			continue
		}

		key, err := v.contentKey(node)
		if err != nil {
			return nil, err
		}
		sealed, err := sealKey(v.DocumentHeader, key, id, log)
		if err != nil {
			return nil, err
		}

		s, err := identity.Sign(identity.TypeDocumentKey, &warrenv1.DocumentKey{Kind: v.Kind, Document: v.Hash[:], Key: sealed}, node.Signer())
		if err != nil {
			return nil, err
		}
		out = append(out, s)
	}
	return out, nil
}
