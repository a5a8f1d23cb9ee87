package identity

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hpke"
	"crypto/sha512"
	"fmt"

	"filippo.io/edwards25519"
)

// SealOverhead is how many bytes Seal adds: an X25519 key and a tag.
const SealOverhead = 32 + 16

// Seal encrypts a secret to a machine's node key, which unlike its tunnel key never
// rotates. It is HPKE (RFC 9180, base mode) with the key in X25519 form (RFC 7748,
// 4.1), and does not authenticate the sender. Unseal needs the same purpose.
func Seal(to ed25519.PublicKey, purpose string, secret []byte) ([]byte, error) {
	point, err := new(edwards25519.Point).SetBytes(to)
	if err != nil {
		return nil, fmt.Errorf("node key: %w", err)
	}
	public, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(point.BytesMontgomery())
	if err != nil {
		return nil, fmt.Errorf("node key: %w", err)
	}

	return hpke.Seal(public, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(purpose), secret)
}

// Unseal decrypts what Seal encrypted to this key.
func (k NodeKey) Unseal(purpose string, sealed []byte) ([]byte, error) {
	scalar := sha512.Sum512(k.Seed()) // RFC 8032, 5.1.5; X25519 clamps it alike
	private, err := hpke.DHKEM(ecdh.X25519()).NewPrivateKey(scalar[:32])
	if err != nil {
		return nil, fmt.Errorf("node key: %w", err)
	}
	return hpke.Open(private, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(purpose), sealed)
}
