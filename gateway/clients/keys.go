package clients

import (
	"crypto/ecdh"
	"crypto/hmac"
	"crypto/sha256"

	"warren/mesh/identity"
)

// PublicKey is the WireGuard key by which its clients know a gateway.
func PublicKey(gateway identity.NodeKey) [32]byte {
	return [32]byte(privateKey(gateway).PublicKey().Bytes())
}

func privateKey(gateway identity.NodeKey) *ecdh.PrivateKey {
	key, _ := ecdh.X25519().NewPrivateKey(derive(gateway, "warren/clients/wireguard/v1")) // any 32 bytes are a key
	return key
}

// NodeKey is the key of a client's record, with which its gateway renews it.
func NodeKey(gateway identity.NodeKey, wireGuard [32]byte) identity.NodeKey {
	key, _ := identity.NodeKeyFromSeed(derive(gateway, "warren/clients/node/v1"+string(wireGuard[:]))) // any 32 bytes are a seed
	return key
}

// derive must never change: issued configurations and records depend on it.
func derive(gateway identity.NodeKey, label string) []byte {
	mac := hmac.New(sha256.New, gateway.Seed())
	mac.Write([]byte(label))
	return mac.Sum(nil)
}
