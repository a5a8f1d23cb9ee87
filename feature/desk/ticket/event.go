package ticket

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"net/mail"
	"slices"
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
	// Addressed changes where answers are mailed to. It is signed as a Note with this word as its title,
	// because a version that does not know a kind refuses the whole ticket.
	Addressed = "addressed"
)

// Bounds of an event's texts, in bytes.
const (
	MaxTitle = 200
	MaxText  = 8000
	maxName  = 254
)

// An id is the prefix and 50 bits in Crockford's base 32, which has no letters that look like digits.
const (
	Prefix   = "T-"
	alphabet = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
	idLength = len(Prefix) + 10
)

// Opens reports whether a kind can be the first event of a ticket.
func Opens(kind string) bool { return kind == Requested || kind == Alerted || kind == Opened }

// ByMachine reports whether the requester's machine signs a kind.
func ByMachine(kind string) bool { return kind == Requested || kind == Reply }

// ByTechnician reports whether a technician signs a kind.
func ByTechnician(kind string) bool {
	return slices.Contains([]string{Opened, Note, Answer, Assigned, Closed, Reopened}, kind)
}

// Internal reports whether only technicians see a kind.
func Internal(kind string) bool { return kind == Note || kind == Assigned }

// ValidID reports whether a text has the form of an id, which makes it safe as a file name.
func ValidID(id string) bool {
	rest, found := strings.CutPrefix(id, Prefix)
	return found && len(id) == idLength && strings.Trim(rest, alphabet) == ""
}

// Typed makes an id, or its beginning, of what a person has typed.
func Typed(word string) string {
	return Prefix + strings.TrimPrefix(strings.ToUpper(strings.TrimSpace(word)), Prefix)
}

// IDOf is the id of the ticket that an event opens. Nobody can choose it, so a machine cannot
// take over another's ticket. An alert has one ticket, whoever opens it.
func IDOf(e *deskv1.TicketEvent, signer ed25519.PublicKey) string {
	seed := fmt.Sprintf("alert %q %q", e.GetAlert(), e.GetCustomer())
	if e.GetAlert() == "" {
		seed = fmt.Sprintf("key %x %d %d %q %q %q", signer, e.GetTime(), e.GetAccount(), e.GetCustomer(), e.GetMachine(), e.GetTitle())
	}
	sum := sha256.Sum256([]byte(seed))
	return (Prefix + base32.NewEncoding(alphabet).EncodeToString(sum[:]))[:idLength]
}

// Clean drops what could drive a terminal or turn text around, and keeps line breaks.
func Clean(text string) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		switch {
		case r == '\t':
			return ' '
		case hostile(r):
			return -1
		}
		return r
	}, text))
}

func hostile(r rune) bool {
	return r != '\n' && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r))
}

// Sign cleans an event's texts, gives an opening its id, and signs it.
func Sign(e *deskv1.TicketEvent, mesh identity.MeshID, key ed25519.PrivateKey) (*warrenv1.Statement, error) {
	e.Mesh = mesh[:]
	e.Text = Clean(e.GetText())
	e.Mail = strings.TrimSpace(e.GetMail())
	e.Title = strings.Join(strings.Fields(Clean(e.GetTitle())), " ")
	if Opens(e.GetKind()) || e.GetKind() == Resolved {
		public, _ := key.Public().(ed25519.PublicKey)
		e.Ticket = IDOf(e, public)
	}
	if err := check(e); err != nil {
		return nil, err
	}
	return identity.Sign(identity.TypeTicketEvent, e, key)
}

