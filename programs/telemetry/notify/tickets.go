package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/mail"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect/v2"

	deskv1 "warren/api/warren/desk/v1"
	"warren/fleet/report"
	"warren/internal/rpc"
	"warren/internal/safetext"
)

const (
	// ticketsPrefix puts TicketNoticeService among the paths that only controllers reach.
	ticketsPrefix = "/peer/notify"
	// ticketsQueue is the queue of all that is sent about tickets, and in the journal the
	// receiver that stands for requesters. No receiver can have that name.
	ticketsQueue = "/tickets"
	// answerOutcomes is the receiver under which the journal says, by a ticket's id, why its oldest
	// answer that is not mailed has failed.
	answerOutcomes = "/answers"
	// maxTicketTitle is the help desk's bound, in bytes, and maxTicketText is well below its.
	maxTicketTitle, maxTicketText = 200, 4000
)

// helpDesk is where alerts become tickets.
type helpDesk interface {
	Alert(context.Context, *deskv1.TicketEvent) (*deskv1.TicketRecords, error)
}

// desk opens a ticket for each alert, and tells it of the alert's end. An event that is sent again
// is the same event, so the desk counts it once.
type desk struct{ helpDesk }

func (d desk) send(ctx context.Context, m *message) error {
	for _, a := range m.alerts {
		title := safetext.Line(safetext.Cut(cmp.Or(a.Annotations["summary"], a.Labels["alertname"]), maxTicketTitle))
		e := &deskv1.TicketEvent{
			Kind: "alerted", Time: a.Start.UnixMilli(), Alert: a.ID, Customer: a.Labels["customer"],
			Title: title, Text: safetext.Cut(a.Annotations["action"], maxTicketText), Severity: a.Labels["severity"],
		}
		// An alert of several machines does not list them, since the ticket's readers may not read them all.
		if len(a.Nodes) == 1 {
			e.Machine = a.Nodes[0]
			e.Device = a.Labels["device"]
		}
		if m.status() == resolved {
			e.Kind = "resolved"
			e.Text = a.Reason
		}
		if _, err := d.Alert(ctx, e); err != nil {
			return fmt.Errorf("the help desk did not take it: %w", err)
		}
	}
	return nil
}

// ticketHook is a webhook that gets tickets in place of alerts.
type ticketHook struct {
	*endpoint
	console consoleURL
}

type ticketBody struct {
	ID       string    `json:"id"`
	Key      string    `json:"key"`
	Status   string    `json:"status"`
	Event    string    `json:"event"`
	Time     time.Time `json:"time"`
	Author   string    `json:"author"`
	Text     string    `json:"text"`
	Title    string    `json:"title"`
	Customer string    `json:"customer"`
	Device   string    `json:"device"`
	Mail     string    `json:"mail"`
	Assignee string    `json:"assignee"`
	Critical bool      `json:"critical"`
	Deadline time.Time `json:"deadline,omitzero"`
	URL      string    `json:"url,omitempty"`
}

// send is called for test notifications only.
func (h ticketHook) send(ctx context.Context, m *message) error {
	return h.post(ctx, m.id, ticketBody{
		ID: m.id, Key: "test", Status: "closed", Event: "test", Time: time.Now().UTC(), Title: m.alerts[0].Annotations["summary"],
		URL: h.console.page("desk"),
	})
}

func (h ticketHook) event(ctx context.Context, t *deskv1.Ticket, e *deskv1.TicketEvent, closed bool) error {
	opening := t.GetOpening()
	body := ticketBody{
		ID: e.GetId(), Key: t.GetId(), Status: "open", Event: e.GetKind(), Time: time.UnixMilli(e.GetTime()).UTC(), Author: e.GetAuthor(), Text: e.GetText(),
		Title: opening.GetTitle(), Customer: opening.GetCustomer(), Device: opening.GetDevice(), Mail: opening.GetMail(), Assignee: t.GetAssignee(), Critical: t.GetCritical(),
		URL: h.console.ticket(t.GetId()),
	}
	if closed {
		body.Status = "closed"
	} else if t.GetDeadline() != 0 {
		body.Deadline = time.UnixMilli(t.GetDeadline()).UTC()
	}
	return h.post(ctx, body.ID, body)
}

