package rows

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
)

// The register lists a firm's hardware, software and services as rows of text. Rows are written in
// signed batches, which the controllers number in sequence. A batch has an entry for each row, with
// the hash of the row's body; the body itself can be dropped later. An entry without a hash removes
// its row. An entry may also erase, which drops all earlier versions of the row.

// Version is one revision of a row.
type Version struct {
	*Batch
	Revision uint32
	body     string // the salt followed by the text
}

// Removed reports whether this version removes the row.
func (v Version) Removed() bool { return v.body == "" }

// Text returns the row's text, which is empty if the row is removed.
func (v Version) Text() string { return v.body[min(saltSize, len(v.body)):] }

// Set is an immutable collection of the register's rows with their history. The zero value is
// empty. A removed row keeps its last version for ever, so that none of its batches can be
// replayed.
type Set struct {
	rows     index[[]Version]    // the newest first
	batches  index[countedBatch] // by sequence
	sequence uint64
	erased   uint64
	size     int
}

// countedBatch is a batch with the number of its versions that the set still holds.
type countedBatch struct {
	*Batch
	versions int
}

// Sequence returns the sequence of the newest batch.
func (s Set) Sequence() uint64 { return s.sequence }

// Erased returns the sequence of the newest batch that erased something, or 0.
func (s Set) Erased() uint64 { return s.erased }

// Size returns how many bytes of a snapshot the set takes, or a little more.
func (s Set) Size() int { return s.size }

// History returns the versions of a row, newest first. They must not be modified.
func (s Set) History(id ID) []Version { return s.rows.get(uint64(id)) }

// All yields the history of each row, including removed rows, in a fixed order.
func (s Set) All() iter.Seq2[ID, []Version] {
	return func(yield func(ID, []Version) bool) {
		for id, versions := range s.rows.all() {
			if !yield(ID(id), versions) {
				return
			}
		}
	}
}

// Differing yields the rows whose newest version differs in other, and the rows that only one set
// has. It is fast if one set was derived from the other.
func (s Set) Differing(other Set) iter.Seq[ID] {
	return func(yield func(ID) bool) {
		for id, ours := range s.rows.unsharedSlots(other.rows) {
			theirs := other.rows.get(id)
			differs := len(theirs) == 0 || theirs[0].Batch != ours[0].Batch
			if differs && !yield(ID(id)) {
				return
			}
		}

		for id := range other.rows.unsharedSlots(s.rows) {
			if len(s.rows.get(id)) == 0 && !yield(ID(id)) {
				return
			}
		}
	}
}

// Put appends batches, all or none, and returns the new set and the batches that were new. A
// repeated batch changes nothing. maxSize is how many bytes the set may take. Beyond that, Put
// accepts only batches that just remove rows or do not make the set larger.
func (s Set) Put(batches []*warrenv1.SignedRows, log *trust.Log, now time.Time, maxSize int) (Set, []*warrenv1.SignedRows, error) {
	var (
		edit    = s.startEdit()
		added   []*warrenv1.SignedRows
		count   int
		hasText bool
	)
	for _, signed := range batches {
		count += len(signed.GetBodies())
		if count > MaxRows {
			return s, nil, fmt.Errorf("%w: over %d rows at once", ErrInvalid, MaxRows)
		}

		b, entries, err := verifyBatch(&warrenv1.StoredRows{Rows: signed, Sequence: edit.sequence + 1, Time: now.UnixMilli()}, log)
		if err != nil {
			return s, nil, err
		}
		isRepeat := slices.ContainsFunc(edit.rows.get(entries[0].GetId()), b.hasVersion)
		if isRepeat {
			continue
		}

		// Inviter, which serves more than invites, fails if the technician may not sign at that
		// time.
		if _, _, err := log.Inviter(signed.GetBatch().GetSignatures()[0].GetKey(), now); err != nil {
			return s, nil, err
		}
		for i, entry := range entries {
			if err := checkNextVersion(edit.rows.get(entry.GetId()), b, entry, signed.GetBodies()[i]); err != nil {
				return s, nil, err
			}
			hasText = hasText || len(entry.GetHash()) > 0
		}

		edit.addBatch(b, entries, signed.GetBodies())
		added = append(added, signed)
	}

	maxSize = min(maxSize, MaxBytes)
	if hasText && edit.size > max(maxSize, s.size) {
		return s, nil, fmt.Errorf("%w: it has room for %d MiB", ErrFull, max(maxSize, 0)>>20)
	}
	return edit.toSet(), added, nil
}

// hasVersion reports whether v comes from a batch with the same signed payload as b.
func (b *Batch) hasVersion(v Version) bool {
	return bytes.Equal(v.statement.GetPayload(), b.statement.GetPayload())
}

