package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"mime/quotedprintable"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"

	deskv1 "warren/api/warren/desk/v1"
	"warren/api/warren/desk/v1/deskv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/rpc"
)

func (c *controller) tickets(t *testing.T, header string) deskv1connect.TicketNoticeServiceClient {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set(header, "ann")
		c.mux.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return deskv1connect.NewTicketNoticeServiceClient(rpc.Client(server.Client(), server.URL+ticketsPrefix))
}

func TestATicketIsMailedAndPostedOnce(t *testing.T) {
	sink := newMailSink(t, "none", "")
	host, requests := listen(t)
	c := alone(t, sink.settings+fmt.Sprintf(`receivers:
- {name: acme, webhook: "http://%[1]s/acme", tickets: true}
- {name: bolt, webhook: "http://%[1]s/bolt", tickets: true}
- {name: alerts, webhook: "http://%[1]s/alerts"}
routes: [{to: [acme, alerts], customer: acme}, {to: bolt, customer: bolt}]`, host))
	asked := &deskv1.TicketEvent{Id: "1", Kind: "requested", Title: "<b>jam</b>\r\nBcc: x@example.com", Customer: "acme", Device: "kiosk", Mail: "bob@example.com"}
	closed := &deskv1.TicketEvent{Id: "3", Kind: "closed", Author: "anna", Text: "<i>100%s</i>"}
	n := &deskv1.TicketNotice{
		Ticket: &deskv1.Ticket{Id: "T-1", State: "closed", Opening: asked, Timeline: []*deskv1.TicketEvent{asked, closed}},
		Closed: []bool{false, true}, Language: "de",
	}
	if _, err := c.tickets(t, fleet.CallerHeader).Notify(t.Context(), n); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("a technician: %v", err)
	}
	node := c.tickets(t, fleet.UnfilteredHeader)
	posted := func(want string) {
		t.Helper()
		var got []string
		for len(requests) > 0 {
			var body ticketBody
			r := <-requests
			if err := json.Unmarshal([]byte(r.body), &body); err != nil {
				t.Fatal(err)
			}
			got = append(got, strings.Join([]string{r.URL.Path, body.Key, body.Event, body.Status}, " "))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("posted %q, want %s", got, want)
		}
	}
	sink.greylist.Store(true)
	_, err := node.Notify(t.Context(), n)
	contains(t, fmt.Sprint(err), "450")
	posted("/acme T-1 requested open, /acme T-1 closed closed")
	sink.greylist.Store(false)
	for range 2 {
		if answer, err := node.Notify(t.Context(), n); !answer.GetDone() || len(sink.mails) != 1 {
			t.Fatalf("%v, %v, %d mails", answer, err, len(sink.mails))
		}
	}
	posted("")
	m, err := mail.ReadMessage(strings.NewReader(<-sink.mails))
	if err != nil || m.Header.Get("Bcc") != "" {
		t.Fatal(m, err)
	}
	text, _ := io.ReadAll(quotedprintable.NewReader(m.Body))
	contains(t, fmt.Sprint(m.Header), "text/plain", "[T-1] <b>jam</b>", "auto-generated", "bob@example.com")
	contains(t, string(text), "anna hat Ihr Ticket T-1 geschlossen", "<i>100%s</i>", "erreichen das Ticket nicht")
	if strings.Contains(string(text), "warren ") {
		t.Errorf("the requester is asked to run a command:\n%s", text)
	}

	// Another controller had a reply, and before it a closing, of which the other system hears last.
	reply, earlier := &deskv1.TicketEvent{Id: "5", Kind: "reply"}, &deskv1.TicketEvent{Id: "4", Kind: "closed"}
	n.Ticket.State = "open"
	n.Ticket.Deadline = time.Now().Add(-time.Minute).UnixMilli() // that it has passed is no event for a webhook
	n.Ticket.Timeline = []*deskv1.TicketEvent{reply}
	n.Closed = []bool{false}
	_, _ = node.Notify(t.Context(), n)
	n.Ticket.Timeline, n.Closed = []*deskv1.TicketEvent{earlier, reply}, []bool{true, false}
	_, _ = node.Notify(t.Context(), n)
	posted("/acme T-1 reply open, /acme T-1 closed open")
}

func TestAWebhookForTicketsGetsNoAlerts(t *testing.T) {
	s, _ := mustParse(t, "receivers: [{name: psa, webhook: 'https://psa.example/x', tickets: true}, {name: own, desk: true}]\nroutes: [{to: [psa, own]}]")
	if a := fires("a"); s.receiverNamed("psa").routedNotice(a, time.Now()) != nil || s.receiverNamed("own").routedNotice(a, time.Now()) == nil {
		t.Error("the alert goes to the webhook, or not to the desk")
	}
	for _, receiver := range []string{"desk: false", "desk: true, tickets: true", "webhook: 'https://psa.example/x', tickets: no"} {
		if s, _ := parseFile([]byte("receivers: [{name: x, "+receiver+"}]"), parserEnv{}); s != nil {
			t.Errorf("%s is accepted", receiver)
		}
	}
}

type fakeDesk []*deskv1.TicketEvent

