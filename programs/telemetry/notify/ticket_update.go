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

// ticketUpdate is an event of a ticket, or a missed deadline, as it is sent to a mail or chat
// receiver.
type ticketUpdate struct {
	*deskv1.Ticket
	heading string
	// author and text come from the event. They are empty for a missed deadline.
	author, text string
}

// The headings of a ticketUpdate.
const (
	headingNewTicket      = "New ticket"
	headingNewReply       = "New reply"
	headingAlertedAgain   = "Alert fires again"
	headingMissedDeadline = "Deadline missed"
)

// maxDeadlineAge is how long a missed deadline is still worth reporting. It must stay below the
// journal's retention, or the deadline would be reported again once its entry has expired.
const maxDeadlineAge = 6 * 24 * time.Hour

// unsentUpdates returns the messages about a ticket that a mail or chat receiver has not got yet.
func (s ticketService) unsentUpdates(r *receiver, t *deskv1.Ticket, now time.Time) []ticketMessage {
	var out []ticketMessage
	for _, e := range t.GetTimeline() {
		heading := headingOf(t, e)
		subject := "ticket/" + e.GetId()
		if heading != "" && e.GetTime() >= r.ticketsSince.UnixMilli() && s.journal.get(r.name, subject).Sequence == 0 {
			out = append(out, s.composeUpdate(r, subject, 1, &ticketUpdate{t, heading, e.GetAuthor(), e.GetText()}))
		}
	}

	// The entry's Sequence is the time when a missed deadline was last reported (see recordSent). A
	// deadline that moves is therefore reported again only if it has moved past that time, and is
	// missed again.
	deadline := time.UnixMilli(t.GetDeadline())
	isMissed := !now.Before(deadline) && now.Sub(deadline) < maxDeadlineAge && !deadline.Before(r.ticketsSince)
	subject := fmt.Sprintf("ticket/%s/deadline/%d", t.GetId(), t.GetSince())
	if isMissed && s.journal.get(r.name, subject).Sequence < uint64(t.GetDeadline()) {
		out = append(out, s.composeUpdate(r, subject, uint64(t.GetDeadline()), &ticketUpdate{Ticket: t, heading: headingMissedDeadline}))
	}
	return out
}

// headingOf returns the heading for an event, or "" if receivers are not told of such events.
func headingOf(t *deskv1.Ticket, e *deskv1.TicketEvent) string {
	switch kind := e.GetKind(); {
	// An event of these kinds after the ticket's opening means that its alert has fired again.
	case (kind == "alerted" || kind == "opened") && e.GetTime() > t.GetOpening().GetTime():
		return headingAlertedAgain
	case kind == "requested", kind == "opened", kind == "alerted":
		return headingNewTicket
	case kind == "reply":
		return headingNewReply
	}
	return ""
}

// composeUpdate returns the message for an update. The message skips the recipients who have it
// already, which are those whose journal entry on the subject has at least minSequence.
func (s ticketService) composeUpdate(r *receiver, subject string, minSequence uint64, update *ticketUpdate) ticketMessage {
	send := func(ctx context.Context) error {
		s.mu.Lock()
		m := s.composeMessage(r, pendingMessage{id: digest(r.name, subject, strconv.FormatUint(minSequence, 10))})
		s.mu.Unlock()
		m.ticket = update

		var tried []string
		anyReachedEarlier := false
		m.shouldSkip = func(recipient string) bool {
			wasReached := s.journal.get(r.name, subject+"/"+recipient).Sequence >= minSequence
			anyReachedEarlier = anyReachedEarlier || wasReached
			if !wasReached {
				tried = append(tried, recipient)
			}
			return wasReached
		}
		err := r.sendWithTimeout(ctx, m)

		// After a partial delivery, record who was reached, so that the next attempt skips them.
		if missed, ok := errors.AsType[partialFailure](err); ok {
			for _, recipient := range slices.DeleteFunc(tried, func(recipient string) bool { return missed[recipient] != nil }) {
				s.recordSent(r.name, subject+"/"+recipient)
			}
		} else if err != nil && anyReachedEarlier {
			// This attempt reached nobody, but an earlier one did, so the delivery is still
			// partial.
			return partialFailure{"": err}
		}
		return err
	}
	return ticketMessage{r.name, subject, send}
}

// ticketSubject returns the subject line for a ticket: its ID, the heading, which may be empty, its
// title and its customer.
func (m *message) ticketSubject(heading string) string {
	opening := m.ticket.GetOpening()
	customer := ""
	if code := identity.CustomerCode(opening.GetCustomer()); code != "" {
		customer = m.language.translate(" at ") + oneLine(cmp.Or(m.customers[code], code), maxCustomerName)
	}

	subject := fmt.Sprintf("[%s] %s%s", m.ticket.GetId(), heading, opening.GetTitle())
	return oneLine(subject, maxSubject-len(customer)) + customer
}

// ticketText describes the ticket in about limit bytes. The user's text comes last, with "> "
// before each line, so that it cannot be mistaken for the lines above.
func (m *message) ticketText(limit int) string {
	var b strings.Builder
	addLine := func(label, value string) {
		if value != "" {
			b.WriteString(m.language.translate(label) + oneLine(value, 2*maxTicketTitle) + "\n")
		}
	}

	t := m.ticket
	addLine("Ticket: ", t.GetOpening().GetTitle())
	if t.GetCritical() {
		addLine("Priority: ", m.language.translate("critical"))
	}
	addLine("Customer: ", m.customers.withName(t.GetOpening().GetCustomer()))
	addLine("Device: ", t.GetOpening().GetDevice())
	addLine("From: ", t.author)
	addLine("Mail: ", t.GetOpening().GetMail())
	addLine("Assigned to: ", t.GetAssignee())
	if t.GetDeadline() != 0 {
		addLine("Answer due: ", time.UnixMilli(t.GetDeadline()).In(cmp.Or(m.zone, time.UTC)).Format(timeLayout))
	}

	var quote strings.Builder
	for userLine := range strings.Lines(t.text) {
		quote.WriteString("> " + oneLine(userLine, limit) + "\n")
	}
	if quote.Len() > 0 {
		b.WriteString("\n" + safetext.Shorten(quote.String(), max(limit-b.Len(), 0)))
	}
	return b.String()
}

// withoutMarkup returns a copy of a ticket's message that is safe for a chat. Characters that could
// mention somebody or make a link are replaced by similar ones, because the services differ in
// their markup and have no common way to escape it.
func (m *message) withoutMarkup() *message {
	defuse := strings.NewReplacer("@", "\uff20", "<", "\u2039", "](", "] (", "://", "\u2236//").Replace
	update := *m.ticket
	update.Ticket = proto.CloneOf(update.Ticket)
	update.Opening.Title = defuse(oneLine(update.Opening.GetTitle(), maxTicketTitle))
	update.Opening.Mail = defuse(update.Opening.GetMail())
	update.author = defuse(update.author)
	update.text = defuse(update.text)

	plain := *m
	plain.ticket = &update
	return &plain
}
