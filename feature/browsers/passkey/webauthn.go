package passkey

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"slices"

	browserv1 "warren/api/warren/browser/v1"
	"warren/feature/browsers/publish"
)

// The layout of authenticator data (WebAuthn Level 3, section 6.1).
const (
	flagsOffset          = sha256.Size
	minAuthenticatorData = flagsOffset + 1 + 4
	userPresent          = 1 << 0
	userVerified         = 1 << 2
	backupEligible       = 1 << 3
)

// challengeOf returns the challenge that a credential answers. It returns nil unless the credential
// was made by that ceremony, on a page of the address, and for a user whom the phone has verified.
func challengeOf(credential *browserv1.Credential, ceremony string, address publish.Address) []byte {
	var client struct {
		Type        string `json:"type"`
		Challenge   string `json:"challenge"`
		Origin      string `json:"origin"`
		CrossOrigin bool   `json:"crossOrigin"`
	}
	if json.Unmarshal(credential.GetClientData(), &client) != nil || client.Type != ceremony || client.Origin != address.Origin || client.CrossOrigin {
		return nil
	}
	data := credential.GetAuthenticatorData()
	relyingParty := sha256.Sum256([]byte(address.Name))
	const required = userPresent | userVerified
	if len(data) < minAuthenticatorData || !bytes.HasPrefix(data, relyingParty[:]) || data[flagsOffset]&required != required {
		return nil
	}
	challenge, err := base64.RawURLEncoding.DecodeString(client.Challenge)
	if err != nil {
		return nil
	}
	return challenge
}

// maySync reports whether the provider of a passkey may copy it to other devices. It ignores the flag
// for a copy that exists, which can change between sign-ins. challengeOf must have accepted the credential.
func maySync(credential *browserv1.Credential) bool {
	return credential.GetAuthenticatorData()[flagsOffset]&backupEligible != 0
}

// parseKey returns a key for ES256 or RS256, or nil.
func parseKey(der []byte) crypto.PublicKey {
	parsed, _ := x509.ParsePKIXPublicKey(der)
	switch key := parsed.(type) {
	case *ecdsa.PublicKey:
		if key.Curve == elliptic.P256() {
			return key
		}
	case *rsa.PublicKey:
		if key.N.BitLen() >= 2048 && key.N.BitLen() <= 4096 {
			return key
		}
	}
	return nil
}

// signedBy verifies an assertion (section 7.2).
func signedBy(credential *browserv1.Credential, publicKey []byte) bool {
	clientHash := sha256.Sum256(credential.GetClientData())
	digest := sha256.Sum256(slices.Concat(credential.GetAuthenticatorData(), clientHash[:]))
	switch key := parseKey(publicKey).(type) {
	case *ecdsa.PublicKey:
		return ecdsa.VerifyASN1(key, digest[:], credential.GetSignature())
	case *rsa.PublicKey:
		return rsa.VerifyPKCS1v15(key, crypto.SHA256, digest[:], credential.GetSignature()) == nil
	}
	return false
}
