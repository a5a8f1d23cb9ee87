package desk

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	deskv1 "warren/api/warren/desk/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/feature/desk/ticket"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/node/controller"
	"warren/node/host/hosttest"
)

// fakeAlerts has the severities of the alerts that fire, by id.
type fakeAlerts map[string]string

type alertService struct {
	fleetv1connect.AlertServiceHandler
	alerts fakeAlerts
}

func (s alertService) List(_ context.Context, req *fleetv1.ListAlertsRequest) (*fleetv1.ListAlertsResponse, error) {
	return &fleetv1.ListAlertsResponse{Alerts: []*fleetv1.Alert{{Id: req.GetId(), Severity: s.alerts[req.GetId()]}}}, nil
}

func (a fakeAlerts) HTTPClient() *http.Client {
	_, handler := rpc.Service(fleetv1connect.RegisterAlertServiceHandler).Handler(alertService{alerts: a})
	return &http.Client{Transport: controller.RoundTripper(func(r *http.Request) (*http.Response, error) {
		recorder := httptest.NewRecorder()
		handler.ServeHTTP(recorder, r)
		return recorder.Result(), nil
	})}
}

func TestFiltersAndCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		pc := o.machine("acme-pc", "acme")
		late := o.write(&event{Kind: ticket.Opened, Title: "Printer jams"}).GetId()
		time.Sleep(25 * time.Hour)
		o.write(&event{Kind: ticket.Opened, Title: "Büro: no printer", Device: "acme-pc"})
		o.write(&event{Kind: ticket.Answer, Text: "yes", Ticket: o.write(&event{Kind: ticket.Opened, Title: "New printer?"}).GetId()})

		for req, want := range map[*deskv1.ListTicketsRequest]string{
			{Limit: 1}:                            "3 2 1 Printer jams",
			{Search: " PRINTER  bÜro ", Limit: 1}: "1 1 0 Büro: no printer",
			{Search: "buro"}:                      "1 1 0 Büro: no printer",
			{Search: "printer toner"}:             "0 0 0",
			{Search: late[:9]}:                    "1 1 1 Printer jams",
			{Search: strings.ToLower(late[2:9])}:  "1 1 1 Printer jams",
			{Machine: pc}:                         "1 1 0 Büro: no printer",
			{Device: "acme-pc"}:                   "1 1 0 Büro: no printer",
			{Overdue: true}:                       "1 1 1 Printer jams",
		} {
			list := must(o.technician().List(as(hosttest.Technician), req))
			got := fmt.Sprint(list.GetTotal(), list.GetOpen(), list.GetOverdue())
			for _, found := range list.GetTickets() {
				got += " " + found.GetOpening().GetTitle()
			}
			if got != want {
				t.Errorf("%v gives %q, want %q", req, got, want)
			}
		}
	})
}

func hoursToAnswer(t *deskv1.Ticket) int64 {
	return (t.GetDeadline() - t.GetSince()) / time.Hour.Milliseconds()
}

func TestAnAlertsSeverityCountsForItsTicket(t *testing.T) {
	o := newOffice(t)
	o.write(&event{Kind: ticket.Opened, Title: "Paper jam"})
	fired := int64(0)
	byReceiver := func() {
		severity := o.alerts["a1"]
		delete(o.alerts, "a1") // a new leader may send what it does not list yet
		fired++
		must(o.desk.controllerClient().Alert(t.Context(), &event{Kind: ticket.Alerted, Alert: "a1", Title: "Disk full", Time: fired, Severity: severity}))
	}
	byPerson := func() {
		fired++
		e := &event{Kind: ticket.Opened, Alert: "a1", Title: "Disk full", Time: fired, Author: o.Log().Technicians()[0].Name}
		must(o.desk.controllerClient().Add(t.Context(), must(ticket.Sign(e, o.Log().Mesh(), o.Owner))))
	}

	for _, open := range []func(){byReceiver, byPerson} {
		o.alerts["a1"] = "critical"
		open()
		o.restart()
		first := o.queue().GetTickets()[0]
		shown := must(o.technician().Get(as(hosttest.Technician), &deskv1.TicketRequest{Ticket: first.GetId()}))
		if !first.GetCritical() || hoursToAnswer(first) != 4 || shown.GetSeverity() != "critical" {
			t.Errorf("the first ticket is %v", first)
		}

		o.alerts["a1"] = "warning"
		open()
		for _, queued := range o.queue().GetTickets() {
			if queued.GetCritical() || hoursToAnswer(queued) != 24 {
				t.Errorf("after a warning there is %v", queued)
			}
		}
	}

	other := must(ticket.OpenStore(t.TempDir()))
	o.copyRound(&peer{client: o.desk.server}, other)
	if copied := other.Summary(ticket.IDOf(&event{Alert: "a1"}, nil)); copied.GetSeverity() != "warning" {
		t.Errorf("another controller has %v", copied)
	}
}

func TestACustomerHasDeadlinesOfItsOwn(t *testing.T) {
	o := newOffice(t)
	for _, name := range []string{"acme-pc", "acme-db", "bolt-pc"} {
		o.critical[o.machine(name, name[:4])] = name == "acme-db"
		o.write(&event{Kind: ticket.Opened, Title: name, Device: name})
	}

	for _, c := range []struct {
		usual, critical uint32
		crisis          bool
		want            string
	}{
		{8, 2, false, "map[acme-db:2 acme-pc:8 bolt-pc:24]"},
		{8, 2, true, "map[acme-db:1 acme-pc:8 bolt-pc:24]"},
		{0, 2, true, "map[acme-db:1 acme-pc:72 bolt-pc:24]"},
		{3, 0, false, "map[acme-db:3 acme-pc:3 bolt-pc:24]"},
	} {
		profile := must(proto.Marshal(&customerv1.Profile{AnswerHours: c.usual, CriticalAnswerHours: c.critical}))
		o.roster.Documents = []*fleetv1.Document{{Kind: fleet.CustomerDocument, Name: "acme", Body: profile}}
		if c.crisis {
			o.roster.Documents = append(o.roster.Documents, &fleetv1.Document{Kind: fleet.CrisisDocument, Customer: "acme"})
		}

		hours := map[string]int64{}
		for _, queued := range o.queue().GetTickets() {
			hours[queued.GetOpening().GetDevice()] = hoursToAnswer(queued)
		}
		if fmt.Sprint(hours) != c.want {
			t.Errorf("%+v gives %v", c, hours)
		}
	}
}

func TestAnAlertsButtonDoesNotReopenItsAnsweredTicket(t *testing.T) {
	o := newOffice(t)
	for i, severity := range []string{"warning", "critical"} {
		o.alerts["a1"] = severity
		e := &event{Kind: ticket.Opened, Alert: "a1", Title: "Disk full", Time: int64(i + 1), Author: o.Log().Technicians()[0].Name}
		stored := must(o.desk.controllerClient().Add(t.Context(), must(ticket.Sign(e, o.Log().Mesh(), o.Owner))))
		if i == 0 {
			o.write(&event{Kind: ticket.Answer, Ticket: stored.GetTicket().GetId(), Text: "We are on it.", Heard: 1})
		}
	}

	if state := o.queue().GetTickets()[0].GetState(); state != ticket.StateAnswered {
		t.Errorf("the ticket is %s", state)
	}
}
