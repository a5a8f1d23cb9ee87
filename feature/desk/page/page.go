package page

import (
	"cmp"
	"crypto/rand"
	"crypto/subtle"
	_ "embed"
	"net/http"
	"strconv"
	"strings"
	"time"

	deskv1 "warren/api/warren/desk/v1"
	"warren/api/warren/desk/v1/deskv1connect"
	"warren/feature/desk/ticket"
	"warren/fleet/report"
	"warren/node/fault"
)

//go:embed page.css
var style string

// maxForm bounds a request's body, in bytes.
const maxForm = 64 << 10

// Page answers at its Path and nowhere else.
type Page struct {
	Path     string
	requests deskv1connect.RequestServiceClient
	visited  func()
}

// New makes a page with a secret Path. visited is called for each request that has it.
func New(requests deskv1connect.RequestServiceClient, visited func()) *Page {
	return &Page{"/" + rand.Text(), requests, visited}
}

func (p *Page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-store")
	if subtle.ConstantTimeCompare([]byte(r.URL.Path), []byte(p.Path)) != 1 {
		http.Error(w, "There is nothing here. Run warren tickets ask for a new address.", http.StatusNotFound)
		return
	}
	p.visited()
	v := &view{typed: &deskv1.TicketEvent{}}
	if strings.HasPrefix(r.Header.Get("Accept-Language"), "de") {
		v.Language = report.German
	}
	var refused error
	if r.Method == http.MethodPost {
		if refused = p.send(w, r, v); refused == nil {
			return
		}
	}
	mine, err := p.requests.Mine(r.Context(), &deskv1.TicketRequest{})
	h.Set("Content-Type", "text/html; charset=utf-8")
	if refused != nil {
		w.WriteHeader(http.StatusUnprocessableEntity)
	}
	v.write(mine, cmp.Or(refused, err))
	_, _ = w.Write(v.Bytes()) // the browser has gone
}

// send leads back to the page, so that reloading it sends nothing twice.
func (p *Page) send(w http.ResponseWriter, r *http.Request, v *view) error {
	r.Body = http.MaxBytesReader(w, r.Body, maxForm)
	if r.ParseForm() != nil {
		return fault.New(fault.Invalid, "the text may have at most %d bytes", ticket.MaxText).Try("a shorter text")
	}
	field := func(name string) string { return strings.ToValidUTF8(r.PostForm.Get(name), "?") }
	v.typed = &deskv1.TicketEvent{Ticket: field("ticket"), Title: field("title"), Text: field("text"), Mail: field("mail")}
	t, err := p.requests.Send(r.Context(), v.typed)
	if err == nil {
		http.Redirect(w, r, p.Path+"#"+t.GetId(), http.StatusSeeOther)
	}
	return err
}

// view is the page while it is written.
type view struct {
	report.Page
	report.Language
	// typed is what was refused. It stays in its form.
	typed *deskv1.TicketEvent
}

func (v *view) write(mine *deskv1.TicketList, err error) {
	title := v.T("Help desk", "Helpdesk")
	v.Begin(v.Language, title, style)
	v.Add("<main><h1>%s</h1>\n", title)
	if err != nil {
		v.Add(`<p class="warning" role="alert">%s</p>`, v.refusal(fault.Of(err)))
	}
	if len(mine.GetWarnings()) > 0 {
		v.Add(`<p class="warning">%s</p>`, v.T("The help desk cannot be reached just now. What you write is sent as soon as it can be, and newer answers may be missing.",
			"Der Helpdesk ist gerade nicht erreichbar. Was Sie schreiben, wird so bald wie möglich gesendet, und neuere Antworten können fehlen."))
	}
	mail := v.typed.GetMail()
	for _, t := range mine.GetTickets() {
		mail = cmp.Or(mail, t.GetOpening().GetMail())
	}
	v.Add(`<section><h2>%s</h2><form method="post">`, v.T("Ask for help", "Um Hilfe bitten"))
	v.Add(`<label>%s<input name="title" required maxlength="%s" value="%s"></label>`, v.T("What is wrong?", "Was geht nicht?"), strconv.Itoa(ticket.MaxTitle), v.typed.GetTitle())
	v.textField(v.T("Details", "Einzelheiten"), "")
	v.Add(`<label>%s<input name="mail" type="email" value="%s"></label>`, v.T("Your mail address, if you want answers by mail", "Ihre Mailadresse, wenn Sie Antworten per Mail möchten"), mail)
	v.Add("<button>%s</button></form></section>\n", v.T("Send", "Senden"))
	if len(mine.GetTickets()) > 0 {
		v.Add(`<p><a href="?">%s</a></p>`, v.T("Look for new answers", "Nach neuen Antworten sehen"))
	}
	for _, t := range mine.GetTickets() {
		v.ticket(t)
	}
	v.Add("</main></body></html>\n")
}

