package report

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	_ "time/tzdata"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/internal/rpc"
)

func TestNextDue(t *testing.T) {
	for _, c := range [][3]string{ // in UTC; summer time starts on Sunday, 29 March
		{"day", "2026-03-28 05:59", "2026-03-28 06:00"},
		{"day", "2026-03-28 06:00", "2026-03-29 05:00"},
		{"week", "2026-03-29 12:00", "2026-03-30 05:00"},
		{"week", "2026-03-30 05:00", "2026-04-06 05:00"},
		{"month", "2026-01-31 12:00", "2026-02-01 06:00"},
		{"month", "2026-12-31 23:30", "2027-01-01 06:00"},
	} {
		s, err := NewSchedule(&fleetv1.ReportSchedule{Report: "health", To: []string{"desk"}, Every: c[0], At: "7:00", Timezone: "Europe/Berlin"})
		if err != nil {
			t.Fatal(err)
		}
		now, _ := time.Parse(minuteLayout, c[1])
		if got := s.Next(now).UTC().Format(minuteLayout); got != c[2] {
			t.Errorf("%q: got %s", c, got)
		}
	}
}

// fakeController is a controller's services without a network.
type fakeController struct {
	fleetv1connect.UnimplementedNotifyServiceHandler
	fleet fakeFleet

	mu             sync.Mutex
	roster         *fleetv1.Roster
	follower, down bool
	mails          []*fleetv1.MailReportRequest
	callers        []string
	deskIsFor      []string
	noted          *fleetv1.ReportOutcome
}

