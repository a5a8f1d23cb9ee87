package recordingstest

import (
	"context"
	"crypto/ed25519"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	recordingv1 "warren/api/warren/recording/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/mesh/identity"
	"warren/session"
	"warren/session/recording"
)

// Device is a fake machine that records sessions. Its mesh has the zero ID.
type Device struct {
	// Key is the device's own key. Admin is the key of the admin's machine to which it encrypts
	// recordings.
	Key, Admin identity.NodeKey
	// Lane collects all the pieces that the device has put into its outbox.
	Lane *fleetv1.Batch
	// Log receives the device's notes. Several devices may share one log.
	Log *audit.Log

	t testing.TB
}

// NewDevice returns a device with new keys and no recordings.
func NewDevice(t testing.TB, log *audit.Log) *Device {
	d := &Device{Log: log, t: t}
	var err error
	d.Key, err = identity.NewNodeKey()
	d.failOnError(err)
	d.Admin, err = identity.NewNodeKey()
	d.failOnError(err)
	d.Lane = &fleetv1.Batch{Node: d.Key.ID().String(), Stream: 1}
	return d
}

func (d *Device) failOnError(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// Record records a terminal session with a seek point before each output, and notes the session's
// start in the audit log. It returns the mark of the session's end, which the test can pass to
// Note.
func (d *Device) Record(customer string, outputs ...string) recording.Mark {
	header := &recordingv1.Header{Mesh: make([]byte, len(identity.MeshID{})), Kind: session.TerminalRecording, Customer: customer}
	w, err := recording.Begin(recording.Config{Header: header, Key: d.Key, Readers: []ed25519.PublicKey{d.Admin.Public()}, Put: d.putPiece})
	d.failOnError(err)
	opening, _ := recording.ParseMark(w.Mark())
	d.Note(warrenv1.NoteKind_NOTE_KIND_OPENED, opening)

	for _, output := range outputs {
		w.SeekPoint()
		w.Add(session.EventOutput, []byte(output))
	}

	// With a cancelled context, Run writes the remaining chunks and returns.
	cancelled, cancel := context.WithCancel(d.t.Context())
	cancel()
	d.failOnError(w.Run(cancelled, func(string) {}))
	closing, _ := recording.ParseMark(w.Mark())
	return closing
}

func (d *Device) putPiece(piece []byte) error {
	d.Lane.Entries = append(d.Lane.Entries, &fleetv1.Entry{Sequence: uint64(len(d.Lane.GetEntries())) + 1, Body: piece})
	return nil
}

// Note adds a signed note to the audit log.
func (d *Device) Note(kind warrenv1.NoteKind, mark recording.Mark) {
	now := time.Now().UnixMilli()
	note, err := audit.SignNote(&warrenv1.Note{
		Mesh: make([]byte, len(identity.MeshID{})), Chain: 1, Sequence: 1, Kind: kind, Time: now, Cause: mark.String(),
		Session: make([]byte, len(session.ID{})), From: make([]byte, len(identity.NodeID{})),
	}, d.Key)
	d.failOnError(err)
	record := &warrenv1.AuditRecord{Sequence: d.Log.Size(), Time: now, Act: warrenv1.AuditAct_AUDIT_ACT_SESSION_NOTED, Note: note}
	*d.Log = d.Log.Append(audit.Encode(record))
}