// checkNextVersion refuses an entry that is not the next version after history.
func checkNextVersion(history []Version, b *Batch, entry *warrenv1.RowEntry, body string) error {
	var newest Version
	if len(history) > 0 {
		newest = history[0]
	}

	id := ID(entry.GetId())
	erasesHistory := entry.GetErases() && len(history) >= 2
	switch {
	case body == "" && len(entry.GetHash()) > 0:
		return fmt.Errorf("%w: row %s has no body", ErrInvalid, id)
	case newest.Batch != nil && (newest.Table != b.Table || newest.Customer != b.Customer):
		return fmt.Errorf("%w: row %s cannot change its table or customer", ErrInvalid, id)
	case entry.GetRevision() != newest.Revision+1:
		return fmt.Errorf("%w: row %s", ErrStale, id)
	case body == "" && newest.Removed() && !erasesHistory: // a second removal must erase something
		return fmt.Errorf("%w: there is no row %s to remove", ErrInvalid, id)
	}
	return nil
}

// Extend verifies and adds the batches that After yielded on another machine. A row never goes back
// to an earlier revision.
func (s Set) Extend(batches []*warrenv1.StoredRows, log *trust.Log) (Set, error) {
	if len(batches) == 0 {
		return s, nil
	}

	edit := s.startEdit()
	for _, m := range batches {
		b, entries, err := verifyBatch(m, log)
		if err != nil {
			return s, err
		}
		if b.Sequence <= edit.sequence {
			return s, fmt.Errorf("%w: batch %d comes after %d", ErrInvalid, b.Sequence, edit.sequence)
		}
		edit.addBatch(b, entries, m.GetRows().GetBodies())
	}
	return edit.toSet(), nil
}

// After yields the batches after a sequence, in order, with the bodies that are still kept. If
// wanted is not nil, it filters them.
func (s Set) After(sequence uint64, wanted func(*Batch) bool) iter.Seq[*warrenv1.StoredRows] {
	return func(yield func(*warrenv1.StoredRows) bool) {
		if sequence >= s.sequence {
			return
		}

		var batches []*Batch
		for n, b := range s.batches.all() {
			if n > sequence && (wanted == nil || wanted(b.Batch)) {
				batches = append(batches, b.Batch)
			}
		}
		slices.SortFunc(batches, func(a, b *Batch) int { return cmp.Compare(a.Sequence, b.Sequence) })

		for _, b := range batches {
			if !yield(s.storedForm(b)) {
				return
			}
		}
	}
}

// storedForm rebuilds the message of a batch. The bodies of dropped versions stay empty.
func (s Set) storedForm(b *Batch) *warrenv1.StoredRows {
	m := &warrenv1.SignedRows{Batch: b.statement}
	h, _ := Claimed(m) // decodes the header, which was verified when the batch was added
	m.Bodies = make([]string, len(h.GetEntries()))
	for i, entry := range h.GetEntries() {
		for _, v := range s.rows.get(entry.GetId()) {
			if v.Batch == b {
				m.Bodies[i] = v.body
			}
		}
	}
	return &warrenv1.StoredRows{Rows: m, Sequence: b.Sequence, Time: b.Time.UnixMilli()}
}

// setEdit builds a new Set from an old one.
type setEdit struct {
	rows             *indexEdit[[]Version]
	batches          *indexEdit[countedBatch]
	sequence, erased uint64
	size             int
}

func (s Set) startEdit() *setEdit {
	return &setEdit{s.rows.startEdit(), s.batches.startEdit(), s.sequence, s.erased, s.size}
}

func (e *setEdit) toSet() Set {
	return Set{e.rows.index, e.batches.index, e.sequence, e.erased, e.size}
}

// addBatch makes each entry its row's newest version, unless its body was dropped or the row
// already has that revision or a later one.
func (e *setEdit) addBatch(b *Batch, entries []*warrenv1.RowEntry, bodies []string) {
	added := 0
	for i, entry := range entries {
		old := e.rows.get(entry.GetId())
		body := bodies[i]
		bodyWasDropped := body == "" && len(entry.GetHash()) > 0
		isOutdated := len(old) > 0 && old[0].Revision >= entry.GetRevision()
		if bodyWasDropped || isOutdated {
			continue
		}

		keep := min(len(old), History-1)
		// A gap in the revisions also erases the history, since a missing revision may have erased
		// it.
		if keep > 0 && (entry.GetErases() || old[0].Revision+1 != entry.GetRevision()) {
			keep = 0
			e.erased = b.Sequence
		}
		for _, v := range old[keep:] {
			e.dropVersion(v)
		}

		e.rows.set(entry.GetId(), slices.Concat([]Version{{b, entry.GetRevision(), body}}, old[:keep]))
		e.size += len(body)
		added++
	}

	e.sequence = b.Sequence
	if b.Erases {
		e.erased = b.Sequence
	}
	if added > 0 {
		e.batches.set(b.Sequence, countedBatch{b, added})
		e.size += b.snapshotSize()
	}
}

// dropVersion releases a version, and its batch if that has no other version left.
func (e *setEdit) dropVersion(v Version) {
	e.size -= len(v.body)
	if k := e.batches.get(v.Sequence); k.versions > 1 {
		e.batches.set(v.Sequence, countedBatch{k.Batch, k.versions - 1})
		return
	}
	e.batches.remove(v.Sequence)
	e.size -= v.snapshotSize()
}
