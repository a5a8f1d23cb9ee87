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
	// ticketsPrefix puts TicketNoticeService under a path that only controllers can reach.
	ticketsPrefix = "/peer/notify"
	// ticketsQueue is the queue of all messages about tickets. In the journal, it is also the
	// receiver under which mail to requesters is recorded. No real receiver can have that name.
	ticketsQueue = "/tickets"
	// answerOutcomes is the receiver under which the journal records answers that could not be
	// mailed. Each entry's subject is a ticket's ID, and its outcome says why the oldest unsent
	// answer failed.
	answerOutcomes = "/answers"
	// maxTicketTitle is the help desk's limit for a title, in bytes. maxTicketText is well below
	// the desk's limit for a text.
	maxTicketTitle, maxTicketText = 200, 4000
)

// helpDesk is the help desk's API for turning alerts into tickets.
type helpDesk interface {
	Alert(context.Context, *deskv1.TicketEvent) (*deskv1.TicketRecords, error)
}

// deskSender opens a ticket for each alert, and reports the alert's end to the ticket. Sending a
// message again yields identical events, which the help desk counts only once.
type deskSender struct{ helpDesk }

func (d deskSender) send(ctx context.Context, m *message) error {
	for _, a := range m.alerts {
		title := safetext.Line(safetext.Cut(cmp.Or(a.Annotations["summary"], a.Labels["alertname"]), maxTicketTitle))
		e := &deskv1.TicketEvent{
			Kind: "alerted", Time: a.Start.UnixMilli(), Alert: a.ID, Customer: a.Labels["customer"],
			Title: title, Text: safetext.Cut(a.Annotations["action"], maxTicketText), Severity: a.Labels["severity"],
		}

		// Name the machine only if there is just one. The ticket's readers may not have access to
		// all machines of a group.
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

// ticketHook is a webhook that gets tickets instead of alerts.
type ticketHook struct {
	*endpoint
	console consoleURL
}

// ticketBody is the JSON that a ticketHook posts.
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
	return h.postWithKey(ctx, m.id, ticketBody{
		ID: m.id, Key: "test", Status: "closed", Event: "test", Time: time.Now().UTC(), Title: m.alerts[0].Annotations["summary"],
		URL: h.console.pageLink("desk"),
	})
}

// postEvent posts one event of a ticket. closed is the ticket's state to report with the event.
func (h ticketHook) postEvent(ctx context.Context, t *deskv1.Ticket, e *deskv1.TicketEvent, closed bool) error {
	opening := t.GetOpening()
	body := ticketBody{
		ID: e.GetId(), Key: t.GetId(), Status: "open", Event: e.GetKind(), Time: time.UnixMilli(e.GetTime()).UTC(), Author: e.GetAuthor(), Text: e.GetText(),
		Title: opening.GetTitle(), Customer: opening.GetCustomer(), Device: opening.GetDevice(), Mail: opening.GetMail(), Assignee: t.GetAssignee(), Critical: t.GetCritical(),
		URL: h.console.ticketLink(t.GetId()),
	}
	if closed {
		body.Status = "closed"
	} else if t.GetDeadline() != 0 {
		body.Deadline = time.UnixMilli(t.GetDeadline()).UTC()
	}
	return h.postWithKey(ctx, body.ID, body)
}

// ticketService implements TicketNoticeService.
type ticketService struct{ service }

// ticketMessage is an unsent message about one event, for one receiver or for the requester.
type ticketMessage struct {
	// to and subject identify the message's journal entry. For the requester, to is ticketsQueue.
	to, subject string
	send        func(context.Context) error
}

// Notify implements TicketNoticeService. It sends each receiver its messages about a ticket, in
// order. A receiver that cannot be reached gets no later messages, but does not hold up the other
// receivers. The help desk repeats the call until the response is Done.
func (s ticketService) Notify(ctx context.Context, ticketNotice *deskv1.TicketNotice) (*deskv1.TicketNoticeResponse, error) {
	// The field Closed must have one value for each event of the timeline.
	if !isController(s.callerScope(ctx)) || len(ticketNotice.GetClosed()) != len(ticketNotice.GetTicket().GetTimeline()) {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "warren tickets --help", "only a controller's help desk sends tickets")
	}

	s.mu.Lock()
	settings := s.settings
	revision := s.revision
	isFileOutdated := s.roster.ReceiversTime() < ticketNotice.GetReceiversTime()
	s.mu.Unlock()

	// A response without Done makes the help desk ask again. It is given if this controller lacks
	// the current receivers file, or may not send now.
	switch {
	case settings == nil, isFileOutdated:
		return &deskv1.TicketNoticeResponse{}, nil
	case len(s.unsentMessages(settings, ticketNotice)) == 0:
		return &deskv1.TicketNoticeResponse{Done: true}, nil
	case !s.claimQueue(ticketsQueue):
		return &deskv1.TicketNoticeResponse{}, nil
	}
	defer s.releaseQueue(ticketsQueue)

	// Synchronise first, in case another controller has sent the messages or is sending them.
	s.syncJournal(ctx)
	s.mu.Lock()
	maySend := s.isElected(time.Now()) && !s.isPeerSending(ticketsQueue, time.Now())
	s.mu.Unlock()
	if !maySend {
		return &deskv1.TicketNoticeResponse{}, nil
	}

	// Send to all receivers concurrently.
	byReceiver := map[string][]ticketMessage{}
	for _, m := range s.unsentMessages(settings, ticketNotice) {
		byReceiver[m.to] = append(byReceiver[m.to], m)
	}
	names := slices.Sorted(maps.Keys(byReceiver))
	errs := make([]error, len(names))
	var wg sync.WaitGroup
	for i, name := range names {
		wg.Go(func() { errs[i] = s.sendInOrder(ctx, byReceiver[name], revision) })
	}
	wg.Wait()

	s.syncJournal(ctx)
	if err := errors.Join(errs...); err != nil {
		return nil, rpc.Refuse(connect.CodeUnavailable, "warren alerts notify test", "%s", oneLine(err.Error(), 500))
	}
	return &deskv1.TicketNoticeResponse{Done: true}, nil
}

