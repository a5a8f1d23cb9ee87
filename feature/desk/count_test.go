package desk

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	deskv1 "warren/api/warren/desk/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/feature/desk/ticket"
	"warren/fleet"
)

func TestAPeriodsTicketsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hour = int64(time.Hour / time.Millisecond)
		o := newOffice(t)
		pc := o.machine("acme-pc", "acme")
		moved := o.machine("bolt-pc", "bolt")
		open := func(title, device string) string {
			return o.write(&event{Kind: ticket.Opened, Title: title, Device: device}).GetId()
		}
		after := func(hours int, kind, id string) {
			time.Sleep(time.Duration(hours) * time.Hour)
			o.write(&event{Kind: kind, Ticket: id, Text: "x"})
		}

		after(1, ticket.Closed, open("closed before", "acme-pc"))
		old := open("from before", "acme-pc")
		time.Sleep(time.Hour)
		from := time.Now().UnixMilli()
		after(1, ticket.Closed, old)
		twice := open("reopened", "acme-pc")
		after(4, ticket.Answer, twice)
		after(1, ticket.Closed, twice)
		after(1, ticket.Reopened, twice)
		ignored := open("ignored", "acme-pc")
		open("of another customer", "bolt-pc")
		after(30, ticket.Answer, twice)
		open("not due yet", "acme-pc")
		time.Sleep(time.Hour)
		to := time.Now().UnixMilli()
		after(1, ticket.Closed, ignored)
		o.roster.Machines[2].Customer = "acme"

		me := o.roster.GetReaders()[0]
		check := func(req *deskv1.CountTicketsRequest, want *deskv1.TicketCounts) {
			t.Helper()
			req.Reader = me.GetName()
			if got := must(o.desk.server.Count(t.Context(), req)); !proto.Equal(got, want) {
				t.Errorf("%v gives %v, want %v", req, got, want)
			}
		}
		acme := &deskv1.CountTicketsRequest{From: from, To: to, Customers: []string{"acme"}}
		want := &deskv1.TicketCounts{Opened: 3, Closed: 1, StillOpen: 3, FirstAnswers: 3, FirstAnswerTime: (2 + 4 + 30) * hour, InTime: 2, Late: 2}
		check(acme, want)
		check(&deskv1.CountTicketsRequest{From: from, To: to, Machines: []string{pc, moved}}, want)
		check(&deskv1.CountTicketsRequest{From: to, To: to + 2*hour, Customers: []string{"acme"}},
			&deskv1.TicketCounts{Closed: 1, StillOpen: 2, FirstAnswers: 1, FirstAnswerTime: 32 * hour})

		profile := must(proto.Marshal(&customerv1.Profile{AnswerHours: 3, Erased: from}))
		o.roster.Documents = []*fleetv1.Document{{Kind: fleet.CustomerDocument, Name: "acme", Body: profile}}
		want.InTime = 1
		want.Late = 3
		want.Incomplete = true
		check(acme, want)

		o.roster.Documents = nil
		me.Admin = false
		me.All = false
		me.Confined = true
		me.Customers = []string{"acme"}
		check(acme, &deskv1.TicketCounts{Incomplete: true})
		check(&deskv1.CountTicketsRequest{From: from, To: to, Customers: []string{"bolt"}}, &deskv1.TicketCounts{})
	})
}