func (c *fakeController) Do(r *http.Request) (*http.Response, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, handler := rpc.Service(fleetv1connect.RegisterNotifyServiceHandler).Handler(c)
	if r.Header.Get(fleet.UnfilteredHeader) == "" {
		c.callers = append(c.callers, r.Header.Get(fleet.CallerHeader))
		_, handler = rpc.Service(fleetv1connect.RegisterCatalogServiceHandler).Handler(&c.fleet)
	}
	if strings.Contains(r.URL.Path, fleetv1connect.SummaryServiceName) {
		_, handler = rpc.Service(fleetv1connect.RegisterSummaryServiceHandler).Handler(echoedSummary{})
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	return w.Result(), nil
}

func (c *fakeController) Mail(_ context.Context, req *fleetv1.MailReportRequest) (*fleetv1.MailReportResponse, error) {
	switch {
	case req.GetDryRun():
		return &fleetv1.MailReportResponse{Due: !c.follower}, nil
	case c.down:
		return nil, rpc.Refuse(connect.CodeUnavailable, "later", "the mail server is down")
	}
	c.mails = append(c.mails, req)
	return &fleetv1.MailReportResponse{Sent: true}, nil
}

func (c *fakeController) NoteReport(_ context.Context, req *fleetv1.ReportOutcome) (*fleetv1.NoteReportResponse, error) {
	c.noted = req
	return &fleetv1.NoteReportResponse{}, nil
}

func (c *fakeController) ListReceivers(context.Context, *fleetv1.ListReceiversRequest) (*fleetv1.ReceiverList, error) {
	return &fleetv1.ReceiverList{Receivers: []*fleetv1.ReceiverState{{Name: "desk", Kind: "mail", Customers: c.deskIsFor}}}, nil
}

// echoedSummary is a fake that says what it was asked for.
type echoedSummary struct {
	fleetv1connect.UnimplementedSummaryServiceHandler
}

func (echoedSummary) Render(_ context.Context, req *fleetv1.RenderSummaryRequest) (*fleetv1.RenderedReport, error) {
	return &fleetv1.RenderedReport{Title: fmt.Sprint(req.GetCustomers(), req.GetRequest().GetMonth()), Language: "de", Summary: "Alles gut."}, nil
}

func TestAScheduledSummaryCoversTheCalendarMonthBefore(t *testing.T) {
	body, _ := proto.Marshal(&fleetv1.ReportSchedule{
		Report: Summary, Selector: []string{"customer:ACME"}, To: []string{"desk"}, Every: "month", At: "00:30", Timezone: "Pacific/Auckland",
	})
	i, err := LatestIssue(&fleetv1.Document{Name: "acme", Author: "ann", Body: body}, time.Date(2026, 2, 28, 12, 0, 0, 0, time.UTC))
	if err != nil {
		t.Fatal(err)
	}
	roster := fleet.NewRoster(&fleetv1.Roster{Readers: []*fleetv1.Reader{{Name: "ann", Node: "anns"}}})
	mail, err := NewScheduler(SchedulerConfig{Controller: &fakeController{}}).composeMail(t.Context(), roster, i)
	if err != nil || mail.GetSubject() != "[acme]2026-02" || mail.GetText() != "Alles gut.\n\nDer Bericht ist angehängt.\n" {
		t.Errorf("the mail is %v, %v", mail, err)
	}
}

func TestScheduledReportIsSentOnceAsItsAuthor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // from midnight on 1 January 2000
		body, _ := proto.Marshal(&fleetv1.ReportSchedule{Report: "changes", Selector: []string{"customer:acme"}, To: []string{"desk"}, Every: "day", At: "07:00"})
		c := &fakeController{roster: &fleetv1.Roster{
			Mesh: "home", Readers: []*fleetv1.Reader{{Name: "bob", Node: "bobs"}, {Name: "ann", Node: "anns"}},
			Documents: []*fleetv1.Document{{Kind: fleet.ReportDocument, Name: "daily", Author: "ann", Time: time.Now().UnixMilli(), Body: body}},
		}}
		profile, _ := proto.Marshal(&customerv1.Profile{Name: "Acme Ltd"})
		c.roster.Documents = append(c.roster.Documents, &fleetv1.Document{Kind: fleet.CustomerDocument, Name: "acme", Body: profile})
		c.fleet.add("web")
		s := NewScheduler(SchedulerConfig{
			Controller: c,
			Roster: func() *fleet.Roster {
				c.mu.Lock()
				defer c.mu.Unlock()
				return fleet.NewRoster(proto.CloneOf(c.roster))
			},
			Search: func(context.Context, fleetv1connect.CatalogServiceClient, *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
				return &c.fleet.found, nil
			},
		})
		go func() {
			if err := s.Run(t.Context()); err != nil {
				t.Error(err)
			}
		}()
		c.mu.Lock()
		defer c.mu.Unlock()
		expect := func(d time.Duration, mails int, failure string) {
			t.Helper()
			c.mu.Unlock()
			time.Sleep(d)
			synctest.Wait()
			c.mu.Lock()
			contains(t, "["+c.noted.GetError()+"]", failure)
			if len(c.mails) != mails {
				t.Fatalf("%d mails by %v, want %d", len(c.mails), time.Now().UTC(), mails)
			}
		}

		expect(6*time.Hour, 0, "[]")
		c.follower = true
		expect(70*time.Minute, 0, "[]")
		c.follower = false
		expect(time.Hour, 1, "[]")
		contains(t, fmt.Sprint(c.callers), "[anns]")
		contains(t, c.mails[0].GetSubject(), "[home] Daily changes report of 2000-01-01: customer:acme (Acme Ltd)")
		contains(t, string(c.mails[0].GetContent()), "1999-12-31 07:00 to 2000-01-01 07:00")
		c.down = true
		expect(day, 1, "[the mail server is down]")
		c.down = false
		expect(2*time.Hour, 2, "[]")
		c.deskIsFor = []string{"globex"}
		expect(day, 2, `the receiver "desk" is only for globex, and the report covers the customer acme`)
		c.deskIsFor = []string{"acme", "globex"}
		expect(2*time.Hour, 3, "[]")
		c.roster.Readers = nil
		expect(day, 3, "ann is no longer a technician")
	})
}
