package trust

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
)

// The recovery key is a printed key for emergencies. Without any admin, it can appoint technicians
// and revoke anybody, even the last admin.

// replacedKey is a recovery key that is no longer valid.
type replacedKey struct {
	key []byte
	// entry is the sequence of the entry that has replaced it.
	entry uint64
}

// replaceRecoveryKey applies an entry that replaces the recovery key. Both the old key and the
// admins must sign, since either alone could take the mesh from the other for good.
func (w *writer) replaceRecoveryKey(m *warrenv1.RecoveryKeyRecord) error {
	check := w.checkReplacementSigners
	if m.GetOriginal() != nil {
		check = func() error { return w.checkRepeatedReplacement(m) }
	}
	if err := check(); err != nil {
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

func (w *writer) checkReplacementSigners() error {
	// Check the admins' signatures on a copy of the writer that lacks the recovery key's.
	admins := *w
	admins.signers = slices.DeleteFunc(slices.Clone(w.signers), func(key ed25519.PublicKey) bool { return key.Equal(w.recovery) })
	if len(admins.signers) == 0 || !w.signers.Has(w.recovery) {
		return fmt.Errorf("%w: the old recovery key and an admin have to sign", ErrUnauthorised)
	}
	_, err := admins.checkSigners(w.thresholds.admin, adminsOnly)
	return err
}

// checkRepeatedReplacement checks an entry that repeats a replacement which a restore has lost. The
// old key has signed the original. If this log knows the original's admins, a controller signs the
// new entry, and otherwise admins do.
func (w *writer) checkRepeatedReplacement(m *warrenv1.RecoveryKeyRecord) error {
	original := *w
	var err error
	if original.decodedEntry, err = decodeEntry(m.GetOriginal()); err != nil {
		return err
	}
	record := original.entry.GetRecoveryKey()
	isSameReplacement := record.GetOriginal() == nil && bytes.Equal(record.GetKey(), m.GetKey())
	if !isSameReplacement || !original.signers.Has(w.recovery) || len(w.entry.GetRevocations()) != 0 {
		return fmt.Errorf("%w: it repeats no replacement of this recovery key", ErrInvalid)
	}

	if w.checkSignedByController() == nil {
		return original.checkReplacementSigners()
	}
	_, err = w.checkSigners(w.thresholds.admin, adminsOnly)
	return err
}

// replacementIn returns the record by which an entry replaces the recovery key, or nil. It verifies
// nothing.
func replacementIn(entry *warrenv1.Statement) *warrenv1.RecoveryKeyRecord {
	var e warrenv1.Entry
	_ = proto.Unmarshal(entry.GetPayload(), &e)
	return e.GetRecoveryKey()
}

// HasRepeatedReplacement reports whether the log repeats a lost replacement of the recovery key.
// Releases that read only data formats before 19 refuse such an entry.
func (l *Log) HasRepeatedReplacement() bool {
	return slices.ContainsFunc(l.replacedKeys, func(r replacedKey) bool { return replacementIn(l.entryAt(r.entry)).GetOriginal() != nil })
}

// RecoveryKey returns the public half of the printed recovery key. It follows the replacements that
// this machine keeps from before a restore.
func (l *Log) RecoveryKey() ed25519.PublicKey {
	key := []byte(l.recovery)
	for range l.kept.len() {
		if r, isKept := l.kept.get(targetKey(kindRecoveryKey, key)); isKept {
			key = replacementIn(r.GetReplacement()).GetKey()
		}
	}
	return bytes.Clone(key)
}

// LostReplacement returns the record that repeats the next kept replacement of the recovery key, or
// nil. Until the log has it, neither the old key nor the new one can sign.
func (l *Log) LostReplacement() *warrenv1.RecoveryKeyRecord {
	r, isKept := l.kept.get(targetKey(kindRecoveryKey, l.recovery))
	if !isKept {
		return nil
	}
	return &warrenv1.RecoveryKeyRecord{Key: replacementIn(r.GetReplacement()).GetKey(), Original: r.GetReplacement()}
}

// recoveryGeneration returns how many recovery keys came before key, or -1 if key has never been
// the recovery key.
func (l *Log) recoveryGeneration(key ed25519.PublicKey) int {
	if key.Equal(l.recovery) {
		return len(l.replacedKeys)
	}
	return slices.IndexFunc(l.replacedKeys, func(r replacedKey) bool { return key.Equal(ed25519.PublicKey(r.key)) })
}

// HasFirstRecoveryKey reports whether the recovery key is still the one that the mesh was created with.
func (l *Log) HasFirstRecoveryKey() bool { return l.recoveryGeneration(l.RecoveryKey()) == 0 }

// WasRecoveryKey reports whether a key is the recovery key, or was until it was replaced.
func (l *Log) WasRecoveryKey(key []byte) bool { return l.recoveryGeneration(key) >= 0 }

// CheckRecoveryKey returns an error that explains why a key is not the mesh's current recovery key,
// or nil if it is.
func (l *Log) CheckRecoveryKey(key ed25519.PrivateKey) error {
	public, _ := key.Public().(ed25519.PublicKey)
	kept, isKept := l.kept.get(targetKey(kindRecoveryKey, public))
	switch generation := l.recoveryGeneration(public); {
	case public.Equal(l.RecoveryKey()):
		return nil
	case isKept:
		return replacedError(kept.GetReplacement())
	case generation < 0:
		return errors.New("the recovery key given is another mesh's, has a typing error, or is newer than these records")
	default:
		return replacedError(l.originalOf(l.replacedKeys[generation]))
	}
}

func replacedError(replacement *warrenv1.Statement) error {
	return fmt.Errorf("the recovery key given was replaced on %s", SignedAt(replacement).UTC().Format(time.DateOnly))
}

// originalOf returns the entry that a replaced key has signed.
func (l *Log) originalOf(r replacedKey) *warrenv1.Statement {
	entry := l.entryAt(r.entry)
	return cmp.Or(replacementIn(entry).GetOriginal(), entry)
}

// RecoveredAt reports whether a recovery key has appointed a technician, and when. Controllers
// refuse a backdated entry. If one gets through anyway, the time of the entry before it is
// returned.
func (l *Log) RecoveredAt(t Technician) (time.Time, bool) {
	entry := l.entryAt(t.Sequence)
	if !slices.ContainsFunc(entry.GetSignatures(), func(s *warrenv1.Signature) bool { return l.WasRecoveryKey(s.GetKey()) }) {
		return time.Time{}, false
	}
	return slices.MaxFunc([]time.Time{SignedAt(entry), SignedAt(l.entryAt(t.Sequence - 1))}, time.Time.Compare), true
}

// entryAt returns the entry with a sequence, or nil if the log lacks it.
func (l *Log) entryAt(sequence uint64) *warrenv1.Statement {
	e, _ := l.entries.get(sequenceKey(sequence))
	return e.statement
}

// HasRecoveryRecords reports whether the log has a new recovery key, or the renewal of an expired
// machine. Such a log needs format 14.
func (l *Log) HasRecoveryRecords() bool { return l.recoveryRecords }
