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

// answeredChallenge returns the challenge that a credential answers. It returns nil unless the
// credential comes from the given WebAuthn ceremony, from a page at address, and from a user whom
// the phone has verified. It does not check the signature.
func answeredChallenge(credential *browserv1.Credential, ceremony string, address publish.Address) []byte {
	var clientData struct {
		Type        string `json:"type"`
		Challenge   string `json:"challenge"`
		Origin      string `json:"origin"`
		CrossOrigin bool   `json:"crossOrigin"`
	}
	if json.Unmarshal(credential.GetClientData(), &clientData) != nil || clientData.Type != ceremony || clientData.Origin != address.Origin || clientData.CrossOrigin {
		return nil
	}

	authData := credential.GetAuthenticatorData()
	relyingPartyHash := sha256.Sum256([]byte(address.Name))
	const required = userPresent | userVerified
	if len(authData) < minAuthenticatorData || !bytes.HasPrefix(authData, relyingPartyHash[:]) || authData[flagsOffset]&required != required {
		return nil
	}

	challenge, err := base64.RawURLEncoding.DecodeString(clientData.Challenge)
	if err != nil {
		return nil
	}
	return challenge
}

// maySync reports whether the passkey's provider may copy it to other devices. It ignores the flag
// that says whether a copy exists at present, because that can change between sign-ins.
// answeredChallenge must have accepted the credential.
func maySync(credential *browserv1.Credential) bool {
	return credential.GetAuthenticatorData()[flagsOffset]&backupEligible != 0
}

// parsePublicKey parses a key for ES256 or RS256. It returns nil for any other input.
func parsePublicKey(der []byte) crypto.PublicKey {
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

// isSignedBy reports whether the credential has a valid signature by publicKey (WebAuthn, section
// 7.2).
func isSignedBy(credential *browserv1.Credential, publicKey []byte) bool {
	clientHash := sha256.Sum256(credential.GetClientData())
	digest := sha256.Sum256(slices.Concat(credential.GetAuthenticatorData(), clientHash[:]))
	switch key := parsePublicKey(publicKey).(type) {
	case *ecdsa.PublicKey:
		return ecdsa.VerifyASN1(key, digest[:], credential.GetSignature())
	case *rsa.PublicKey:
		return rsa.VerifyPKCS1v15(key, crypto.SHA256, digest[:], credential.GetSignature()) == nil
	}
	return false
}
