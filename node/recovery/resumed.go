package recovery

import (
	"crypto/ed25519"
	"time"

	"warren/consensus/audit"
	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/statedir"
)

// resumption is what an admin signs about a restore or a recovery; see audit.Resumption.
type resumption struct {
	auditSize     uint64
	documentFloor uint64
	discardsSince time.Time
}

// saveResumption stores an admin's signed statement that this controller continues from an older
// state. The node passes it on to the other members, which would otherwise take the lost
// records for tampering. Without an admin's key or the recovery key, it does nothing.
func saveResumption(dir statedir.Files, log *trust.Log, r resumption, technicianSeed []byte, recoveryKey ed25519.PrivateKey) error {
	key, err := signingKey(log, technicianSeed, recoveryKey)
	if err != nil {
		return nil
	}
	node, err := dir.NodeKey()
	if err != nil {
		return err
	}

	statement, err := audit.SignResumption(log.Mesh(), node.Public(), r.auditSize, time.Now(), key)
	if err != nil {
		return err
	}
	details, err := audit.SignDetails(statement, r.documentFloor, r.discardsSince, key)
	if err != nil {
		return err
	}

	witness := storedWitness(dir, log)
	acceptSigner := func(ed25519.PublicKey) bool { return true } // signingKey has checked the key
	if _, err := witness.Resume(statement, acceptSigner, details); err != nil {
		return fault.New(fault.Internal, "%w", err)
	}

	data, err := witness.Marshal()
	if err != nil {
		return err
	}
	return dir.SaveCheckpoints(data)
}

// storedWitness loads this machine's collection of checkpoints (signed sizes and hashes of the
// audit log), in which the statements of saveResumption are stored too.
func storedWitness(dir statedir.Files, log *trust.Log) *audit.Witness {
	w := audit.NewWitness(log.Mesh(), log.IsController)
	if data, err := dir.Checkpoints(); err == nil && len(data) > 0 {
		_ = w.Unmarshal(data) // unreadable checkpoints are lost either way
	}
	return w
}
