package audit

import (
	"errors"
	"fmt"
	"math"

	warrenv1 "warren/api/warren/v1"
)

// ErrRestore says that leaf hashes and records do not fit together.
var ErrRestore = errors.New("audit log not acceptable")

// Snapshot returns the audit log in its stored form, which has three parts: the Merkle tree's
// hashes (Leaves and Levels), all of the newest records (Records), and the older records that were
// important enough to keep (Retained). The caller fills in the message's other fields.
func (l Log) Snapshot() *warrenv1.AuditSnapshot {
	m := &warrenv1.AuditSnapshot{Records: l.records}
	m.Leaves, m.Levels, _, _ = l.Hashes(0, l.Size(), math.MaxInt) // a subtree begins at 0
	for _, r := range l.retained {
		m.Retained = append(m.Retained, r.raw)
	}
	return m
}

// Restore builds a log from the leaf hashes of all records and the canonical bytes of the newest
// records, as FromSnapshot does.
func Restore(leaves []byte, records [][]byte) (Log, error) {
	return FromSnapshot(&warrenv1.AuditSnapshot{Leaves: leaves, Records: records})
}

// FromSnapshot builds a log, and checks each record against its hash. Errors wrap ErrRestore.
func FromSnapshot(m *warrenv1.AuditSnapshot) (Log, error) {
	l, err := treeOf(m.GetLeaves(), m.GetLevels())
	if err == nil {
		err = l.restoreNewest(m.GetRecords())
	}
	if err == nil {
		err = l.restoreRetained(m.GetRetained())
	}
	if err != nil {
		return Log{}, fmt.Errorf("%w: %w", ErrRestore, err)
	}
	return l, nil
}

func (l *Log) restoreNewest(records [][]byte) error {
	for _, raw := range records {
		l.recordBytes += sizeOf(raw)
	}

	expected := int(min(l.size-l.base, KeepRecords))
	// Records may be missing only if the last dropped record would have exceeded KeepBytes.
	tooFew := len(records) < expected && l.recordBytes <= KeepBytes-MaxRecord-8
	if len(records) > expected || l.recordBytes > KeepBytes || tooFew {
		return fmt.Errorf("%d records of %d, of %d bytes", len(records), l.size, l.recordBytes)
	}

	l.records = records
	for sequence, raw := range l.From(0) {
		r, err := l.decodeVerified(raw)
		if err != nil {
			return fmt.Errorf("record %d: %w", sequence, err)
		}
		if r.GetSequence() != sequence {
			return fmt.Errorf("record %d stands where %d should", r.GetSequence(), sequence)
		}
	}
	return nil
}

func (l *Log) restoreRetained(records [][]byte) error {
	var next uint64
	for _, raw := range records {
		r, err := l.decodeVerified(raw)
		if err != nil {
			return err
		}
		if r.GetSequence() < next || r.GetSequence() >= l.First() {
			return fmt.Errorf("retained record %d is out of order", r.GetSequence())
		}
		next = r.GetSequence() + 1
		l.addRetained(r, raw, rankOf(r))
	}

	if l.retainedBytes > MaxRetained {
		return fmt.Errorf("%d bytes of retained records", l.retainedBytes)
	}
	return nil
}

// decodeVerified decodes a record, and fails unless the tree has its hash at its sequence number.
func (l Log) decodeVerified(raw []byte) (*warrenv1.AuditRecord, error) {
	r, err := Decode(raw)
	if err != nil {
		return nil, err
	}
	if leaf, err := l.Leaf(r.GetSequence()); err != nil || leaf != LeafOf(raw) {
		return r, fmt.Errorf("record %d is not the one the tree has", r.GetSequence())
	}
	return r, nil
}