// ListUndelivered implements TicketNoticeService.
func (s ticketService) ListUndelivered(ctx context.Context, _ *deskv1.ListUndeliveredRequest) (*deskv1.UndeliveredAnswers, error) {
	if !isController(s.callerScope(ctx)) {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "warren tickets", "only a controller's help desk may list what was not mailed")
	}
	return &deskv1.UndeliveredAnswers{Reasons: s.journal.errorsOf(answerOutcomes)}, nil
}

// sendInOrder sends the messages of one receiver, and stops after a message that reaches no
// recipient.
func (s ticketService) sendInOrder(ctx context.Context, messages []ticketMessage, revision uint64) (lastErr error) {
	for _, m := range messages {
		err := m.send(ctx)
		if err == nil {
			s.recordSent(m.to, m.subject)
		} else {
			lastErr = err
		}

		// Record no outcome for requesters, because one requester's wrong address says nothing
		// about the others.
		if m.to != ticketsQueue {
			s.mu.Lock()
			s.recordAttempt(m.to, revision, lastErr)
			s.mu.Unlock()
		}
		if !reachedAnybody(err) {
			break
		}
	}
	return lastErr
}

// recordSent writes to the journal that a message about a ticket was sent. The entry's Sequence is
// the current time in Unix milliseconds, because Sequence, unlike Time, is the same on all
// controllers.
func (s ticketService) recordSent(to, subject string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.nextEntry(entry{Receiver: to, Subject: subject}, nil, time.Now())
	e.Sequence = uint64(e.Time.UnixMilli())
	s.journal.merge(e)
}

