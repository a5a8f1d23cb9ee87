package recovery

import (
	"crypto/ed25519"
	"time"

	"warren/consensus/audit"
	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/statedir"
)

// resumed has this machine tell the others, with an admin's word, that its audit log
// goes on from size records. They would take what is lost for forged otherwise, and do
// where there is no admin's key.
func resumed(h statedir.Files, log *trust.Log, size uint64, technician []byte, recovery ed25519.PrivateKey) error {
	key, err := signer(log, technician, recovery)
	if err != nil {
		return nil
	}
	node, err := h.NodeKey()
	if err != nil {
		return err
	}
	statement, err := audit.SignResumption(log.Mesh(), node.Public(), size, time.Now(), key)
	if err != nil {
		return err
	}
	w := storedWitness(h, log)
	if _, err := w.Resume(statement, func(ed25519.PublicKey) bool { return true }); err != nil {
		return fault.New(fault.Internal, "%w", err)
	}
	data, err := w.Marshal()
	if err != nil {
		return err
	}
	return h.SaveCheckpoints(data)
}

// storedWitness is what the machine remembers of the audit log.
func storedWitness(h statedir.Files, log *trust.Log) *audit.Witness {
	w := audit.NewWitness(log.Mesh(), log.IsController)
	if data, err := h.Checkpoints(); err == nil && len(data) > 0 {
		_ = w.Unmarshal(data) // what cannot be read is lost either way
	}
	return w
}
