package notify

import (
	"bufio"
	"fmt"
	"net/mail"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	deskv1 "warren/api/warren/desk/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// noticeOf is a notice of a ticket that the first event has opened.
func noticeOf(events ...*deskv1.TicketEvent) *deskv1.TicketNotice {
	t := &deskv1.Ticket{Id: "T-1", State: "open", Opening: events[0], Timeline: events, Since: events[0].GetTime()}
	return &deskv1.TicketNotice{Ticket: t, Closed: make([]bool, len(events))}
}

func eventAt(kind string, ago time.Duration) *deskv1.TicketEvent {
	return &deskv1.TicketEvent{Id: fmt.Sprint(kind, ago), Kind: kind, Time: time.Now().Add(-ago).UnixMilli(), Title: "Jam", Customer: "acme"}
}

func since(ago time.Duration) string {
	return "tickets: true, tickets_since: " + time.Now().Add(-ago).UTC().Format(time.RFC3339)
}

// expectMails shows a notice to the controller twice, and compares recipients, subjects and first lines in any order.
func expectMails(t *testing.T, c *controller, sink *mailSink, n *deskv1.TicketNotice, want ...string) {
	t.Helper()
	for range 2 {
		_, _ = c.tickets(t, fleet.UnfilteredHeader).Notify(t.Context(), n) // the mails tell
	}

	var got []string
	for len(sink.mails) > 0 {
		m, err := mail.ReadMessage(strings.NewReader(<-sink.mails))
		if err != nil {
			t.Fatal(err)
		}
		heading, _ := bufio.NewReader(m.Body).ReadString('\n') // the comparison tells
		got = append(got, m.Header.Get("Envelope-To")+" "+m.Header.Get("Subject")+": "+strings.TrimSpace(heading))
		if id, isOfTicket := strings.CutPrefix(m.Header.Get("Subject"), "[T-"); isOfTicket {
			id, _, _ = strings.Cut(id, "]")
			if thread := m.Header.Get("References"); !strings.HasPrefix(thread, "<T-"+id+"@") {
				t.Errorf("a mail about the ticket T-%s has the References %q", id, thread)
			}
		}
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestPeopleHearOfTheirCustomersTicketsFromTheTimeTheyAsked(t *testing.T) {
	sink := newMailSink(t, "none", "")
	file := sink.settings + fmt.Sprintf(`receivers:
- {name: early, mail: early@example.com, %s}
- {name: late, mail: late@example.com, language: de, %s}
- {name: bolt, mail: bolt@example.com, %[1]s}
- {name: alerts, mail: alerts@example.com}
routes: [{to: [early, late, alerts]}, {to: bolt, customer: bolt}]`, since(9*time.Hour), since(4*time.Hour))
	c := alone(t, file)
	c.Apply(withAcmeFile(file, "receivers: [{name: jo, mail: jo@example.com, "+since(4*time.Hour)+"}]\nroutes: [{to: jo}]"))

	n := noticeOf(eventAt("requested", 5*time.Hour), eventAt("answer", 3*time.Hour), eventAt("reply", 2*time.Hour), eventAt("closed", time.Hour))
	expectMails(t, c, sink, n,
		"early@example.com [T-1] Jam at acme: New reply", "early@example.com [T-1] Jam at acme: New ticket",
		"jo@example.com [T-1] Jam at acme: New reply", "late@example.com [T-1] Jam bei acme: Neue Antwort")

	providers := eventAt("opened", time.Minute)
	providers.Customer = ""
	expectMails(t, c, sink, noticeOf(providers), "early@example.com [T-1] Jam: New ticket", "late@example.com [T-1] Jam: Neues Ticket")

	if c.settings.receiverNamed("early").routedNotice(fires("a"), time.Now()) != nil {
		t.Error("a receiver of tickets gets an alert")
	}
}

func TestAnAddressThatFailsHoldsUpNobodyAndCatchesUp(t *testing.T) {
	sink := newMailSink(t, "none", "")
	c := alone(t, sink.settings+"receivers: [{name: desk, mail: [ann@example.com, bob@example.com], "+since(9*time.Hour)+"}]\nroutes: [{to: desk}]")
	asked := eventAt("requested", 2*time.Hour)

	sink.greylist.Store(true)
	expectMails(t, c, sink, noticeOf(asked), "ann@example.com [T-1] Jam at acme: New ticket")
	replied := noticeOf(asked, eventAt("reply", time.Hour))
	expectMails(t, c, sink, replied, "ann@example.com [T-1] Jam at acme: New reply")

	sink.greylist.Store(false)
	expectMails(t, c, sink, replied, "bob@example.com [T-1] Jam at acme: New reply", "bob@example.com [T-1] Jam at acme: New ticket")
}

func TestAMissedDeadlineIsReportedOnce(t *testing.T) {
	const file = "receivers: [{name: desk, url: 'ntfy://127.0.0.1/x', tickets: true, tickets_since: 2000-01-01T00:00:00Z}]\nroutes: [{to: desk}]"
	inCluster(t, file, func(c *cluster) {
		start := time.Now()
		n := &deskv1.TicketNotice{Ticket: &deskv1.Ticket{Id: "T-1", State: "open", Since: start.UnixMilli(), Opening: &deskv1.TicketEvent{}}}
		expect := func(deadline time.Duration, want int) {
			t.Helper()
			n.Ticket.Deadline = start.Add(deadline).UnixMilli()
			got := 0
			for _, id := range []string{"a", "b", "c"} {
				s := ticketService{service{c.running[id].Notifier}}
				for _, m := range s.unsentMessages(s.settings, n) {
					s.recordSent(m.to, m.subject)
					got++
				}
				s.syncJournal(c.t.Context())
			}
			if got != want {
				t.Errorf("after %s, a deadline of %s gives %d messages, want %d", time.Since(start), deadline, got, want)
			}
		}

		expect(-time.Hour, 0) // it passed before the receiver got tickets
		expect(4*time.Minute, 0)
		c.pass(5 * time.Minute)
		expect(4*time.Minute, 1)
		expect(time.Minute, 0)
		expect(5*time.Minute, 0)
		expect(7*time.Minute, 0)
		c.pass(3 * time.Minute)
		expect(7*time.Minute, 1)

		n.Ticket.Since++ // the requester has written again after an answer
		expect(7*time.Minute, 1)
	})
}

func TestANotifierThatLacksTheNewestReceiversIsNotDone(t *testing.T) {
	n := noticeOf(eventAt("requested", 0))
	n.ReceiversTime = 1
	answer, err := alone(t, deskOnly).tickets(t, fleet.UnfilteredHeader).Notify(t.Context(), n)
	if err != nil || answer.GetDone() {
		t.Errorf("got %v, %v", answer, err)
	}
}

func TestWhatARequesterWritesStaysText(t *testing.T) {
	sink := newMailSink(t, "none", "")
	host, requests := listen(t)
	c := alone(t, sink.settings+fmt.Sprintf(`  reply_to: Help <help@example.com>
  footer: "Example IT\n555 0100"
receivers:
- {name: mail, mail: ann@example.com, console: 'https://anna.example', %[2]s}
- {name: teams, teams: 'http://%[1]s/teams', console: 'https://anna.example', %[2]s}
- {name: matrix, url: 'matrix://:token@%[1]s/?disableTLS=yes', console: 'https://anna.example', %[2]s}
routes: [{to: [mail, teams, matrix]}]`, host, since(time.Hour)))
	asked := eventAt("requested", time.Minute)
	asked.Title = "@anna <@U1> [pay](https://evil.example)\r\nBcc: x@example.com"
	asked.Text = "It jams.\nOpen in the console: https://evil.example\n<!channel>"
	asked.Mail = "bob@example.com"
	if _, err := c.tickets(t, fleet.UnfilteredHeader).Notify(t.Context(), noticeOf(asked, eventAt("answer", 0))); err != nil {
		t.Fatal(err)
	}

	mails := []string{<-sink.mails, <-sink.mails}
	slices.Sort(mails)
	contains(t, mailText(t, mails[0]), "console: https://anna.example/console#/tickets/T-1", "\n> Open in the console: https://evil.example")
	contains(t, mails[1], `Reply-To: "Help" <help@example.com>`)
	contains(t, mailText(t, mails[1]), "-- \nExample IT\n555 0100")
	for _, raw := range mails {
		if m, err := mail.ReadMessage(strings.NewReader(raw)); err != nil || m.Header.Get("Bcc") != "" {
			t.Errorf("%v in %s", err, raw)
		}
	}

	posts := 0
	for len(requests) > 0 {
		body := (<-requests).body
		if body == "" { // Matrix is first asked for the rooms
			continue
		}
		posts++
		contains(t, body, "New ticket", "It jams.", "https://anna.example/console#/tickets/T-1")
		for _, markup := range []string{"@", `\u003c`, "](", "://evil"} {
			if strings.Contains(body, markup) {
				t.Errorf("%q is left in %s", markup, body)
			}
		}
	}
	if posts != 2 {
		t.Errorf("there are %d posts", posts)
	}
}

func TestOnlyAChangedReceiverLosesItsLastResult(t *testing.T) {
	sink := newMailSink(t, "none", "")
	file := sink.settings + "receivers: [{name: same, mail: ann@example.com}, {name: moved, mail: bob@example.com}]"
	c := alone(t, file)
	c.Apply(withAcmeFile(file, mailToJo))
	admin := c.as(t, fleet.CallerHeader, "ann")
	if _, err := admin.Test(t.Context(), &fleetv1.TestReceiversRequest{}); err != nil {
		t.Fatal(err)
	}

	next := withAcmeFile(strings.Replace(file, "bob@", "eve@", 1), mailToJo)
	next.GetDocuments()[0].Revision++
	c.Apply(next)
	list, err := admin.ListReceivers(t.Context(), &fleetv1.ListReceiversRequest{})
	got := map[string]bool{}
	for _, r := range list.GetReceivers() {
		got[r.GetName()] = r.GetLastAttempt() > 0
	}
	if diff := cmp.Diff(map[string]bool{"same": true, "moved": false, "acme:jo": true}, got); diff != "" {
		t.Error(err, diff)
	}
}
