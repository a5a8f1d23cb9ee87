package audit

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/safetext"
	"warren/mesh/identity"
)

// Limits of notes.
const (
	// MaxNotes is the maximum number of notes in one Raft command.
	MaxNotes = 64
	// maxNote limits the payload of a note, in bytes. maxWord and maxReason limit its text fields.
	maxNote   = 2 << 10
	maxWord   = 64
	maxReason = 256

	sessionSize = 16
)

// ErrNote is wrapped by every error that rejects a note.
var ErrNote = errors.New("note not acceptable")

// Note is a device's signed report of one session event, after verification. The notes of a device
// form a numbered hash chain, so that gaps and changes can be detected.
type Note struct {
	Device   identity.NodeID
	Chain    uint64   // the chain's number; a device that loses its chain starts a higher one
	Sequence uint64   // the position in the chain, from 1
	Previous [32]byte // hash of the previous note; zero in a chain's first note
	Hash     [32]byte
	Act      warrenv1.AuditAct
	Time     time.Time

	Body      *warrenv1.Note
	Statement *warrenv1.Statement
}

// SignNote signs m with the device's key. It first sanitises, in place, any text in m that
// OpenNote would reject.
func SignNote(m *warrenv1.Note, key identity.NodeKey) (*warrenv1.Statement, error) {
	m.Device = key.Public()
	m.Verb = sanitiseText(m.GetVerb(), maxWord)
	m.OsUser = sanitiseText(m.GetOsUser(), maxWord)
	m.Reason = sanitiseText(m.GetReason(), maxReason)
	m.Cause = sanitiseText(m.GetCause(), maxReason)
	return identity.Sign(identity.TypeNote, m, key.Signer())
}

// sanitiseText replaces the unprintable characters of s, and truncates it to limit bytes.
func sanitiseText(s string, limit int) string {
	return safetext.Cut(strings.ReplaceAll(safetext.Printable(s, '?'), "\ufffd", "?"), limit)
}

// OpenNote verifies that s is a well-formed note of mesh, signed only by the device that it names.
// Errors wrap ErrNote.
func OpenNote(s *warrenv1.Statement, mesh identity.MeshID) (Note, error) {
	if n := len(s.GetPayload()); n > maxNote {
		return Note{}, fmt.Errorf("%w: %d bytes, over %d", ErrNote, n, maxNote)
	}

	m := &warrenv1.Note{}
	signers, err := identity.Open(s, identity.TypeNote, m)
	if err != nil {
		return Note{}, errors.Join(ErrNote, err)
	}

	n := Note{
		Chain: m.GetChain(), Sequence: m.GetSequence(), Hash: identity.HashOf(s), Act: actOf(m.GetKind()),
		Time: time.UnixMilli(m.GetTime()), Body: m, Statement: s,
	}
	copy(n.Previous[:], m.GetPrevious())

	previousSize := len(n.Previous)
	if m.GetSequence() == 1 { // a chain's first note has no predecessor
		previousSize = 0
	}
	badPrevious := len(m.GetPrevious()) != previousSize
	badTechnician := len(m.GetTechnician()) != 0 && len(m.GetTechnician()) != ed25519.PublicKeySize
	switch {
	case string(m.GetMesh()) != string(mesh[:]):
		err = fmt.Errorf("%w: of another mesh", ErrNote)
	case len(m.GetDevice()) != ed25519.PublicKeySize || len(signers) != 1 || !signers.Has(m.GetDevice()):
		err = fmt.Errorf("%w: not signed by the device it names", ErrNote)
	case n.Chain == 0 || n.Sequence == 0 || badPrevious:
		err = fmt.Errorf("%w: number %d of chain %d after %d bytes of hash", ErrNote, n.Sequence, n.Chain, len(m.GetPrevious()))
	case n.Act == warrenv1.AuditAct_AUDIT_ACT_UNSPECIFIED:
		err = fmt.Errorf("%w: kind %d", ErrNote, m.GetKind())
	case len(m.GetSession()) != sessionSize || len(m.GetFrom()) != len(n.Device) || badTechnician:
		err = fmt.Errorf("%w: a session, machine or technician of the wrong size", ErrNote)
	case !hasValidTexts(m):
		err = fmt.Errorf("%w: text that is not printable or too long", ErrNote)
	case !validTime(m.GetTime()):
		err = fmt.Errorf("%w: time %d", ErrNote, m.GetTime())
	}

	n.Device = identity.NodeIDOf(m.GetDevice())
	return n, err
}

func hasValidTexts(m *warrenv1.Note) bool {
	return identity.ValidText(m.GetVerb(), maxWord) && identity.ValidText(m.GetOsUser(), maxWord) &&
		identity.ValidText(m.GetReason(), maxReason) && identity.ValidText(m.GetCause(), maxReason)
}

func actOf(k warrenv1.NoteKind) warrenv1.AuditAct {
	switch k {
	case warrenv1.NoteKind_NOTE_KIND_OPENED:
		return warrenv1.AuditAct_AUDIT_ACT_SESSION_OPENED
	case warrenv1.NoteKind_NOTE_KIND_ENDED:
		return warrenv1.AuditAct_AUDIT_ACT_SESSION_ENDED
	case warrenv1.NoteKind_NOTE_KIND_REFUSED:
		return warrenv1.AuditAct_AUDIT_ACT_SESSION_REFUSED
	case warrenv1.NoteKind_NOTE_KIND_NOTED: // an event within a session
		return warrenv1.AuditAct_AUDIT_ACT_SESSION_NOTED
	default:
		return warrenv1.AuditAct_AUDIT_ACT_UNSPECIFIED
	}
}

// Chain is the position that a device's chain of notes has reached. The zero Chain has no notes.
type Chain struct {
	Number   uint64
	Sequence uint64
	// Head is the newest note's hash.
	Head [32]byte
	// Record is the sequence number of the audit record that contains the newest note.
	Record uint64
}

// ErrAstray means that a note does not continue the device's chain. The device has lost its copy
// of the chain, and must start a new one.
var ErrAstray = errors.New("note does not continue the device's chain")

// Next checks n against the chain, and returns the position after n. known reports that a note
// with this sequence number has come before. missing counts the skipped notes, and newChain reports
// that the device has started another chain. Errors wrap ErrAstray.
func (c Chain) Next(n Note) (next Chain, known bool, missing uint64, newChain bool, err error) {
	next = Chain{Number: n.Chain, Sequence: n.Sequence, Head: n.Hash}
	switch {
	case n.Chain < c.Number: // of an abandoned chain
		return c, false, 0, false, fmt.Errorf("%w: chain %d after %d", ErrAstray, n.Chain, c.Number)
	case n.Chain > c.Number:
		missing = n.Sequence - 1
		newChain = c.Number != 0 // the device's very first chain does not count
		return next, false, missing, newChain, nil
	case n.Sequence < c.Sequence || n.Sequence == c.Sequence && n.Hash == c.Head: // a duplicate
		return c, true, 0, false, nil
	case n.Sequence == c.Sequence:
		return c, false, 0, false, fmt.Errorf("%w: another note %d", ErrAstray, n.Sequence)
	case n.Sequence == c.Sequence+1 && n.Previous != c.Head:
		return c, false, 0, false, fmt.Errorf("%w: note %d follows another", ErrAstray, n.Sequence)
	}

	missing = n.Sequence - c.Sequence - 1
	return next, false, missing, false, nil
}