// ticketService answers TicketNoticeService.
type ticketService struct{ service }

// ticketMessage is one event for one receiver, or for the requester.
type ticketMessage struct {
	to, subject string
	send        func(context.Context) error
}

// Notify sends in order. A receiver that fails gets nothing later, and holds up nobody else.
func (s ticketService) Notify(ctx context.Context, n *deskv1.TicketNotice) (*deskv1.TicketNoticeResponse, error) {
	if !isController(s.scope(ctx)) || len(n.GetClosed()) != len(n.GetTicket().GetTimeline()) {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "warren tickets --help", "only a controller's help desk sends tickets")
	}
	s.mu.Lock()
	settings := s.settings
	revision := s.revision
	isBehind := s.roster.ReceiversTime() < n.GetReceiversTime()
	s.mu.Unlock()
	switch {
	case settings == nil, isBehind:
		return &deskv1.TicketNoticeResponse{}, nil
	case len(s.unsent(settings, n)) == 0:
		return &deskv1.TicketNoticeResponse{Done: true}, nil
	case !s.claim(ticketsQueue):
		return &deskv1.TicketNoticeResponse{}, nil
	}
	defer s.release(ticketsQueue)
	s.share(ctx)
	s.mu.Lock()
	due := s.elected(time.Now()) && !s.contested(ticketsQueue, time.Now())
	s.mu.Unlock()
	if !due {
		return &deskv1.TicketNoticeResponse{}, nil
	}

	byReceiver := map[string][]ticketMessage{}
	for _, m := range s.unsent(settings, n) {
		byReceiver[m.to] = append(byReceiver[m.to], m)
	}
	names := slices.Sorted(maps.Keys(byReceiver))
	errs := make([]error, len(names))
	var wg sync.WaitGroup
	for i, name := range names {
		wg.Go(func() { errs[i] = s.sendInOrder(ctx, byReceiver[name], revision) })
	}
	wg.Wait()

	s.share(ctx)
	if err := errors.Join(errs...); err != nil {
		return nil, rpc.Refuse(connect.CodeUnavailable, "warren alerts notify test", "%s", oneLine(err.Error(), 500))
	}
	return &deskv1.TicketNoticeResponse{Done: true}, nil
}

// ListUndelivered implements TicketNoticeService.
func (s ticketService) ListUndelivered(ctx context.Context, _ *deskv1.ListUndeliveredRequest) (*deskv1.UndeliveredAnswers, error) {
	if !isController(s.scope(ctx)) {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "warren tickets", "only a controller's help desk may list what was not mailed")
	}
	return &deskv1.UndeliveredAnswers{Reasons: s.journal.errorsOf(answerOutcomes)}, nil
}

// sendInOrder sends the messages of one receiver, until one reaches none of its recipients.
func (s ticketService) sendInOrder(ctx context.Context, messages []ticketMessage, revision uint64) (failure error) {
	for _, m := range messages {
		err := m.send(ctx)
		if err == nil {
			s.noteSent(m.to, m.subject)
		} else {
			failure = err
		}

		if m.to != ticketsQueue { // one requester's wrong address says nothing of the others
			s.mu.Lock()
			s.record(m.to, revision, failure)
			s.mu.Unlock()
		}
		if !delivered(err) {
			break
		}
	}
	return failure
}

// noteSent writes to the journal that a message about a ticket was sent. The entry's sequence is the
// time in Unix milliseconds, which unlike its Time is the same on all controllers.
func (s ticketService) noteSent(to, subject string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.next(entry{Receiver: to, Subject: subject}, nil, time.Now())
	e.Sequence = uint64(e.Time.UnixMilli())
	s.journal.merge(e)
}

