package client

import (
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/session"
)

// MaxReason is the maximum length of the reason that a technician states for a session, in bytes.
const MaxReason = session.MaxReason

// The transports that a shell can ask for.
const (
	WebRTC = string(session.WebRTC)
	TCP    = string(session.TCP)
)

// ActWord returns the name of an audit record's action, as users and scripts see it.
func ActWord(a warrenv1.AuditAct) string { return audit.Word(a) }

// PartyWord returns the name of the kind of an audit record's actor or target, as users and scripts
// see it.
func PartyWord(k warrenv1.AuditPartyKind) string { return audit.KindWord(k) }