func (d *fakeDesk) Alert(_ context.Context, e *deskv1.TicketEvent) (*deskv1.TicketRecords, error) {
	*d = append(*d, e)
	return nil, nil
}

func TestTheDeskIsToldOfAnAlertAndItsEnd(t *testing.T) {
	long := func(a *fleetv1.Alert) {
		a.Summary = strings.Repeat("ä", 500)
		a.Node = "node"
		a.Customer = "acme"
	}
	var got fakeDesk
	fired, ended := messageOf(fires("a", long)), messageOf(fires("a", long))
	ended.alerts[0].End = time.Now()
	for _, m := range []*message{fired, ended} {
		if err := (deskSender{&got}).send(t.Context(), m); err != nil {
			t.Fatal(err)
		}
	}
	if e := got[0]; e.GetKind() != "alerted" || len(e.GetTitle()) > maxTicketTitle || e.GetMachine() != "node" || e.GetCustomer() != "acme" || e.GetSeverity() != "critical" || got[1].GetKind() != "resolved" {
		t.Errorf("%v", got)
	}
}

func TestTheDeskHearsOfAnEndUnderASilenceFromANewLeaderForItsFirstCustomer(t *testing.T) {
	inCluster(t, "receivers: [{name: help, desk: true}]\nroutes: [{to: help}]", func(c *cluster) {
		of := func(customer string) func(*fleetv1.Alert) { return func(a *fleetv1.Alert) { a.Customer = customer } }
		c.see(fires("disk", of("acme")), fires("muted", silenced))
		c.expect(soon, "b to help: firing disk")

		c.kill("b")
		c.leader = "c"
		c.pass(time.Minute)
		c.see(fires("disk", of("bolt"), silenced, over), fires("muted", silenced, over))
		c.expect(time.Minute, "c to help: resolved disk")
		if customer := c.attempt(1).alerts[0].Labels["customer"]; customer != "acme" {
			c.t.Errorf("the end is for the ticket of %q", customer)
		}
	})
}

// A failed attempt may have opened the ticket, so dropping the start would leave that open.
func TestAStartThatWaitsForTheDeskIsFollowedByItsEndUnderASilence(t *testing.T) {
	inCluster(t, "receivers: [{name: help, desk: true}]\nroutes: [{to: help}]", func(c *cluster) {
		c.respond(refuse)
		c.see(fires("disk"))
		c.expect(soon)
		c.see(fires("disk", silenced))
		c.expect(time.Minute)

		c.kill("b")
		c.leader = "c"
		c.see(fires("disk", silenced, over))
		c.expect(time.Minute)

		c.respond(nil)
		c.expect(2*time.Minute, "c to help: firing disk", "c to help: resolved disk")
		if last := c.attempt(len(c.attempts) - 1); last.status() != resolved {
			c.t.Error("the start has come after the end")
		}
	})
}

func TestABouncedAnswerIsListedUntilItReachesTheCorrectedAddress(t *testing.T) {
	sink := newMailSink(t, "none", "")
	node := alone(t, sink.settings).tickets(t, fleet.UnfilteredHeader)
	undelivered := func() string {
		t.Helper()
		found, err := node.ListUndelivered(t.Context(), &deskv1.ListUndeliveredRequest{})
		if err != nil {
			t.Fatal(err)
		}
		return found.GetReasons()["T-1"]
	}
	asked, answer := eventAt("requested", time.Hour), eventAt("answer", time.Minute)
	n := noticeOf(asked, answer)

	for address, reason := range map[string]string{"gone@example.com": "no such user", "jürgen@example.com": "only addresses in ASCII"} {
		n.Ticket.Opening.Mail = address
		_, _ = node.Notify(t.Context(), n) // the list tells
		if got := undelivered(); !strings.Contains(got, reason) || strings.Contains(got, address) {
			t.Errorf("for %s the reason is %q", address, got)
		}
	}

	// A week later the answer is no longer in the timeline, and one that was mailed before it is forgotten.
	n.Ticket.Opening.Mail = "j.mueller@müller.example"
	n.Ticket.Timeline, n.Closed = nil, nil
	n.EarlierAnswers = []*deskv1.TicketEvent{eventAt("answer", 30*time.Minute), answer}
	if _, err := node.Notify(t.Context(), n); err != nil || len(sink.mails) != 1 || undelivered() != "" {
		t.Fatalf("%v, %d mails, and the reason is %q", err, len(sink.mails), undelivered())
	}
	contains(t, <-sink.mails, "Envelope-To: j.mueller@xn--mller-kva.example\r\n", "To: <j.mueller@xn--mller-kva.example>", answer.GetId())
}

func TestABounceIsNotForgottenWithTime(t *testing.T) {
	j := &journal{entries: map[string]map[string]*entry{}}
	now := time.Now()
	j.merge(
		entry{Receiver: answerOutcomes, Subject: "T-1", Time: now, Outcome: &outcome{Error: "no such user"}},
		entry{Receiver: answerOutcomes, Subject: "T-2", Time: now, Outcome: &outcome{}},
	)

	j.dropExpired(&settings{}, now.Add(2*outcomeRetention))
	if left := j.entries[answerOutcomes]; len(left) != 1 || left["T-1"] == nil {
		t.Errorf("the journal has %v", left)
	}
}
