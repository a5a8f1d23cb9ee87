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

// maxFormSize is the limit for a request's body, in bytes.
const maxFormSize = 64 << 10

// Page is the HTTP handler of a local user's ticket page. It answers only at its secret Path.
type Page struct {
	Path     string
	requests deskv1connect.RequestServiceClient
	onVisit  func()
}

// New returns a page with a random, secret Path. onVisit is called for each request to that path.
func New(requests deskv1connect.RequestServiceClient, onVisit func()) *Page {
	return &Page{"/" + rand.Text(), requests, onVisit}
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
	p.onVisit()

	v := &view{submitted: &deskv1.TicketEvent{}}
	if strings.HasPrefix(r.Header.Get("Accept-Language"), "de") {
		v.Language = report.German
	}
	var sendErr error
	if r.Method == http.MethodPost {
		if sendErr = p.submitForm(w, r, v); sendErr == nil {
			return
		}
	}

	mine, err := p.requests.Mine(r.Context(), &deskv1.TicketRequest{})
	h.Set("Content-Type", "text/html; charset=utf-8")
	if sendErr != nil {
		w.WriteHeader(http.StatusUnprocessableEntity)
	}
	v.writePage(mine, cmp.Or(sendErr, err))
	_, _ = w.Write(v.Bytes()) // an error means that the browser has gone
}

// submitForm sends the posted form to the help desk. If that succeeds, it redirects the browser
// back to the page, so that a reload does not send the form again.
func (p *Page) submitForm(w http.ResponseWriter, r *http.Request, v *view) error {
	r.Body = http.MaxBytesReader(w, r.Body, maxFormSize)
	if r.ParseForm() != nil {
		return fault.New(fault.Invalid, "the text may have at most %d bytes", ticket.MaxText).Try("a shorter text")
	}

	field := func(name string) string { return strings.ToValidUTF8(r.PostForm.Get(name), "?") }
	v.submitted = &deskv1.TicketEvent{Ticket: field("ticket"), Title: field("title"), Text: field("text"), Mail: field("mail")}
	t, err := p.requests.Send(r.Context(), v.submitted)
	if err == nil {
		http.Redirect(w, r, p.Path+"#"+t.GetId(), http.StatusSeeOther)
	}
	return err
}

// view renders the page into a buffer. Its method T chooses between an English and a German text.
type view struct {
	report.Page
	report.Language
	// submitted holds the input of a form that was refused, so that the form can be shown filled in
	// again.
	submitted *deskv1.TicketEvent
}

// writePage writes the whole page: any warnings, the form for a new ticket, and the user's tickets.
func (v *view) writePage(list *deskv1.TicketList, err error) {
	title := v.T("Help desk", "Helpdesk")
	v.Begin(v.Language, title, style)
	v.Add("<main><h1>%s</h1>\n", title)

	if err != nil {
		v.Add(`<p class="warning" role="alert">%s</p>`, v.errorText(fault.Of(err)))
	}
	if len(list.GetWarnings()) > 0 {
		v.Add(`<p class="warning">%s</p>`, v.T("The help desk cannot be reached just now. What you write is sent as soon as it can be, and newer answers may be missing.",
			"Der Helpdesk ist gerade nicht erreichbar. Was Sie schreiben, wird so bald wie möglich gesendet, und neuere Antworten können fehlen."))
	}

	// Prefill the mail address from the refused form, or else from an earlier ticket.
	mail := v.submitted.GetMail()
	for _, t := range list.GetTickets() {
		mail = cmp.Or(mail, t.GetOpening().GetMail())
	}
	v.Add(`<section><h2>%s</h2><form method="post">`, v.T("Ask for help", "Um Hilfe bitten"))
	v.Add(`<label>%s<input name="title" required maxlength="%s" value="%s"></label>`, v.T("What is wrong?", "Was geht nicht?"), strconv.Itoa(ticket.MaxTitle), v.submitted.GetTitle())
	v.writeTextArea(v.T("Details", "Einzelheiten"), "")
	v.Add(`<label>%s<input name="mail" type="email" value="%s"></label>`, v.T("Your mail address, if you want answers by mail", "Ihre Mailadresse, wenn Sie Antworten per Mail möchten"), mail)
	v.Add("<button>%s</button></form></section>\n", v.T("Send", "Senden"))

	if len(list.GetTickets()) > 0 {
		v.Add(`<p><a href="?">%s</a></p>`, v.T("Look for new answers", "Nach neuen Antworten sehen"))
	}
	for _, t := range list.GetTickets() {
		v.writeTicket(t)
	}
	v.Add("</main></body></html>\n")
}

// errorText returns the message to show for f. The reasons are those that package desk sets.
func (v *view) errorText(f *fault.Error) string {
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

func (v *view) writeTicket(t *deskv1.Ticket) {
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
		author := e.GetAuthor()
		switch e.GetKind() {
		case ticket.Requested, ticket.Reply:
			class, author = "own", v.T("You", "Sie")
		case ticket.Closed:
			author = v.T("Closed by %s", "Geschlossen von %s", author)
		case ticket.Reopened:
			author = v.T("Reopened by %s", "Wieder geöffnet von %s", author)
		}
		when := time.UnixMilli(e.GetTime()).Format(v.T("2006-01-02 15:04", "02.01.2006 15:04"))
		v.Add(`<article class="%s"><p class="about"><strong>%s</strong> · %s</p><p dir="auto">`, class, author, when)
		v.writeLines(e.GetText(), "<br>")
		v.Add("</p></article>\n")
	}

	v.Add(`<form method="post"><input type="hidden" name="ticket" value="%s">`, t.GetId())
	v.writeTextArea(v.T("Your reply", "Ihre Antwort"), t.GetId())
	v.Add("<button>%s</button></form></section>\n", v.T("Reply", "Antworten"))
}

// writeTextArea writes the text area of the form for the ticket id. An empty id means the form for
// a new ticket.
func (v *view) writeTextArea(label, id string) {
	v.Add(`<label>%s<textarea name="text" rows="3" maxlength="%s">`, label, strconv.Itoa(ticket.MaxText))
	if v.submitted.GetTicket() == id {
		v.writeLines(ticket.CleanText(v.submitted.GetText()), "\n")
	}
	v.Add("</textarea></label>")
}

// writeLines writes the escaped lines of text, with the raw separator between them.
func (v *view) writeLines(text, separator string) {
	for i, line := range strings.Split(text, "\n") {
		if i > 0 {
			v.WriteString(separator)
		}
		v.Add("%s", line)
	}
}