func (v *view) refusal(f *fault.Error) string {
	switch f.Reason {
	case "tickets-rate":
		return v.T("You have reached the limit for one hour. Add to a ticket that you have, or try again later.",
			"Sie haben die Grenze für eine Stunde erreicht. Ergänzen Sie ein Ticket, oder versuchen Sie es später erneut.")
	case "tickets-unanswered":
		return v.T("Too many of your tickets wait for an answer. Add to one of them.", "Zu viele Ihrer Tickets warten auf Antwort. Ergänzen Sie eines davon.")
	case "tickets-unsaved":
		return v.T("Nothing was sent, and this machine cannot save what you wrote. Make room on its disk, or call the help desk.",
			"Es wurde nichts gesendet, und dieses Gerät kann Ihren Text nicht speichern. Schaffen Sie Platz auf seiner Festplatte, oder rufen Sie den Helpdesk an.")
	}
	return v.T("That did not work: %s", "Das hat nicht geklappt: %s", f.Error())
}

func (v *view) ticket(t *deskv1.Ticket) {
	state := v.T("waits for an answer", "wartet auf Antwort")
	switch {
	case t.GetUnsent():
		state = v.T("not sent yet", "noch nicht gesendet")
	case t.GetState() == ticket.StateAnswered:
		state = v.T("answered", "beantwortet")
	case t.GetState() == ticket.StateClosed:
		state = v.T("closed; a reply opens it again", "geschlossen; eine Antwort öffnet es wieder")
	}
	v.Add(`<section id="%s"><h2><bdi>%s</bdi></h2><p class="about">%s · %s</p>`, t.GetId(), t.GetOpening().GetTitle(), t.GetId(), state)
	if t.GetUnsaved() {
		v.Add(`<p class="warning">%s</p>`, v.T("This machine's disk is full or read-only, so it forgets the ticket if it restarts before that is mended.",
			"Die Festplatte dieses Geräts ist voll oder schreibgeschützt. Es vergisst das Ticket, wenn es neu startet, bevor das behoben ist."))
	}
	for _, e := range t.GetTimeline() {
		class := "technician"
		who := e.GetAuthor()
		switch e.GetKind() {
		case ticket.Requested, ticket.Reply:
			class, who = "own", v.T("You", "Sie")
		case ticket.Closed:
			who = v.T("Closed by %s", "Geschlossen von %s", who)
		case ticket.Reopened:
			who = v.T("Reopened by %s", "Wieder geöffnet von %s", who)
		}
		when := time.UnixMilli(e.GetTime()).Format(v.T("2006-01-02 15:04", "02.01.2006 15:04"))
		v.Add(`<article class="%s"><p class="about"><strong>%s</strong> · %s</p><p dir="auto">`, class, who, when)
		v.lines(e.GetText(), "<br>")
		v.Add("</p></article>\n")
	}
	v.Add(`<form method="post"><input type="hidden" name="ticket" value="%s">`, t.GetId())
	v.textField(v.T("Your reply", "Ihre Antwort"), t.GetId())
	v.Add("<button>%s</button></form></section>\n", v.T("Reply", "Antworten"))
}

// textField writes the text area of a ticket's form. An empty id stands for a new ticket.
func (v *view) textField(label, id string) {
	v.Add(`<label>%s<textarea name="text" rows="3" maxlength="%s">`, label, strconv.Itoa(ticket.MaxText))
	if v.typed.GetTicket() == id {
		v.lines(ticket.Clean(v.typed.GetText()), "\n")
	}
	v.Add("</textarea></label>")
}

func (v *view) lines(text, separator string) {
	for i, line := range strings.Split(text, "\n") {
		if i > 0 {
			v.WriteString(separator)
		}
		v.Add("%s", line)
	}
}
