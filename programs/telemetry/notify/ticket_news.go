package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	deskv1 "warren/api/warren/desk/v1"
	"warren/internal/safetext"
	"warren/mesh/identity"
)

// ticketNews is what a mail or chat receiver is told of a ticket.
type ticketNews struct {
	*deskv1.Ticket
	heading string
	// author and text are those of the event, and empty for a missed deadline.
	author, text string
}

// The headings of ticketNews.
const (
	newTicket      = "New ticket"
	newReply       = "New reply"
	alertedAgain   = "Alert fires again"
	missedDeadline = "Deadline missed"
)

// maxDeadlineAge is how long after a deadline it is still reported. It must stay below retention.
const maxDeadlineAge = 6 * 24 * time.Hour

// unsentNews lists what a mail or chat receiver has yet to be told of a ticket.
func (s ticketService) unsentNews(r *receiver, t *deskv1.Ticket, now time.Time) []ticketMessage {
	var out []ticketMessage
	for _, e := range t.GetTimeline() {
		heading := headingOf(t, e)
		subject := "ticket/" + e.GetId()
		if heading != "" && e.GetTime() >= r.ticketsSince.UnixMilli() && s.journal.get(r.name, subject).Sequence == 0 {
			out = append(out, s.composeNews(r, subject, 1, &ticketNews{t, heading, e.GetAuthor(), e.GetText()}))
		}
	}

	// A deadline that moves is reported again only if it has moved past the time of the last report,
	// and is missed once more.
	deadline := time.UnixMilli(t.GetDeadline())
	isMissed := !now.Before(deadline) && now.Sub(deadline) < maxDeadlineAge && !deadline.Before(r.ticketsSince)
	subject := fmt.Sprintf("ticket/%s/deadline/%d", t.GetId(), t.GetSince())
	if isMissed && s.journal.get(r.name, subject).Sequence < uint64(t.GetDeadline()) {
		out = append(out, s.composeNews(r, subject, uint64(t.GetDeadline()), &ticketNews{Ticket: t, heading: missedDeadline}))
	}
	return out
}

// headingOf is empty for an event that people are not told of.
func headingOf(t *deskv1.Ticket, e *deskv1.TicketEvent) string {
	switch kind := e.GetKind(); {
	case (kind == "alerted" || kind == "opened") && e.GetTime() > t.GetOpening().GetTime():
		return alertedAgain
	case kind == "requested", kind == "opened", kind == "alerted":
		return newTicket
	case kind == "reply":
		return newReply
	}
	return ""
}

// composeNews makes a message that goes to those recipients who have no entry on the subject with at
// least that sequence.
func (s ticketService) composeNews(r *receiver, subject string, sequence uint64, news *ticketNews) ticketMessage {
	send := func(ctx context.Context) error {
		s.mu.Lock()
		m := s.compose(r, pendingMessage{id: digest(r.name, subject, strconv.FormatUint(sequence, 10))})
		s.mu.Unlock()
		m.ticket = news

		var tried []string
		someHaveIt := false
		m.skips = func(recipient string) bool {
			hasIt := s.journal.get(r.name, subject+"/"+recipient).Sequence >= sequence
			someHaveIt = someHaveIt || hasIt
			if !hasIt {
				tried = append(tried, recipient)
			}
			return hasIt
		}
		err := r.attempt(ctx, m)

		if missed, ok := errors.AsType[partial](err); ok {
			for _, recipient := range slices.DeleteFunc(tried, func(recipient string) bool { return missed[recipient] != nil }) {
				s.noteSent(r.name, subject+"/"+recipient)
			}
		} else if err != nil && someHaveIt {
			return partial{"": err}
		}
		return err
	}
	return ticketMessage{r.name, subject, send}
}

// ticketSubject is the ticket's id and title, with a heading between them that may be empty.
func (m *message) ticketSubject(heading string) string {
	opening := m.ticket.GetOpening()
	customer := ""
	if code := identity.CustomerCode(opening.GetCustomer()); code != "" {
		customer = m.language.word(" at ") + oneLine(cmp.Or(m.customers[code], code), maxCustomerName)
	}
	subject := fmt.Sprintf("[%s] %s%s", m.ticket.GetId(), heading, opening.GetTitle())
	return oneLine(subject, maxSubject-len(customer)) + customer
}

// ticketText describes the ticket in about limit bytes. What a user has written comes last, with a
// mark before each line, so that it cannot pass for the rest.
func (m *message) ticketText(limit int) string {
	var b strings.Builder
	line := func(label, value string) {
		if value != "" {
			b.WriteString(m.language.word(label) + oneLine(value, 2*maxTicketTitle) + "\n")
		}
	}
	t := m.ticket
	line("Ticket: ", t.GetOpening().GetTitle())
	if t.GetCritical() {
		line("Priority: ", m.language.word("critical"))
	}
	line("Customer: ", m.customers.withName(t.GetOpening().GetCustomer()))
	line("Device: ", t.GetOpening().GetDevice())
	line("From: ", t.author)
	line("Mail: ", t.GetOpening().GetMail())
	line("Assigned to: ", t.GetAssignee())
	if t.GetDeadline() != 0 {
		line("Answer due: ", time.UnixMilli(t.GetDeadline()).In(cmp.Or(m.zone, time.UTC)).Format(timeLayout))
	}

	var quote strings.Builder
	for written := range strings.Lines(t.text) {
		quote.WriteString("> " + oneLine(written, limit) + "\n")
	}
	if quote.Len() > 0 {
		b.WriteString("\n" + safetext.Shorten(quote.String(), max(limit-b.Len(), 0)))
	}
	return b.String()
}

// withoutMarkup copies a ticket's message for a chat. The services differ in their markup and have no
// common way to escape it, so what could mention somebody or make a link is spelled with other signs.
func (m *message) withoutMarkup() *message {
	defuse := strings.NewReplacer("@", "\uff20", "<", "\u2039", "](", "] (", "://", "\u2236//").Replace
	news := *m.ticket
	news.Ticket = proto.CloneOf(news.Ticket)
	news.Opening.Title = defuse(oneLine(news.Opening.GetTitle(), maxTicketTitle))
	news.Opening.Mail = defuse(news.Opening.GetMail())
	news.author = defuse(news.author)
	news.text = defuse(news.text)

	plain := *m
	plain.ticket = &news
	return &plain
}
