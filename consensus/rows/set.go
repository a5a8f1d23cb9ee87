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

// Version is one revision of a row.
type Version struct {
	*Batch
	Revision uint32
	body     string
}

// Removed tells that the row is gone from this version on.
func (v Version) Removed() bool { return v.body == "" }

// Text is empty where the row is removed.
func (v Version) Text() string { return v.body[min(saltSize, len(v.body)):] }

// Set is rows with their history. The zero value is empty. A removed row keeps its last
// version for ever, so that none of its batches can be replayed.
type Set struct {
	rows     index[[]Version] // the newest first
	batches  index[kept]      // by sequence
	sequence uint64
	erased   uint64
	size     int
}

// kept is a batch, and how many of its versions are still kept.
type kept struct {
	*Batch
	versions int
}

// Sequence is that of the newest batch.
func (s Set) Sequence() uint64 { return s.sequence }

// Erased is the sequence of the newest batch that erased something, or 0.
func (s Set) Erased() uint64 { return s.erased }

// Size is how many bytes of a snapshot the set takes, or a little more.
func (s Set) Size() int { return s.size }

// History gives the versions of a row, the newest first. They must not be changed.
func (s Set) History(id ID) []Version { return s.rows.get(uint64(id)) }

// All gives the history of each row, removed ones included, in a fixed order.
func (s Set) All() iter.Seq2[ID, []Version] {
	return func(yield func(ID, []Version) bool) {
		for id, versions := range s.rows.all() {
			if !yield(ID(id), versions) {
				return
			}
		}
	}
}

// Differing gives the rows whose newest version is not the one in other, and those that only
// one set has. It is quick where one was made from the other.
func (s Set) Differing(other Set) iter.Seq[ID] {
	return func(yield func(ID) bool) {
		for id, own := range s.rows.unshared(other.rows) {
			if theirs := other.rows.get(id); (len(theirs) == 0 || theirs[0].Batch != own[0].Batch) && !yield(ID(id)) {
				return
			}
		}
		for id := range other.rows.unshared(s.rows) {
			if len(s.rows.get(id)) == 0 && !yield(ID(id)) {
				return
			}
		}
	}
}

// Put takes batches as the next ones, all or none, and gives those that were new. A batch
// that was taken before changes nothing. room is how many bytes the set may have; beyond
// that it takes only what removes rows or makes it smaller.
func (s Set) Put(batches []*warrenv1.SignedRows, log *trust.Log, now time.Time, room int) (Set, []*warrenv1.SignedRows, error) {
	var (
		e       = s.edit()
		added   []*warrenv1.SignedRows
		count   int
		hasText bool
	)
	for _, m := range batches {
		if count += len(m.GetBodies()); count > MaxRows {
			return s, nil, fmt.Errorf("%w: over %d rows at once", ErrInvalid, MaxRows)
		}
		b, entries, err := open(&warrenv1.StoredRows{Rows: m, Sequence: e.sequence + 1, Time: now.UnixMilli()}, log)
		if err != nil {
			return s, nil, err
		}
		if slices.ContainsFunc(e.rows.get(entries[0].GetId()), b.signed) {
			continue
		}
		if _, _, err := log.Inviter(m.GetBatch().GetSignatures()[0].GetKey(), now); err != nil {
			return s, nil, err
		}
		for i, entry := range entries {
			if err := follows(e.rows.get(entry.GetId()), b, entry, m.GetBodies()[i]); err != nil {
				return s, nil, err
			}
			hasText = hasText || len(entry.GetHash()) > 0
		}
		e.add(b, entries, m.GetBodies())
		added = append(added, m)
	}
	if room = min(room, MaxBytes); hasText && e.size > max(room, s.size) {
		return s, nil, fmt.Errorf("%w: it has room for %d MiB", ErrFull, max(room, 0)>>20)
	}
	return e.done(), added, nil
}

// signed tells whether v is of this very batch.
func (b *Batch) signed(v Version) bool {
	return bytes.Equal(v.statement.GetPayload(), b.statement.GetPayload())
}

