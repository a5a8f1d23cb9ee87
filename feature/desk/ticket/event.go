package ticket

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"net/mail"
	"slices"
	"strconv"
	"strings"
	"unicode"

	deskv1 "warren/api/warren/desk/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
)

// The kinds of events.
const (
	// A machine signs these for a local user.
	Requested = "requested"
	Reply     = "reply"
	// A controller signs these.
	Alerted  = "alerted"
	Resolved = "resolved"
	// A technician signs these.
	Opened   = "opened"
	Note     = "note"
	Answer   = "answer"
	Assigned = "assigned"
	Closed   = "closed"
	Reopened = "reopened"
	// Addressed changes the address to which answers are mailed. It is signed as a Note with the
	// title "addressed", because an older version that meets an unknown kind refuses the whole
	// ticket.
	Addressed = "addressed"
)

// Limits on the length of an event's texts, in bytes.
const (
	MaxTitle = 200
	MaxText  = 8000
	maxName  = 254
)

// A ticket's ID is Prefix followed by 50 bits in Crockford's base 32, which has no letters that
// look like digits.
const (
	Prefix   = "T-"
	alphabet = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
	idLength = len(Prefix) + 10
)

// IsOpening reports whether an event of this kind can be the first event of a ticket.
func IsOpening(kind string) bool { return kind == Requested || kind == Alerted || kind == Opened }

// IsByMachine reports whether events of this kind are signed by the requester's machine.
func IsByMachine(kind string) bool { return kind == Requested || kind == Reply }

// IsByTechnician reports whether events of this kind are signed by a technician.
func IsByTechnician(kind string) bool {
	return slices.Contains([]string{Opened, Note, Answer, Assigned, Closed, Reopened}, kind)
}

// IsInternal reports whether events of this kind are shown only to technicians.
func IsInternal(kind string) bool { return kind == Note || kind == Assigned }

// ValidID reports whether id has the form of a ticket's ID, which makes it safe as a file name.
func ValidID(id string) bool {
	rest, found := strings.CutPrefix(id, Prefix)
	return found && len(id) == idLength && strings.Trim(rest, alphabet) == ""
}

// NormalizeID returns the standard form of an ID, or the beginning of one, that a person has typed.
func NormalizeID(typed string) string {
	return Prefix + strings.TrimPrefix(strings.ToUpper(strings.TrimSpace(typed)), Prefix)
}

// IDOf returns the ID of the ticket that e opens. The ID is a hash that nobody can choose, so a
// machine cannot take over another machine's ticket. An alert's ticket has the same ID whoever
// opens it.
func IDOf(e *deskv1.TicketEvent, signer ed25519.PublicKey) string {
	seed := fmt.Sprintf("alert %q %q", e.GetAlert(), e.GetCustomer())
	if e.GetAlert() == "" {
		seed = fmt.Sprintf("key %x %d %d %q %q %q", signer, e.GetTime(), e.GetAccount(), e.GetCustomer(), e.GetMachine(), e.GetTitle())
	}
	sum := sha256.Sum256([]byte(seed))
	return (Prefix + base32.NewEncoding(alphabet).EncodeToString(sum[:]))[:idLength]
}

// CleanText removes the characters that could control a terminal or reverse the direction of text.
// It keeps line breaks, turns tabs into spaces and trims the ends.
func CleanText(text string) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		switch {
		case r == '\t':
			return ' '
		case isUnsafeRune(r):
			return -1
		}
		return r
	}, text))
}

func isUnsafeRune(r rune) bool {
	return r != '\n' && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r))
}

// Sign cleans the texts of e in place, sets its ticket ID if that is derived from the event, and
// signs it.
func Sign(e *deskv1.TicketEvent, mesh identity.MeshID, key ed25519.PrivateKey) (*warrenv1.Statement, error) {
	e.Mesh = mesh[:]
	e.Text = CleanText(e.GetText())
	e.Mail = strings.TrimSpace(e.GetMail())
	e.Title = strings.Join(strings.Fields(CleanText(e.GetTitle())), " ")
	if IsOpening(e.GetKind()) || e.GetKind() == Resolved {
		public, _ := key.Public().(ed25519.PublicKey)
		e.Ticket = IDOf(e, public)
	}

	if err := checkWellFormed(e); err != nil {
		return nil, err
	}
	return identity.Sign(identity.TypeTicketEvent, e, key)
}