// check refuses an event that is malformed, whoever has signed it.
func check(e *deskv1.TicketEvent) error {
	notOneLine := func(s string) bool {
		return len(s) > maxName || strings.ContainsFunc(s, hostile) || strings.Contains(s, "\n")
	}
	switch kind := e.GetKind(); {
	case Opens(kind) && e.GetTitle() == "":
		return fault.New(fault.Invalid, "a ticket needs a title").Try("a few words on what is wrong")
	case len(e.GetTitle()) > MaxTitle:
		return fault.New(fault.Invalid, "the title has %d bytes, but may have at most %d", len(e.GetTitle()), MaxTitle).Try("a shorter title, with the rest in the text")
	case len(e.GetText()) > MaxText:
		return fault.New(fault.Invalid, "the text has %d bytes, but may have at most %d", len(e.GetText()), MaxText).Try("a shorter text")
	case e.GetText() == "" && (kind == Reply || kind == Note || kind == Answer):
		return fault.New(fault.Invalid, "the text is empty").Try("again with a text")
	case e.GetMail() != "" && !plainAddress(e.GetMail()):
		return fault.New(fault.Invalid, "%.80q is not a mail address", e.GetMail()).Try("one like ann@example.com")
	case !ValidID(e.GetTicket()), e.GetId() != "", e.GetSeverity() != "", strings.ContainsFunc(e.GetText(), hostile),
		slices.ContainsFunc([]string{e.GetTitle(), e.GetAuthor(), e.GetAssignee(), e.GetCustomer(), e.GetMachine(), e.GetDevice(), e.GetAlert(), e.GetMail()}, notOneLine):
		return fault.New(fault.Invalid, "the ticket's event is malformed").Try("warren tickets --help")
	}
	return nil
}

func plainAddress(text string) bool {
	a, err := mail.ParseAddress(text)
	return err == nil && a.Address == text
}

// Record is an event with its signature and the time at which a controller took it.
type Record struct {
	*deskv1.TicketRecord
	Body *deskv1.TicketEvent
	Hash [32]byte
}

// changesAddress reports whether the record is the note that stands for Addressed.
func (r Record) changesAddress() bool {
	return r.Body.GetKind() == Note && r.Body.GetTitle() == Addressed
}

// Signer is the key that has signed the event.
func (r Record) Signer() ed25519.PublicKey { return r.GetEvent().GetSignatures()[0].GetKey() }

// Decode reads a record without verifying it.
func Decode(m *deskv1.TicketRecord) (Record, error) {
	r := Record{m, &deskv1.TicketEvent{}, identity.HashOf(m.GetEvent())}
	if identity.Decode(m.GetEvent(), identity.TypeTicketEvent, r.Body) != nil || len(m.GetEvent().GetSignatures()) != 1 {
		return r, fault.New(fault.Invalid, "this is no event of a ticket that this version of warren can read").Try("upgrade this machine")
	}
	return r, nil
}

// Verify checks what stays true of an event, also after its author was revoked: it is well
// formed, and signed by a technician, machine or controller of the mesh, as its kind requires.
func Verify(m *deskv1.TicketRecord, log *trust.Log) (Record, error) {
	return verifyWith(ed25519.Verify, m, log)
}

func verifyWith(isSigned identity.Check, m *deskv1.TicketRecord, log *trust.Log) (Record, error) {
	r, err := Decode(m)
	if err != nil {
		return r, err
	}
	e, mesh := r.Body, log.Mesh()
	if _, err := identity.OpenWith(isSigned, m.GetEvent(), identity.TypeTicketEvent, e); err != nil || string(e.GetMesh()) != string(mesh[:]) {
		return r, fault.New(fault.Denied, "an event of a ticket has no valid signature for this mesh").Try("warren status")
	}
	if err := check(e); err != nil {
		return r, err
	}
	kind := e.GetKind()
	if !entitled(e, r.Signer(), log) || (Opens(kind) || kind == Resolved) && e.GetTicket() != IDOf(e, r.Signer()) {
		return r, fault.New(fault.Denied, "an event of the kind %.20q is not signed by somebody who may write it", kind).Try("warren status")
	}
	return r, nil
}

func entitled(e *deskv1.TicketEvent, signer ed25519.PublicKey, log *trust.Log) bool {
	id := identity.NodeIDOf(signer)
	d, member := log.Device(id)
	switch kind := e.GetKind(); {
	case ByTechnician(kind):
		t, known := log.Technician(signer)
		return known && t.Name == e.GetAuthor()
	case ByMachine(kind):
		return member && e.GetMachine() == id.String() && e.GetAlert() == ""
	case kind == Alerted || kind == Resolved:
		ordered := slices.Contains(d.Roles, trust.RoleController) || log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_CONTROLLER, id[:])
		hasNoAuthor := e.GetAuthor() == "" && e.GetMail() == ""
		return member && ordered && e.GetAlert() != "" && hasNoAuthor
	}
	return false
}
