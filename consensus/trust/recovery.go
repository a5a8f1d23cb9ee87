package trust

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
)

// replacedKey is a recovery key that is no longer valid.
type replacedKey struct {
	key []byte
	// entry is the sequence of the entry that has replaced it.
	entry uint64
}

// replaceRecoveryKey needs the old key and the admins. Either alone could take the mesh from the other for good.
func (w *writer) replaceRecoveryKey(m *warrenv1.RecoveryKeyRecord) error {
	admins := *w
	admins.signers = slices.DeleteFunc(slices.Clone(w.signers), func(key ed25519.PublicKey) bool { return key.Equal(w.recovery) })
	if len(admins.signers) == 0 || !w.signers.Has(w.recovery) {
		return fmt.Errorf("%w: the old recovery key and an admin have to sign", ErrUnauthorised)
	}
	if _, err := admins.authorise(w.thresholds.admin, false); err != nil {
		return err
	}

	key := m.GetKey()
	switch {
	case len(key) != ed25519.PublicKeySize:
		return fmt.Errorf("%w: a recovery key of %d bytes", ErrInvalid, len(key))
	case w.WasRecoveryKey(key) || w.technicians.has(key) || w.isNodeKey(key):
		return fmt.Errorf("%w: the new recovery key", ErrDuplicate)
	}

	w.replacedKeys = append(slices.Clip(w.replacedKeys), replacedKey{w.recovery, w.Len()})
	w.recovery = key
	w.recoveryRecords = true
	return nil
}

// recoveryGeneration counts the recovery keys before key. It is -1 for a key that has never been one.
func (l *Log) recoveryGeneration(key ed25519.PublicKey) int {
	if key.Equal(l.recovery) {
		return len(l.replacedKeys)
	}
	return slices.IndexFunc(l.replacedKeys, func(r replacedKey) bool { return key.Equal(ed25519.PublicKey(r.key)) })
}

// WasRecoveryKey tells that a key is the recovery key, or was until it was replaced.
func (l *Log) WasRecoveryKey(key []byte) bool { return l.recoveryGeneration(key) >= 0 }

// CheckRecoveryKey says why a key is not the valid recovery key of this mesh.
func (l *Log) CheckRecoveryKey(key ed25519.PrivateKey) error {
	public, _ := key.Public().(ed25519.PublicKey)
	switch generation := l.recoveryGeneration(public); {
	case generation < 0:
		return errors.New("the recovery key given is another mesh's, has a typing error, or is newer than these records")
	case generation < len(l.replacedKeys):
		replaced := l.entryAt(l.replacedKeys[generation].entry)
		return fmt.Errorf("the recovery key given was replaced on %s", SignedAt(replaced).UTC().Format(time.DateOnly))
	}
	return nil
}

// RecoveredAt tells whether a recovery key has appointed a technician, and when. Controllers refuse
// an entry that is dated back, and one that gets through counts from the entry before it.
func (l *Log) RecoveredAt(t Technician) (time.Time, bool) {
	entry := l.entryAt(t.Sequence)
	if !slices.ContainsFunc(entry.GetSignatures(), func(s *warrenv1.Signature) bool { return l.WasRecoveryKey(s.GetKey()) }) {
		return time.Time{}, false
	}
	return slices.MaxFunc([]time.Time{SignedAt(entry), SignedAt(l.entryAt(t.Sequence - 1))}, time.Time.Compare), true
}

// entryAt is nil for a sequence that the log lacks.
func (l *Log) entryAt(sequence uint64) *warrenv1.Statement {
	e, _ := l.entries.get(ordinal(sequence))
	return e.statement
}

// HasRecoveryRecords tells that the log has an entry which members before format 14 refuse.
func (l *Log) HasRecoveryRecords() bool { return l.recoveryRecords }
