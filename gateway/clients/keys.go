package clients

import (
	"crypto/ecdh"
	"crypto/hmac"
	"crypto/sha256"

	"warren/mesh/identity"
)

// PublicKey returns the WireGuard public key that a gateway presents to its clients. It is derived
// from the gateway's node key.
func PublicKey(gateway identity.NodeKey) [32]byte {
	return [32]byte(privateKey(gateway).PublicKey().Bytes())
}

func privateKey(gateway identity.NodeKey) *ecdh.PrivateKey {
	key, _ := ecdh.X25519().NewPrivateKey(deriveSecret(gateway, "warren/clients/wireguard/v1")) // any 32 bytes are a key
	return key
}

// NodeKey returns the key of a client's device record. It is derived from the gateway's key and the
// client's WireGuard public key, so the gateway can renew the record without storing anything.
func NodeKey(gateway identity.NodeKey, wireGuard [32]byte) identity.NodeKey {
	key, _ := identity.NodeKeyFromSeed(deriveSecret(gateway, "warren/clients/node/v1"+string(wireGuard[:]))) // any 32 bytes are a seed
	return key
}

// deriveSecret returns 32 bytes that depend only on the gateway's key and the label. The derivation
// must never change: issued configurations and records depend on it.
func deriveSecret(gateway identity.NodeKey, label string) []byte {
	mac := hmac.New(sha256.New, gateway.Seed())
	mac.Write([]byte(label))
	return mac.Sum(nil)
}
