package summary

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	deskv1 "warren/api/warren/desk/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/report"
	"warren/internal/rpc"
	"warren/programs/telemetry/history"
)

// at is a time in Berlin in November 2025, the month of these tests.
func at(day, hour, minute int) time.Time {
	return time.Date(2025, time.November, day, hour, minute, 0, 0, time.FixedZone("CET", 3600))
}

// fakeMesh writes a history in which every machine is up and in order, unless a test says otherwise.
type fakeMesh struct {
	t         testing.TB
	history   *history.History
	roster    *fleetv1.Roster
	states    map[string][]history.Span
	incidents map[string][]history.Incident
	each      func(name string, day time.Time, r *history.Row)
	caller    string
	register  *fleetv1.RegisterDigest
	desk      fakeDesk
}

// noAlerts is an alert engine that has not evaluated its rules.
type noAlerts struct{}

func (noAlerts) Alerts() ([]*fleetv1.Alert, bool) { return nil, false }
func (noAlerts) CutOff() bool                     { return false }
func (noAlerts) Maintenance(time.Time) func(*fleetv1.Machine) bool {
	return func(*fleetv1.Machine) bool { return false }
}

func newMesh(t testing.TB) *fakeMesh {
	return &fakeMesh{
		t: t, history: history.New(history.Config{Dir: t.TempDir(), Engine: noAlerts{}}),
		roster:   &fleetv1.Roster{Mesh: "home", Readers: []*fleetv1.Reader{{Node: "admin", Name: "admin", Admin: true, All: true, AllRegisters: true}}},
		register: &fleetv1.RegisterDigest{Confirmed: true},
		desk:     fakeDesk{counts: &deskv1.TicketCounts{}},
		states:   map[string][]history.Span{}, incidents: map[string][]history.Incident{}, each: func(string, time.Time, *history.Row) {},
	}
}

func (f *fakeMesh) add(name, customer string, tags ...string) *fleetv1.Machine {
	m := &fleetv1.Machine{Id: name, Name: name, Customer: customer, Tags: tags}
	f.roster.Machines = append(f.roster.Machines, m)
	return m
}

func (f *fakeMesh) put(kind, name string, body proto.Message) {
	raw, _ := proto.Marshal(body)
	f.roster.Documents = append(f.roster.Documents, &fleetv1.Document{Kind: kind, Name: name, Body: raw})
}

// state has to be called in the order of time.
func (f *fakeMesh) state(name string, from time.Time, d time.Duration, s history.State) {
	f.states[name] = append(f.states[name], history.Span{From: from.Unix(), To: from.Add(d).Unix(), State: s})
}

func (f *fakeMesh) incident(name string, from time.Time, d time.Duration, in history.Incident) {
	in.Fired = from.Unix()
	in.Until = from.Add(d).Unix()
	in.Ended = true
	f.incidents[name] = append(f.incidents[name], in)
}

// fill records a period for the machines as they are now.
func (f *fakeMesh) fill(from, to time.Time) {
	for start := from.UTC().Truncate(day); start.Before(to); start = start.Add(day) {
		a, b := max(start.Unix(), from.Unix()), min(start.Add(day).Unix(), to.Unix())
		d := &history.Day{Watched: []history.Span{{From: a, To: b}}, Rows: map[history.Key]*history.Row{}}
		for _, m := range f.roster.GetMachines() {
			r := &history.Row{Name: m.GetName(), Kind: history.KindOf(m), Named: b, Condition: &report.Condition{Time: b - 1, Score: new(uint32(100)), UpdatesKnown: true, OS: "debian", Version: "13"}}
			r.Condition.Vulnerabilities = &report.Vulnerabilities{Known: true}
			r.Condition.BackedUpElsewhere = true
			next := a
			for _, s := range appendClipped(nil, f.states[m.GetId()], a, b) {
				r.Spans, next = history.Extend(history.Extend(r.Spans, history.Span{From: next, To: s.From, State: history.Up}), s), s.To
			}
			r.Spans = history.Extend(r.Spans, history.Span{From: next, To: b, State: history.Up})
			r.Incidents = slices.DeleteFunc(slices.Clone(f.incidents[m.GetId()]), func(in history.Incident) bool { return in.Fired >= b || in.Until < a })
			f.each(m.GetName(), start, r)
			d.Rows[history.Key{Node: m.GetId(), Customer: m.GetCustomer()}] = r
		}
		if err := f.history.Merge(start.Format(time.DateOnly), d); err != nil {
			f.t.Fatal(err)
		}
	}
}

func (f *fakeMesh) Do(r *http.Request) (*http.Response, error) {
	service := Service{f.history, func() *fleetv1.RegisterDigest { return f.register }, func(string) Desk { return &f.desk }}
	_, handler := rpc.Service(fleetv1connect.RegisterSummaryServiceHandler).Handler(service)
	w := httptest.NewRecorder()
	r.Header.Set(fleet.CallerHeader, f.caller)
	handler.ServeHTTP(w, r)
	return w.Result(), nil
}

