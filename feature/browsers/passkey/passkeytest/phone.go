package passkeytest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"slices"

	browserv1 "warren/api/warren/browser/v1"
)

// FakePhone is a browser with its authenticator.
type FakePhone struct {
	Origin, RelyingParty, ID string
	Key                      crypto.Signer
	// Flags is the flags byte of the authenticator data.
	Flags byte
}

// New returns a phone with a key for ES256, whose user is present and verified.
func New(origin, relyingParty string) FakePhone {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // never fails
	return FakePhone{Origin: origin, RelyingParty: relyingParty, ID: rand.Text(), Key: key, Flags: 0b101}
}

// Answer returns the credential for the ceremony "create" or "get".
func (p FakePhone) Answer(ceremony string, challenge []byte) *browserv1.Credential {
	client := fmt.Appendf(nil, `{"type":"webauthn.%s","challenge":%q,"origin":%q}`, ceremony, base64.RawURLEncoding.EncodeToString(challenge), p.Origin)
	party := sha256.Sum256([]byte(p.RelyingParty))
	data := append(party[:], p.Flags, 0, 0, 0, 0)
	clientHash := sha256.Sum256(client)
	digest := sha256.Sum256(slices.Concat(data, clientHash[:]))
	// A failure of either shows as a refused credential.
	signature, _ := p.Key.Sign(rand.Reader, digest[:], crypto.SHA256)
	public, _ := x509.MarshalPKIXPublicKey(p.Key.Public())
	return &browserv1.Credential{Id: []byte(p.ID), ClientData: client, AuthenticatorData: data, PublicKey: public, Signature: signature}
}
