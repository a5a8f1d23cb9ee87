package caller

import (
	"crypto/ed25519"

	"warren/node/fault"
)

// Recovery returns the key of a seed if that is this mesh's recovery key.
func (k Keys) Recovery(seed []byte) (ed25519.PrivateKey, error) {
	if len(seed) != ed25519.SeedSize {
		return nil, fault.New(fault.Invalid, "this needs the mesh's recovery key").Try("--recovery-key FILE, with the recovery key that you saved when the mesh was created")
	}
	key := ed25519.NewKeyFromSeed(seed)
	log := k.View.Now().Log
	if err := log.CheckRecoveryKey(key); err != nil {
		return nil, fault.New(fault.Denied, "%w", err).Try("the newest recovery key of the mesh %s; just after a restore, the one that was valid when the backup was made", log.Name()).
			Says(fault.WrongRecoveryKey)
	}
	return key, nil
}