// follows refuses an entry that is not the next version after history.
func follows(history []Version, b *Batch, entry *warrenv1.RowEntry, body string) error {
	var newest Version
	if len(history) > 0 {
		newest = history[0]
	}
	id := ID(entry.GetId())
	switch {
	case body == "" && len(entry.GetHash()) > 0:
		return fmt.Errorf("%w: row %s has no body", ErrInvalid, id)
	case newest.Batch != nil && (newest.Table != b.Table || newest.Customer != b.Customer):
		return fmt.Errorf("%w: row %s cannot change its table or customer", ErrInvalid, id)
	case entry.GetRevision() != newest.Revision+1:
		return fmt.Errorf("%w: row %s", ErrStale, id)
	case body == "" && newest.Removed() && (!entry.GetErases() || len(history) < 2):
		return fmt.Errorf("%w: there is no row %s to remove", ErrInvalid, id)
	}
	return nil
}

// Extend takes what After gave on another machine, and verifies it. A row never goes back to
// an earlier revision.
func (s Set) Extend(batches []*warrenv1.StoredRows, log *trust.Log) (Set, error) {
	if len(batches) == 0 {
		return s, nil
	}
	e := s.edit()
	for _, m := range batches {
		b, entries, err := open(m, log)
		if err != nil {
			return s, err
		}
		if b.Sequence <= e.sequence {
			return s, fmt.Errorf("%w: batch %d comes after %d", ErrInvalid, b.Sequence, e.sequence)
		}
		e.add(b, entries, m.GetRows().GetBodies())
	}
	return e.done(), nil
}

// After gives the batches after a sequence, in order, with the bodies that are still kept.
// wanted chooses among them, unless it is nil.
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
			if !yield(s.stored(b)) {
				return
			}
		}
	}
}

func (s Set) stored(b *Batch) *warrenv1.StoredRows {
	m := &warrenv1.SignedRows{Batch: b.statement}
	h, _ := Claimed(m)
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

// setEdit makes a new Set.
type setEdit struct {
	rows             *indexEdit[[]Version]
	batches          *indexEdit[kept]
	sequence, erased uint64
	size             int
}

func (s Set) edit() *setEdit {
	return &setEdit{s.rows.edit(), s.batches.edit(), s.sequence, s.erased, s.size}
}

func (e *setEdit) done() Set {
	return Set{e.rows.index, e.batches.index, e.sequence, e.erased, e.size}
}

// add makes each entry its row's newest version, unless its body was dropped or the row is
// further on.
func (e *setEdit) add(b *Batch, entries []*warrenv1.RowEntry, bodies []string) {
	taken := 0
	for i, entry := range entries {
		old := e.rows.get(entry.GetId())
		body := bodies[i]
		if body == "" && len(entry.GetHash()) > 0 || len(old) > 0 && old[0].Revision >= entry.GetRevision() {
			continue
		}
		keep := min(len(old), History-1)
		// Among the revisions that are missing may be one that erased.
		if keep > 0 && (entry.GetErases() || old[0].Revision+1 != entry.GetRevision()) {
			keep = 0
			e.erased = b.Sequence
		}
		for _, v := range old[keep:] {
			e.drop(v)
		}
		e.rows.set(entry.GetId(), slices.Concat([]Version{{b, entry.GetRevision(), body}}, old[:keep]))
		e.size += len(body)
		taken++
	}
	e.sequence = b.Sequence
	if b.Erases {
		e.erased = b.Sequence
	}
	if taken > 0 {
		e.batches.set(b.Sequence, kept{b, taken})
		e.size += b.size()
	}
}

func (e *setEdit) drop(v Version) {
	e.size -= len(v.body)
	if k := e.batches.get(v.Sequence); k.versions > 1 {
		e.batches.set(v.Sequence, kept{k.Batch, k.versions - 1})
		return
	}
	e.batches.remove(v.Sequence)
	e.size -= v.size()
}
