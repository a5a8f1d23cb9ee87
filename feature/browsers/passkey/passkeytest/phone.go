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

// FakePhone plays a phone's browser and its WebAuthn authenticator.
type FakePhone struct {
	Origin, RelyingParty, ID string
	Key                      crypto.Signer
	// Flags is the flags byte of the authenticator data.
	Flags byte
}

// New returns a phone that has an ES256 key. Its flags say that the user is present and verified.
func New(origin, relyingParty string) FakePhone {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // never fails
	return FakePhone{Origin: origin, RelyingParty: relyingParty, ID: rand.Text(), Key: key, Flags: 0b101}
}

// Answer returns the credential with which the phone answers a challenge. ceremony is "create" or
// "get".
func (p FakePhone) Answer(ceremony string, challenge []byte) *browserv1.Credential {
	clientData := fmt.Appendf(nil, `{"type":"webauthn.%s","challenge":%q,"origin":%q}`, ceremony, base64.RawURLEncoding.EncodeToString(challenge), p.Origin)
	relyingPartyHash := sha256.Sum256([]byte(p.RelyingParty))
	// The four zeros are the signature counter.
	authData := append(relyingPartyHash[:], p.Flags, 0, 0, 0, 0)
	clientHash := sha256.Sum256(clientData)
	digest := sha256.Sum256(slices.Concat(authData, clientHash[:]))

	// The errors are ignored, because the test would see either failure as a refused credential.
	signature, _ := p.Key.Sign(rand.Reader, digest[:], crypto.SHA256)
	publicKey, _ := x509.MarshalPKIXPublicKey(p.Key.Public())
	return &browserv1.Credential{Id: []byte(p.ID), ClientData: clientData, AuthenticatorData: authData, PublicKey: publicKey, Signature: signature}
}
