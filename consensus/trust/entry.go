package trust

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// An entry is one link of the trust log's hash chain, and travels in a Statement, an envelope with
// signatures. Revocations are signed outside the chain, and are "pending" until an entry "folds"
// them into it by listing their hashes.

// MaxFolds is the most pending revocations that one entry can fold.
const MaxFolds = 256

// maxUnixMillis is the end of the year 9999, the latest valid time.
const maxUnixMillis = 253402300799999

// signerClockSkew is how long before their NotBefore a technician may sign. Two people's clocks
// differ, and the chain already shows that the technician's record came first.
const signerClockSkew = 10 * time.Minute

// Genesis returns the unsigned first entry of a mesh. Pass it to SignEntry with the founder's key.
func Genesis(now time.Time, g *warrenv1.Genesis) *warrenv1.Entry {
	return &warrenv1.Entry{Time: now.UnixMilli(), Body: &warrenv1.Entry_Genesis{Genesis: g}}
}

// Draft returns an unsigned entry that follows the head and folds the pending revocations; an
// admission, a renewal or a repeated replacement of the recovery key folds none.
//
// body is a *warrenv1.DeviceRecord, TechnicianRecord, ControllerRecord, PolicyRecord, MandateRecord, RecoveryKeyRecord, Admission, Renewal or
// LateRenewal. Any other type yields an entry without a body, which no log accepts.
func (l *Log) Draft(now time.Time, body any) *warrenv1.Entry {
	e := &warrenv1.Entry{Parent: bytes.Clone(l.head[:]), Sequence: l.Len(), Time: now.UnixMilli()}
	switch b := body.(type) {
	case *warrenv1.Admission:
		e.Body = &warrenv1.Entry_Admission{Admission: b}
		return e
	case *warrenv1.Renewal:
		e.Body = &warrenv1.Entry_Renewal{Renewal: b}
		return e
	case *warrenv1.DeviceRecord:
		e.Body = &warrenv1.Entry_Device{Device: b}
	case *warrenv1.TechnicianRecord:
		e.Body = &warrenv1.Entry_Technician{Technician: b}
	case *warrenv1.ControllerRecord:
		e.Body = &warrenv1.Entry_Controller{Controller: b}
	case *warrenv1.MandateRecord:
		// A mandate appoints a customer's manager. It also names the count and the hash of the
		// signed record edits ("changes") so far, by which its signers vouch for those edits.
		b = proto.CloneOf(b)
		b.Changes = l.Changed()
		b.LastChange = bytes.Clone(l.changes.head[:])
		e.Body = &warrenv1.Entry_Mandate{Mandate: b}
	case *warrenv1.PolicyRecord:
		e.Body = &warrenv1.Entry_Policy{Policy: b}
	case *warrenv1.RecoveryKeyRecord:
		e.Body = &warrenv1.Entry_RecoveryKey{RecoveryKey: b}
		if b.GetOriginal() != nil {
			return e
		}
	case *warrenv1.LateRenewal:
		e.Body = &warrenv1.Entry_LateRenewal{LateRenewal: b}
	}

	// Fold the pending revocations, oldest first.
	seen := map[[32]byte]bool{} // two people may have signed the same payload
	for _, r := range l.pending.inOrder() {
		if !seen[r.hash] && len(seen) < MaxFolds {
			seen[r.hash] = true
			e.Revocations = append(e.Revocations, bytes.Clone(r.hash[:]))
		}
	}
	return e
}

// SignEntry signs an entry and returns the statement. It takes the keys of admins or, for an
// admission, a controller's node key.
func SignEntry(e *warrenv1.Entry, keys ...ed25519.PrivateKey) (*warrenv1.Statement, error) {
	return identity.Sign(identity.TypeEntry, e, keys...)
}

// SignedAt returns the time that an entry or a change states. It verifies nothing.
func SignedAt(s *warrenv1.Statement) time.Time {
	var m interface {
		proto.Message
		GetTime() int64
	} = &warrenv1.Entry{}
	if identity.Type(s.GetType()) == identity.TypeChange {
		m = &warrenv1.Change{}
	}

	_ = proto.Unmarshal(s.GetPayload(), m) // no log accepts a statement that cannot be decoded
	return time.UnixMilli(m.GetTime())
}

// decodedEntry is an entry with valid signatures. The log checks later whether its signers have the
// right to sign it.
type decodedEntry struct {
	statement *warrenv1.Statement
	hash      [32]byte
	entry     *warrenv1.Entry
	signers   identity.Signers
	// check has verified the entry's signatures, and is also used for the statement in a renewal.
	check identity.Check
}

func (d decodedEntry) signedAt() time.Time { return time.UnixMilli(d.entry.GetTime()).UTC() }

func decodeEntry(s *warrenv1.Statement) (decodedEntry, error) {
	return decodeEntryWith(ed25519.Verify, s)
}

func decodeEntryWith(check identity.Check, s *warrenv1.Statement) (decodedEntry, error) {
	e := &warrenv1.Entry{}
	signers, err := identity.OpenWith(check, s, identity.TypeEntry, e)
	if err != nil {
		return decodedEntry{}, errors.Join(ErrInvalid, err)
	}

	if !validMillis(e.GetTime()) {
		return decodedEntry{}, fmt.Errorf("%w: time %d", ErrInvalid, e.GetTime())
	}
	if len(e.GetRevocations()) > MaxFolds {
		return decodedEntry{}, fmt.Errorf("%w: %d revocations folded, want at most %d", ErrInvalid, len(e.GetRevocations()), MaxFolds)
	}
	return decodedEntry{statement: s, hash: identity.HashOf(s), entry: e, signers: signers, check: check}, nil
}

func validMillis(t int64) bool { return t >= 0 && t <= maxUnixMillis }

// validPeriod reports whether two times in Unix seconds form a valid period. An end of 0 means that
// the period has no end.
func validPeriod(from, to int64) bool {
	inRange := from >= 0 && to <= maxUnixMillis/1000 && from <= maxUnixMillis/1000
	return inRange && (to == 0 || to > from)
}

// timeFromUnix converts Unix seconds to UTC, and 0 to the zero Time.
func timeFromUnix(seconds int64) time.Time {
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(seconds, 0).UTC()
}
