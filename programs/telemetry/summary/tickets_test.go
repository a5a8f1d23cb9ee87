package summary

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	deskv1 "warren/api/warren/desk/v1"
	fleetv1 "warren/api/warren/fleet/v1"
)

// fakeDesk is down while it has no counts.
type fakeDesk struct {
	counts *deskv1.TicketCounts
	asked  *deskv1.CountTicketsRequest
}

func (d *fakeDesk) Count(_ context.Context, req *deskv1.CountTicketsRequest) (*deskv1.TicketCounts, error) {
	d.asked = req
	if d.counts == nil {
		return nil, errors.New("the desk is down")
	}
	return d.counts, nil
}

func TestASummaryCountsTickets(t *testing.T) {
	f := newMesh(t)
	f.add("web", "acme")
	f.fill(at(1, 0, 0), at(31, 0, 0))
	contains(t, f.november(), "No ticket was open in this period.", "nothing is open")
	want := &deskv1.CountTicketsRequest{Reader: "admin", From: at(1, 0, 0).UnixMilli(), To: at(31, 0, 0).UnixMilli(), Customers: []string{"acme"}}
	if !proto.Equal(f.desk.asked, want) {
		t.Errorf("the desk is asked for %v", f.desk.asked)
	}

	f.desk.counts = &deskv1.TicketCounts{Opened: 5, StillOpen: 5, FirstAnswers: 2, FirstAnswerTime: (3 * time.Hour).Milliseconds(), InTime: 3, Late: 1}
	contains(t, f.november(), "a few points are open", `Still open at the end</td><td class="number">5<`,
		"Tickets opened: 5, closed: 0, still open: 5. The first answer took 1\u00a0h 30\u00a0min on average. Answers within the deadline: 3 of 4.")
	contains(t, f.page("admin", &fleetv1.RenderReportRequest{Month: "2025-09", Language: "de"}, "acme"),
		"keine Aufzeichnungen", "Tickets eröffnet: 5", `Antworten innerhalb der Frist</td><td class="number">3 von 4<`)

	f.desk.counts.Incomplete = true
	f.desk.counts.DeadlinesUnknown = true
	contains(t, f.november(), "no full verdict", "Tickets opened: ≥\u00a05, closed: unknown", "within the deadline: unknown")

	for _, f.desk.counts = range []*deskv1.TicketCounts{nil, {Incomplete: true}} {
		contains(t, f.november(), "no full verdict", "The number of tickets is unknown.", "could not be read, so their number is unknown")
		lacks(t, f.november(), "No ticket", "Tickets opened")
	}
}