// unsent lists what the journal does not have of a notice, the requester's mail first.
func (s ticketService) unsent(settings *settings, n *deskv1.TicketNotice) (out []ticketMessage) {
	t := n.GetTicket()
	subject := func(e *deskv1.TicketEvent) string { return "ticket/" + e.GetId() }
	sent := func(to string, e *deskv1.TicketEvent) bool { return s.journal.get(to, subject(e)).Sequence > 0 }
	failed := cmp.Or(s.journal.get(answerOutcomes, t.GetId()).Outcome, &outcome{})
	waiting := slices.DeleteFunc(slices.Clone(n.GetEarlierAnswers()), func(e *deskv1.TicketEvent) bool {
		return failed.Error == "" || failed.Due == 0 || e.GetTime() < failed.Due
	})
	for _, e := range slices.Concat(waiting, t.GetTimeline()) {
		answers := e.GetKind() == "answer" || e.GetKind() == "closed"
		canBeMailed := answers && settings.server != nil && t.GetOpening().GetMail() != ""
		if canBeMailed && !sent(ticketsQueue, e) {
			out = append(out, ticketMessage{ticketsQueue, subject(e), func(ctx context.Context) error { return s.mailAnswer(ctx, settings.server, n, e) }})
		}
	}
	for _, r := range settings.receivers {
		if !r.getsTickets || !slices.ContainsFunc(r.routes, func(to route) bool { return to.covers("", t.GetOpening().GetCustomer()) }) {
			continue
		}
		hook, isWebhook := r.sender.(ticketHook)
		if !isWebhook {
			out = append(out, s.unsentNews(r, t, time.Now())...)
			continue
		}
		for i, e := range t.GetTimeline() {
			if sent(r.name, e) {
				continue
			}
			// An event from another controller may come after later ones. So the last message
			// has the state that the ticket has now.
			closed := n.GetClosed()[i]
			if !slices.ContainsFunc(t.GetTimeline()[i+1:], func(later *deskv1.TicketEvent) bool { return !sent(r.name, later) }) {
				closed = t.GetState() == "closed"
			}
			out = append(out, ticketMessage{r.name, subject(e), func(ctx context.Context) error { return hook.event(ctx, t, e, closed) }})
		}
	}
	return out
}

// mailAnswer mails an event to the requester, and notes the outcome for the ticket. The note leaves the
// address out, because it is not erased with the ticket.
func (s ticketService) mailAnswer(ctx context.Context, server *smtpServer, n *deskv1.TicketNotice, e *deskv1.TicketEvent) error {
	t := n.GetTicket()
	to := withASCIIDomain(&mail.Address{Address: t.GetOpening().GetMail()})
	m := &mailer{server, []*mail.Address{to}}
	err := m.mail(ctx, m.addresses(), server.answerLetter(t, e, report.Language(n.GetLanguage())))

	switch {
	case err != nil:
		reason := strings.NewReplacer("recipient "+to.Address+": ", "", to.Address, "…").Replace(err.Error())
		s.noteOutcome(answerOutcomes, t.GetId(), outcome{Due: e.GetTime(), Error: reason})
	case s.journal.get(answerOutcomes, t.GetId()).Outcome != nil:
		s.noteOutcome(answerOutcomes, t.GetId(), outcome{})
	}
	return err
}

// answerLetter is the mail to a requester.
func (s *smtpServer) answerLetter(t *deskv1.Ticket, e *deskv1.TicketEvent, l report.Language) letter {
	lines := []string{l.T("%s has answered your ticket %s:", "%s hat auf Ihr Ticket %s geantwortet:", e.GetAuthor(), t.GetId())}
	if e.GetKind() == "closed" {
		lines[0] = l.T("%s has closed your ticket %s.", "%s hat Ihr Ticket %s geschlossen.", e.GetAuthor(), t.GetId())
	}
	if e.GetText() != "" {
		lines = append(lines, e.GetText())
	}
	if s.replyTo == nil {
		lines = append(lines, l.T("Replies to this mail do not reach the ticket.", "Antworten auf diese Mail erreichen das Ticket nicht."))
	}
	if s.footer != "" {
		lines = append(lines, "-- \n"+s.footer)
	}
	return letter{
		id: e.GetId(), subject: "[" + t.GetId() + "] " + t.GetOpening().GetTitle(), date: time.UnixMilli(e.GetTime()).UTC(),
		text: strings.Join(lines, "\n\n") + "\n", replyTo: s.replyTo, thread: t.GetId(),
	}
}
