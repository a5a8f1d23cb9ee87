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

// ReadAudit enters the notes about recordings that are new in the audit log.
func (s *Store) ReadAudit(log audit.Log, now time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for sequence, raw := range log.From(s.auditSize) {
		s.auditSize = sequence
		if !bytes.Contains(raw, []byte(recording.MarkWord)) {
			continue
		}
		record, err := audit.Decode(raw)
		if err != nil || now.Sub(time.UnixMilli(record.GetTime())) > lateNews {
			continue
		}
		if err := s.note(record); err != nil {
			return err
		}
	}
	// The log is shorter than before while a controller reads it again, and after a restore.
	s.auditSize = log.Size()
	return s.makeRoom()
}

// noteIn decodes a note whose signature the audit log has verified. It is empty where there is none.
func noteIn(statement *warrenv1.Statement) *warrenv1.Note {
	note := &warrenv1.Note{}
	_ = identity.Decode(statement, identity.TypeNote, note)
	return note
}

func (s *Store) note(record *warrenv1.AuditRecord) error {
	note := noteIn(record.GetNote())
	mark, ok := recording.ParseMark(note.GetCause())
	if !ok {
		return nil
	}
	node := identity.NodeIDOf(note.GetDevice()).String()
	d := s.devices[node]
	if at, found := d.find(mark.ID); found && d.entries[at].auditSize > record.GetSequence() {
		return nil // it was entered before this controller started
	}
	stored, err := s.lookUp(node, mark.ID)
	if err != nil {
		return err
	}
	ended := noteIn(stored.GetConfirmed()).GetKind() == warrenv1.NoteKind_NOTE_KIND_ENDED
	switch {
	case note.GetKind() == warrenv1.NoteKind_NOTE_KIND_OPENED && !s.isErased(mark.Customer, mark.ID, record.GetTime()):
		if stored == nil {
			stored = &recordingv1.Stored{
				Node: node, Id: mark.ID, Session: hex.EncodeToString(note.GetSession()), Customer: mark.Customer, Received: record.GetTime(),
			}
		}
		stored.Opened = record.GetNote()
	case stored != nil && mark.Confirms() && !ended: // not even the device can replace the last hash
		stored.Confirmed = record.GetNote()
	default:
		return nil
	}
	stored.AuditSize = record.GetSequence() + 1
	return s.write(stored)
}
