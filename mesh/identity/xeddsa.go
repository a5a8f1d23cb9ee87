package identity

import (
	"bytes"
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/sha512"
	"crypto/subtle"
	"errors"

	"filippo.io/edwards25519"
	"filippo.io/edwards25519/field"
)

// X25519 keys sign with XEdDSA (T. Perrin, "The XEdDSA and VXEdDSA
// Signature Schemes", revision 1, sections 2.3 and 3): an Ed25519 signature
// by the point of Edwards form that is birationally equivalent to the
// Montgomery key and has sign bit 0.
//
// The nonce is derived from only the private key and the message, as in RFC 8032, without the
// paper's 64 random bytes. So signatures are deterministic, and a bad random source cannot leak the
// key.

// signXEdDSA signs message with an X25519 key.
func signXEdDSA(key *ecdh.PrivateKey, message []byte) ([]byte, error) {
	k, err := edwards25519.NewScalar().SetBytesWithClamping(key.Bytes())
	if err != nil {
		return nil, err
	}

	point := new(edwards25519.Point).ScalarBaseMult(k).Bytes()
	sign := int(point[31] >> 7)
	point[31] &= 0x7f
	secret := k.Bytes()
	subtle.ConstantTimeCopy(sign, secret, edwards25519.NewScalar().Negate(k).Bytes())
	a, err := edwards25519.NewScalar().SetCanonicalBytes(secret)
	if err != nil {
		return nil, err
	}

	// The prefix 2^256 - 2 encodes no point, so the nonce's hash input always differs from the
	// challenge's (hash_1 of the paper).
	prefix := append([]byte{0xfe}, bytes.Repeat([]byte{0xff}, 31)...)
	r, err := hashToScalar(prefix, secret, message)
	if err != nil {
		return nil, err
	}

	noncePoint := new(edwards25519.Point).ScalarBaseMult(r).Bytes()
	h, err := hashToScalar(noncePoint, point, message)
	if err != nil {
		return nil, err
	}
	return append(noncePoint, edwards25519.NewScalar().MultiplyAdd(h, a, r).Bytes()...), nil
}

// verifyXEdDSA reports whether sig is a valid signature of message for an X25519 public key.
func verifyXEdDSA(public [32]byte, message, sig []byte) bool {
	point, err := toEdwardsKey(public)
	return err == nil && len(sig) == ed25519.SignatureSize && ed25519.Verify(point, message, sig)
}

var errNoKey = errors.New("no X25519 public key that can sign")

// toEdwardsKey returns the Ed25519 public key with sign bit 0 that corresponds to an X25519 public
// key. It refuses non-canonical encodings, points on the twist, and points of small order, for
// which a signature proves nothing.
func toEdwardsKey(public [32]byte) (ed25519.PublicKey, error) {
	u, err := new(field.Element).SetBytes(public[:])
	if err != nil {
		return nil, err
	}

	// The birational map is y = (u - 1) / (u + 1).
	one := new(field.Element).One()
	denominator := new(field.Element).Add(u, one)
	if !bytes.Equal(u.Bytes(), public[:]) || denominator.Equal(new(field.Element).Zero()) == 1 {
		return nil, errNoKey
	}
	y := new(field.Element).Multiply(new(field.Element).Subtract(u, one), denominator.Invert(denominator)).Bytes()

	point, err := new(edwards25519.Point).SetBytes(y)
	if err != nil {
		return nil, errors.Join(errNoKey, err)
	}
	if new(edwards25519.Point).MultByCofactor(point).Equal(edwards25519.NewIdentityPoint()) == 1 {
		return nil, errNoKey
	}
	return y, nil
}

func hashToScalar(parts ...[]byte) (*edwards25519.Scalar, error) {
	h := sha512.New()
	for _, p := range parts {
		h.Write(p)
	}
	return edwards25519.NewScalar().SetUniformBytes(h.Sum(nil))
}