func (f *fakeMesh) render(caller string, req *fleetv1.RenderSummaryRequest) string {
	f.caller, req.LocalTimezone = caller, "Europe/Berlin"
	f.history.Apply(fleet.NewRoster(proto.CloneOf(f.roster)))
	out, err := fleetv1connect.NewSummaryServiceClient(rpc.Client(f, "http://controller")).Render(f.t.Context(), req)
	if err != nil {
		return err.Error()
	}
	return string(out.GetContent())
}

// page is a customer's summary, or the refusal.
func (f *fakeMesh) page(caller string, req *fleetv1.RenderReportRequest, customer string) string {
	req.Month, req.Selector = cmp.Or(req.GetMonth(), "2025-11"), []string{"customer:" + customer}
	return f.render(caller, &fleetv1.RenderSummaryRequest{Request: req, Customers: []string{customer}})
}

func (f *fakeMesh) november() string { return f.page("admin", &fleetv1.RenderReportRequest{}, "acme") }

func body(page string) string { return page[max(0, strings.Index(page, "<body>")):] }

func contains(t testing.TB, page string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(page, part) {
			t.Errorf("no %q in:\n%.1500s", part, body(page))
		}
	}
}

func lacks(t testing.TB, page string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if i := strings.Index(page, part); i >= 0 {
			t.Errorf("it has %.200q", page[i:])
		}
	}
}

func TestTheVerdictIsGoodOnlyWhereAllIsKnown(t *testing.T) {
	whole := func(f *fakeMesh) { f.fill(at(0, 0, 0), at(32, 0, 0)) }
	condition := func(change func(*history.Row)) func(*fakeMesh) {
		return func(f *fakeMesh) {
			f.each = func(_ string, _ time.Time, r *history.Row) { change(r) }
			whole(f)
		}
	}
	during := func(d time.Duration, s history.State) func(*fakeMesh) {
		return func(f *fakeMesh) { f.state("web", at(5, 0, 0), d, s); whole(f) }
	}
	for _, c := range []struct {
		tone, says string
		record     func(*fakeMesh)
	}{
		{toneGood, "Availability was 100%, which meets", whole},
		{toneGood, "Availability was 100%, which meets", during(9*time.Hour, history.Maintenance)},
		{toneGood, "Availability was 100%, which meets", during(9*time.Hour, history.Off)},
		{toneGood, "Availability was 99.5%, which meets", during(216*time.Minute, history.Down)},
		{toneBad, "Availability was 99.49%, below the target of 99.5%", during(217*time.Minute, history.Down)},
		{toneUnknown, "too much is unknown to confirm the target", during(4*time.Hour, history.Unknown)},
		{toneUnknown, "The availability is unknown", during(40*day, history.Maintenance)},
		{toneUnknown, "no record of 50% of the period", func(f *fakeMesh) { f.fill(at(16, 0, 0), at(32, 0, 0)) }},
		{toneUnknown, "There are no records of this period", func(*fakeMesh) {}},
		{toneUnknown, "The security of 1 machine is unknown", condition(func(r *history.Row) { r.Condition = nil })},
		{toneUnknown, "unknown whether updates are missing", condition(func(r *history.Row) { r.Condition.UpdatesKnown = false })},
		{toneRemarks, "Some security checks gave no result", condition(func(r *history.Row) { r.Condition.Unknown = []string{"firewall"} })},
		{toneRemarks, "Security updates are waiting on 1 machine", condition(func(r *history.Row) { r.Condition.Held = true })},
		{toneBad, "1 still open at the end (1 critical)", func(f *fakeMesh) {
			f.incident("web", at(30, 23, 0), 2*time.Hour, history.Incident{Rule: "DiskFull", Severity: "critical"})
			whole(f)
		}},
	} {
		f := newMesh(t)
		f.add("web", "acme")
		if c.says == "The availability is unknown" {
			f.state("web", at(0, 0, 0), 5*day, history.Maintenance)
		}
		c.record(f)
		contains(t, f.november(), `class="verdict `+c.tone, c.says)
	}
}