// unsentMessages returns the messages for a notice that the journal does not record as sent. Mail
// to the requester comes first.
func (s ticketService) unsentMessages(settings *settings, ticketNotice *deskv1.TicketNotice) (out []ticketMessage) {
	t := ticketNotice.GetTicket()
	subjectOf := func(e *deskv1.TicketEvent) string { return "ticket/" + e.GetId() }
	wasSent := func(to string, e *deskv1.TicketEvent) bool { return s.journal.get(to, subjectOf(e)).Sequence > 0 }

	// Mail the answers to the requester. Answers that are older than the notice's timeline are
	// mailed only after a failure, starting with the answer that failed.
	lastFailure := cmp.Or(s.journal.get(answerOutcomes, t.GetId()).Outcome, &outcome{})
	toRetry := slices.DeleteFunc(slices.Clone(ticketNotice.GetEarlierAnswers()), func(e *deskv1.TicketEvent) bool {
		return lastFailure.Error == "" || lastFailure.Due == 0 || e.GetTime() < lastFailure.Due
	})
	for _, e := range slices.Concat(toRetry, t.GetTimeline()) {
		isAnswer := e.GetKind() == "answer" || e.GetKind() == "closed"
		canBeMailed := isAnswer && settings.server != nil && t.GetOpening().GetMail() != ""
		if canBeMailed && !wasSent(ticketsQueue, e) {
			out = append(out, ticketMessage{ticketsQueue, subjectOf(e), func(ctx context.Context) error { return s.mailAnswer(ctx, settings.server, ticketNotice, e) }})
		}
	}

	// Add the messages for the receivers that get this customer's tickets.
	for _, r := range settings.receivers {
		if !r.getsTickets || !slices.ContainsFunc(r.routes, func(rt route) bool { return rt.coversSite("", t.GetOpening().GetCustomer()) }) {
			continue
		}

		hook, isWebhook := r.sender.(ticketHook)
		if !isWebhook {
			out = append(out, s.unsentUpdates(r, t, time.Now())...)
			continue
		}

		for i, e := range t.GetTimeline() {
			if wasSent(r.name, e) {
				continue
			}
			// An event from another controller may arrive after later events were sent. The last
			// unsent message therefore carries the ticket's current state.
			closed := ticketNotice.GetClosed()[i]
			if !slices.ContainsFunc(t.GetTimeline()[i+1:], func(later *deskv1.TicketEvent) bool { return !wasSent(r.name, later) }) {
				closed = t.GetState() == "closed"
			}
			out = append(out, ticketMessage{r.name, subjectOf(e), func(ctx context.Context) error { return hook.postEvent(ctx, t, e, closed) }})
		}
	}
	return out
}

// mailAnswer mails an event to the requester, and records the outcome under the ticket's ID. The
// record leaves out the address, because the journal is not erased with the ticket.
func (s ticketService) mailAnswer(ctx context.Context, server *smtpServer, n *deskv1.TicketNotice, e *deskv1.TicketEvent) error {
	t := n.GetTicket()
	to := withASCIIDomain(&mail.Address{Address: t.GetOpening().GetMail()})
	m := &mailer{server, []*mail.Address{to}}
	err := m.sendLetter(ctx, m.addresses(), server.answerLetter(t, e, report.Language(n.GetLanguage())))

	switch {
	case err != nil:
		reason := strings.NewReplacer("recipient "+to.Address+": ", "", to.Address, "…").Replace(err.Error())
		s.storeOutcome(answerOutcomes, t.GetId(), outcome{Due: e.GetTime(), Error: reason})
	case s.journal.get(answerOutcomes, t.GetId()).Outcome != nil:
		// An earlier attempt for this ticket has failed, so clear that failure.
		s.storeOutcome(answerOutcomes, t.GetId(), outcome{})
	}
	return err
}

// answerLetter returns the mail that tells a requester that their ticket was answered or closed.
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
		text: strings.Join(lines, "\n\n") + "\n", replyTo: s.replyTo, threadID: t.GetId(),
	}
}