// checkWellFormed returns an error if e is malformed. It does not look at the signature.
func checkWellFormed(e *deskv1.TicketEvent) error {
	isBadField := func(s string) bool {
		return len(s) > maxName || strings.ContainsFunc(s, isUnsafeRune) || strings.Contains(s, "\n")
	}

	switch kind := e.GetKind(); {
	case IsOpening(kind) && e.GetTitle() == "":
		return fault.New(fault.Invalid, "a ticket needs a title").Try("a few words on what is wrong").Says(fault.TextMissing)
	case len(e.GetTitle()) > MaxTitle:
		return fault.New(fault.Invalid, "the title has %d bytes, but may have at most %d", len(e.GetTitle()), MaxTitle).Try("a shorter title, with the rest in the text").
			Says(fault.TextTooLong, strconv.Itoa(MaxTitle))
	case len(e.GetText()) > MaxText:
		return fault.New(fault.Invalid, "the text has %d bytes, but may have at most %d", len(e.GetText()), MaxText).Try("a shorter text").
			Says(fault.TextTooLong, strconv.Itoa(MaxText))
	case e.GetText() == "" && (kind == Reply || kind == Note || kind == Answer):
		return fault.New(fault.Invalid, "the text is empty").Try("again with a text").Says(fault.TextMissing)
	case e.GetMail() != "" && !isBareAddress(e.GetMail()):
		return fault.New(fault.Invalid, "%.80q is not a mail address", e.GetMail()).Try("one like ann@example.com").Says(fault.BadMailAddress, e.GetMail())
	// The remaining faults share one message. Id and Severity must be empty, because they are never
	// signed.
	case !ValidID(e.GetTicket()), e.GetId() != "", e.GetSeverity() != "", strings.ContainsFunc(e.GetText(), isUnsafeRune),
		slices.ContainsFunc([]string{e.GetTitle(), e.GetAuthor(), e.GetAssignee(), e.GetCustomer(), e.GetMachine(), e.GetDevice(), e.GetAlert(), e.GetMail()}, isBadField):
		return fault.New(fault.Invalid, "the ticket's event is malformed").Try("warren tickets --help")
	}
	return nil
}

// isBareAddress reports whether text is a mail address alone, without a display name or brackets.
func isBareAddress(text string) bool {
	a, err := mail.ParseAddress(text)
	return err == nil && a.Address == text
}

// Record is a signed event, together with the time at which a controller received it.
type Record struct {
	*deskv1.TicketRecord
	// Body is the decoded event.
	Body *deskv1.TicketEvent
	// Hash identifies the event.
	Hash [32]byte
}

// changesAddress reports whether r is an Addressed event, which is signed as a Note.
func (r Record) changesAddress() bool {
	return r.Body.GetKind() == Note && r.Body.GetTitle() == Addressed
}

// Signer returns the key that signed the event.
func (r Record) Signer() ed25519.PublicKey { return r.GetEvent().GetSignatures()[0].GetKey() }

// Decode reads a record without verifying it.
func Decode(m *deskv1.TicketRecord) (Record, error) {
	r := Record{m, &deskv1.TicketEvent{}, identity.HashOf(m.GetEvent())}
	if identity.Decode(m.GetEvent(), identity.TypeTicketEvent, r.Body) != nil || len(m.GetEvent().GetSignatures()) != 1 {
		return r, fault.New(fault.Invalid, "this is no event of a ticket that this version of warren can read").Try("upgrade this machine").Says(fault.ThisOutdated)
	}
	return r, nil
}

// Verify decodes a record, and checks that its event is well formed and is signed by a technician,
// machine or controller of the mesh, as its kind requires. An event stays valid after its author
// has been revoked.
func Verify(m *deskv1.TicketRecord, log *trust.Log) (Record, error) {
	return verifyWith(ed25519.Verify, m, log)
}

func verifyWith(verifySignature identity.Check, m *deskv1.TicketRecord, log *trust.Log) (Record, error) {
	r, err := Decode(m)
	if err != nil {
		return r, err
	}

	e, mesh := r.Body, log.Mesh()
	if _, err := identity.OpenWith(verifySignature, m.GetEvent(), identity.TypeTicketEvent, e); err != nil || string(e.GetMesh()) != string(mesh[:]) {
		return r, fault.New(fault.Denied, "an event of a ticket has no valid signature for this mesh").Try("warren status")
	}
	if err := checkWellFormed(e); err != nil {
		return r, err
	}

	// The signer must be allowed to write this kind of event. An event that determines its ticket's
	// ID must also carry exactly that ID.
	kind := e.GetKind()
	if !maySign(e, r.Signer(), log) || (IsOpening(kind) || kind == Resolved) && e.GetTicket() != IDOf(e, r.Signer()) {
		return r, fault.New(fault.Denied, "an event of the kind %.20q is not signed by somebody who may write it", kind).Try("warren status")
	}
	return r, nil
}

// maySign reports whether signer is, or once was, allowed to sign e.
func maySign(e *deskv1.TicketEvent, signer ed25519.PublicKey, log *trust.Log) bool {
	id := identity.NodeIDOf(signer)
	device, isMember := log.Device(id)
	switch kind := e.GetKind(); {
	case IsByTechnician(kind):
		t, known := log.Technician(signer)
		return known && t.Name == e.GetAuthor()
	case IsByMachine(kind):
		return isMember && e.GetMachine() == id.String() && e.GetAlert() == ""
	case kind == Alerted || kind == Resolved:
		// A former controller is recognised by the revocation of its role, so that its events stay
		// valid.
		wasController := slices.Contains(device.Roles, trust.RoleController) || log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_CONTROLLER, id[:])
		hasNoAuthor := e.GetAuthor() == "" && e.GetMail() == ""
		return isMember && wasController && e.GetAlert() != "" && hasNoAuthor
	}
	return false
}