func TestTheMonthIsTheCustomersAndDesksMayBeOff(t *testing.T) {
	f := newMesh(t)
	f.put("customer", "acme", &customerv1.Profile{Name: "<b>株式会社\u202e%s", Timezone: "Asia/Kathmandu", AvailabilityTarget: 99.999})
	f.add("web", "acme")
	desk := f.add("desk", "acme")
	f.state("web", time.Date(2025, 10, 31, 18, 0, 0, 0, time.UTC), time.Hour, history.Down) // the month begins at 18:15
	f.state("desk", at(10, 18, 0), 14*time.Hour, history.Down)
	f.incident("desk", at(10, 18, 0), 14*time.Hour, history.Incident{Rule: "MachineDown", Severity: "critical"})
	f.fill(at(0, 0, 0), at(32, 0, 0))
	contains(t, f.november(), "We recorded 1 incident", "14\u00a0h")
	desk.Tags = []string{"desk"}
	page := f.november()
	contains(t, page, "<bdi>&lt;b&gt;株式会社 %s</bdi>", "<bdi>home</bdi>", ">45\u00a0min<", "below the target of 99.999%", "No incident was recorded", "It leaves out 1 machine")
	lacks(t, page, "<b>株", "14\u00a0h")
	contains(t, f.page("admin", &fleetv1.RenderReportRequest{Until: "2025-11-10", Timezone: "UTC"}, "acme"), "1 to 10 November 2025. The rest", "Availability was 100%")
	contains(t, f.page("admin", &fleetv1.RenderReportRequest{Month: time.Now().UTC().Format(report.MonthLayout), Timezone: "UTC"}, "acme"), "still in progress", `class="verdict unknown`)
}

func TestACustomerHasOnlyTheDaysOnWhichAMachineWasTheirs(t *testing.T) {
	f := newMesh(t)
	f.roster.Readers = append(f.roster.Readers,
		&fleetv1.Reader{Node: "anna", Name: "anna", Machines: []string{"till", "moved"}, Confined: true, Customers: []string{"acme"}},
		&fleetv1.Reader{Node: "bob", Name: "bob", Confined: true, Customers: []string{"acme"}})
	f.put("customer", "globex", &customerv1.Profile{Name: "MARKER Inc"})
	f.add("till", "acme")
	f.add("marker-db", "globex")
	moved := f.add("moved", "globex")
	f.add("retired", "acme")
	moved.Name = "marker-web"
	f.state("moved", at(5, 0, 0), 2*day, history.Down)
	f.incident("moved", at(5, 0, 0), time.Hour, history.Incident{Rule: "DiskFull", Thing: "/marker"})
	for _, name := range []string{"till", "marker-db"} {
		f.incident(name, at(7, 0, 0), time.Hour, history.Incident{Rule: "MachineDown", Severity: "critical", Group: "both", Acknowledged: at(7, 0, 5).Unix(), AcknowledgedBy: "anna"})
	}
	f.fill(at(0, 0, 0), at(15, 0, 0))
	moved.Name = "web"
	moved.Customer = "acme"
	f.roster.Machines = f.roster.GetMachines()[:3]
	f.fill(at(15, 0, 0), at(32, 0, 0))

	page := f.november()
	contains(t, page, `class="verdict good`, "Availability was 100%", "(2):</b> till, web", "at the end (1):</b> retired")
	sheet := f.page("admin", &fleetv1.RenderReportRequest{Format: "csv"}, "acme")
	contains(t, sheet, "\r\ntill,,acme,MachineDown,,critical,2025-11-06 23:00:00,2025-11-06 23:05:00,anna,2025-11-07 00:00:00,300,3600,resolved\r\n")
	asAnna := func(req *fleetv1.RenderSummaryRequest) string {
		req.Request = &fleetv1.RenderReportRequest{Month: "2025-11"}
		return f.render("anna", req)
	}
	everything, byID := asAnna(&fleetv1.RenderSummaryRequest{}), asAnna(&fleetv1.RenderSummaryRequest{Nodes: []string{"moved", "marker-db"}})
	contains(t, everything, `class="verdict unknown`, "Left out for lack of access: 1 machine.")
	contains(t, byID, "(1):</b> web<")
	lacks(t, strings.ToLower(page+sheet+everything+byID), "marker", "globex")
	lacks(t, everything, "retired")

	contains(t, f.page("admin", &fleetv1.RenderReportRequest{}, "globex"), "MARKER Inc", "at the end (1):</b> marker-web", "Disk almost full: /marker")
	for _, code := range []string{"globex", "nobody"} {
		if got := f.page("anna", &fleetv1.RenderReportRequest{}, code); got != fmt.Sprint("not_found: no machine matches customer:", code) {
			t.Errorf("anna is told %.200q", got)
		}
	}
	contains(t, f.page("bob", &fleetv1.RenderReportRequest{}, "acme"), "permission_denied")
}

func TestDaysBeforeTheHistoryAreDrawnAsUnknown(t *testing.T) {
	f := newMesh(t)
	f.fill(at(10, 0, 0), at(12, 0, 0))
	f.add("web", "acme") // it joins two days after the history began
	f.fill(at(12, 0, 0), at(32, 0, 0))
	page := f.november()
	contains(t, page, `class="verdict unknown`, "9 November 2025: no record", "12 November 2025: 100%")
	lacks(t, page, "10 November 2025:")
}
