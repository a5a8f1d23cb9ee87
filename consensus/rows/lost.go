package rows

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
)

// Controllers that are restored from a backup lose the newer batches. Technicians' machines still
// have those in their copies, and hand them back.

// maxLostRevisions bounds how far a lost version may be ahead of its row, so that nobody can use up
// a row's revisions.
const maxLostRevisions = 1 << 16

// Lacking returns what s lacks of a batch that a copy held before the restore at restored, or nil.
// The result has no bodies for the rows that s has, that it has a later version of from before the
// restore, or that were removed or erased since.
func (s Set) Lacking(m *warrenv1.StoredRows, restored time.Time) *warrenv1.StoredRows {
	header, _ := Claimed(m.GetRows())
	if len(header.GetEntries()) != len(m.GetRows().GetBodies()) {
		return nil
	}

	written := lostTime(m, restored)
	bodies := slices.Clone(m.GetRows().GetBodies())
	lacksAny := false
	for i, entry := range header.GetEntries() {
		history := s.History(ID(entry.GetId()))
		isSettled := slices.ContainsFunc(history, func(v Version) bool {
			isSame := bytes.Equal(v.statement.GetPayload(), m.GetRows().GetBatch().GetPayload())
			succeeds := v.Revision > entry.GetRevision() && !v.Time.After(restored)
			ends := (v.Removed() || v.Erases) && v.Time.After(written)
			return isSame || succeeds || ends
		})

		isRemoval := len(entry.GetHash()) == 0
		switch {
		case isSettled:
			bodies[i] = ""
		case isRemoval:
			lacksAny = lacksAny || continues(history, header, entry, written)
		default:
			lacksAny = lacksAny || bodies[i] != ""
		}
	}

	if !lacksAny {
		return nil
	}
	return &warrenv1.StoredRows{Rows: &warrenv1.SignedRows{Batch: m.GetRows().GetBatch(), Bodies: bodies}, Time: m.GetTime()}
}

// lostTime returns when a lost batch was written. Its time is not signed, but cannot be later than
// the restore.
func lostTime(m *warrenv1.StoredRows, restored time.Time) time.Time {
	return time.UnixMilli(max(0, min(m.GetTime(), restored.UnixMilli())))
}

// continues reports whether a lost entry is newer than a row's history, by revision and by time. So
// it never replaces what was written since the restore.
func continues(history []Version, header *warrenv1.RowBatch, entry *warrenv1.RowEntry, written time.Time) bool {
	if len(history) == 0 {
		return entry.GetRevision() <= maxLostRevisions
	}
	newest := history[0]
	isSameRow := newest.Table == header.GetTable() && newest.Customer == header.GetCustomer()
	isAhead := entry.GetRevision() > newest.Revision && entry.GetRevision()-newest.Revision <= maxLostRevisions
	return isSameRow && isAhead && !written.Before(newest.Time)
}

// TakeBack verifies a batch that the restore at restored has lost, and appends those of its rows
// that continue their history. It fails with ErrStale if there is none. The caller checks who may
// hand the batch back.
func (s Set) TakeBack(m *warrenv1.StoredRows, log *trust.Log, restored time.Time, maxSize int) (Set, error) {
	written := lostTime(m, restored)
	b, entries, err := verifyBatch(&warrenv1.StoredRows{Rows: m.GetRows(), Sequence: s.sequence + 1, Time: written.UnixMilli()}, log)
	if err != nil {
		return s, err
	}

	header, _ := Claimed(m.GetRows())
	bodies := slices.Clone(m.GetRows().GetBodies())
	takesAny := false
	for i, entry := range entries {
		history := s.History(ID(entry.GetId()))
		isRemoval := len(entry.GetHash()) == 0
		switch {
		case continues(history, header, entry, written):
			takesAny = takesAny || isRemoval || bodies[i] != ""
		case isRemoval && (len(history) == 0 || history[0].Revision < entry.GetRevision()):
			// A removal has no body to leave out, so it would take effect with the batch.
			return s, fmt.Errorf("%w: row %s", ErrStale, ID(entry.GetId()))
		default:
			bodies[i] = ""
		}
	}
	if !takesAny {
		return s, fmt.Errorf("%w: no row was lost", ErrStale)
	}

	edit := s.startEdit()
	edit.addBatch(b, entries, bodies)
	if edit.size > max(min(maxSize, MaxBytes), s.size) {
		return s, ErrFull
	}
	return edit.toSet(), nil
}

// Texts returns the texts that a batch has, by row. Nothing is verified.
func Texts(m *warrenv1.SignedRows) map[ID]string {
	header, _ := Claimed(m)
	texts := map[ID]string{}
	for i, body := range m.GetBodies() {
		if body != "" && i < len(header.GetEntries()) {
			texts[ID(header.GetEntries()[i].GetId())] = Version{body: body}.Text()
		}
	}
	return texts
}
