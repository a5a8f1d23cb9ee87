package store

import (
	"bytes"
	"encoding/hex"
	"time"

	recordingv1 "warren/api/warren/recording/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/mesh/identity"
	"warren/session/recording"
)

// ReadAudit reads the audit log's new records, and stores the notes about recordings in their
// entries.
func (s *Store) ReadAudit(log audit.Log, now time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	for sequence, raw := range log.From(s.auditSize) {
		s.auditSize = sequence
		// Search the raw bytes first, to avoid decoding records that name no recording.
		if !bytes.Contains(raw, []byte(recording.MarkWord)) {
			continue
		}
		record, err := audit.Decode(raw)
		if err != nil || now.Sub(time.UnixMilli(record.GetTime())) > maxNoteAge {
			continue
		}
		if err := s.applyNote(record); err != nil {
			return err
		}
	}

	// This can also lower auditSize. The log is shorter than before while a controller is reading
	// it again, and after a restore.
	s.auditSize = log.Size()
	return s.makeRoom()
}

// decodeNote decodes a note whose signature the audit log has verified. It returns an empty note if
// statement holds none.
func decodeNote(statement *warrenv1.Statement) *warrenv1.Note {
	note := &warrenv1.Note{}
	_ = identity.Decode(statement, identity.TypeNote, note)
	return note
}

// applyNote stores the note of an audit record in the entry of the recording that it names. The
// note of a session's opening creates the entry if there is none.
func (s *Store) applyNote(record *warrenv1.AuditRecord) error {
	note := decodeNote(record.GetNote())
	// A note's cause may hold a mark, which names a recording. A mark that "confirms" also has the
	// hash of the chunks so far.
	mark, ok := recording.ParseMark(note.GetCause())
	if !ok {
		return nil
	}

	node := identity.NodeIDOf(note.GetDevice()).String()
	d := s.devices[node]
	if i, found := d.findEntry(mark.ID); found && d.entries[i].auditSize > record.GetSequence() {
		return nil // the note was applied before the controller restarted
	}

	stored, err := s.readEntryOrNil(node, mark.ID)
	if err != nil {
		return err
	}
	hasEnded := decodeNote(stored.GetConfirmed()).GetKind() == warrenv1.NoteKind_NOTE_KIND_ENDED
	switch {
	case note.GetKind() == warrenv1.NoteKind_NOTE_KIND_OPENED && !s.isErased(mark.Customer, mark.ID, record.GetTime()):
		if stored == nil {
			stored = &recordingv1.Stored{
				Node: node, Id: mark.ID, Session: hex.EncodeToString(note.GetSession()), Customer: mark.Customer, Received: record.GetTime(),
			}
		}
		stored.Opened = record.GetNote()
	case stored != nil && mark.Confirms() && !hasEnded:
		// Once a recording has ended, not even the device can replace its last hash.
		stored.Confirmed = record.GetNote()
	default:
		return nil
	}
	stored.AuditSize = record.GetSequence() + 1
	return s.writeEntry(stored)
}
