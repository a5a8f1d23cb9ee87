package recovery

import (
	"crypto/ed25519"
	"time"

	"warren/consensus/audit"
	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/statedir"
)

// saveResumption stores an admin's signed statement that this controller's audit log continues from
// size records. The node passes it on to the other members, which would otherwise take the lost
// records for tampering. Without an admin's key or the recovery key, it does nothing.
func saveResumption(dir statedir.Files, log *trust.Log, size uint64, technicianSeed []byte, recoveryKey ed25519.PrivateKey) error {
	key, err := signingKey(log, technicianSeed, recoveryKey)
	if err != nil {
		return nil
	}
	node, err := dir.NodeKey()
	if err != nil {
		return err
	}

	statement, err := audit.SignResumption(log.Mesh(), node.Public(), size, time.Now(), key)
	if err != nil {
		return err
	}

	w := storedWitness(dir, log)
	if _, err := w.Resume(statement, func(ed25519.PublicKey) bool { return true }); err != nil {
		return fault.New(fault.Internal, "%w", err)
	}

	data, err := w.Marshal()
	if err != nil {
		return err
	}
	return dir.SaveCheckpoints(data)
}

// storedWitness loads the audit log checkpoints that this machine has stored.
func storedWitness(dir statedir.Files, log *trust.Log) *audit.Witness {
	w := audit.NewWitness(log.Mesh(), log.IsController)
	if data, err := dir.Checkpoints(); err == nil && len(data) > 0 {
		_ = w.Unmarshal(data) // unreadable checkpoints are lost either way
	}
	return w
}
