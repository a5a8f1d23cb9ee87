package report

import (
	"context"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
)

var noon = time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)

// fakeFleet is what a controller would answer.
type fakeFleet struct {
	fleetv1connect.UnimplementedCatalogServiceHandler
	fleetv1connect.UnimplementedAlertServiceHandler
	found  fleetv1.SearchResponse
	alerts []*fleetv1.Alert
	events []*fleetv1.DeviceEvent
	// droppedUntil is as in an EventsResponse.
	droppedUntil int64
}

func (f *fakeFleet) List(context.Context, *fleetv1.ListAlertsRequest) (*fleetv1.ListAlertsResponse, error) {
	return &fleetv1.ListAlertsResponse{Alerts: f.alerts, EvaluatedAt: noon.UnixMilli()}, nil
}

func (f *fakeFleet) Events(_ context.Context, req *fleetv1.EventsRequest) (*fleetv1.EventsResponse, error) {
	events := slices.DeleteFunc(slices.Clone(f.events), func(e *fleetv1.DeviceEvent) bool {
		return e.GetTime() < req.GetSince() || !slices.Contains(req.GetNodes(), e.GetNode())
	})
	end := min(len(events), int(req.GetOffset()+req.GetLimit()))
	return &fleetv1.EventsResponse{Events: events[req.GetOffset():end], More: end < len(events), Total: uint32(len(events)), DroppedUntil: f.droppedUntil}, nil
}

func (f *fakeFleet) Inventory(context.Context, *fleetv1.InventoryRequest) (*fleetv1.InventoryResponse, error) {
	failing := slices.Repeat([]*fleetv1.Disk{{Name: "sda", Health: "failing"}}, maxListed+2)
	return &fleetv1.InventoryResponse{Inventory: &fleetv1.Inventory{Disks: failing}}, nil
}

type noSeries struct {
	fleetv1connect.QueryServiceClient
}

func (noSeries) Query(context.Context, *fleetv1.QueryRequest) (*fleetv1.QueryResponse, error) {
	return &fleetv1.QueryResponse{}, nil
}

func (f *fakeFleet) add(name string) *fleetv1.SearchHit {
	hit := &fleetv1.SearchHit{
		Record:         &fleetv1.DeviceRecord{Id: name, Name: name, Site: "köln", Customer: "acme", State: "online"},
		InventoryState: fleetv1.InventoryState_INVENTORY_STATE_REPORTED,
		Summary: &fleetv1.DeviceSummary{
			LastSeen:  noon.UnixMilli(),
			Inventory: &fleetv1.Inventory{Updates: &fleetv1.Updates{Pending: 3}},
			Readings:  &fleetv1.LatestReadings{Time: noon.UnixMilli(), CpuUsed: new(0.25)},
		},
	}
	f.found.Hits = append(f.found.Hits, hit)
	return hit
}

func (f *fakeFleet) render(ctx context.Context, req *fleetv1.RenderReportRequest) (*fleetv1.RenderedReport, error) {
	search := func(context.Context, *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) { return &f.found, nil }
	return Render(ctx, Source{Mesh: "home", Catalog: f, Alerts: f, Query: noSeries{}, Search: search}, req, noon)
}

func (f *fakeFleet) text(t *testing.T, report, format string) string {
	t.Helper()
	r, err := f.render(t.Context(), &fleetv1.RenderReportRequest{Report: report, Format: format, Timezone: "Europe/Berlin"})
	if err != nil {
		t.Fatal(err)
	}
	return string(r.GetContent())
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("no %q in:\n%.4000s", part, text)
		}
	}
}

func TestHealthIsOKOnlyWhereItIsKnown(t *testing.T) {
	f := &fakeFleet{alerts: []*fleetv1.Alert{
		{Node: "full", State: "firing", Severity: "critical", Summary: "/ is full"},
		{Node: "fine", State: "resolved", Severity: "critical", Summary: "/ was full"},
		{Machines: []*fleetv1.AlertMachine{{Node: "off"}, {Node: "theirs"}}, State: "firing", Summary: "off and theirs are down"},
	}}
	f.add("full")
	f.add("fine")
	f.add("off").Record.State = "offline"
	f.add("silent").Summary = nil
	f.add("stale").Summary.Readings.Time = noon.Add(-time.Hour).UnixMilli()
	f.add("laptop").Record.Ownership = "byod"
	f.add("theirs").InventoryState = fleetv1.InventoryState_INVENTORY_STATE_NO_ACCESS
	sheet, page := f.text(t, "health", "csv"), f.text(t, "health", "html")
	contains(t, sheet, "\ufeffdevice,site,customer,health,", "\r\nsilent,köln,acme,unknown,,,,,,,,,,\r\n",
		"\r\nfine,köln,acme,ok,,25,,,,3,0,,,2026-03-02 12:00:00\r\nfull,köln,acme,critical,/ is full,")
	contains(t, page, "6 machines: 1 offline, 1 critical, 1 ok, 2 unknown, 1 private. Left out for lack of access: 1 machine.", ">2026-03-02 13:00<", "acme · köln")
	if strings.Contains(sheet+page, "theirs") {
		t.Error("the report names a machine that the reader may not read")
	}
}

func TestHealthSaysWhatIsWaiting(t *testing.T) {
	f := &fakeFleet{}
	updates := func(name string) *fleetv1.Updates { return f.add(name).Summary.Inventory.Updates }
	updates("behind").Security = 120
	updates("cut-off").ListsTime = noon.Add(-90 * day).UnixMilli()
	updates("held").HeldSecurity = []string{"nginx"}
	pi := updates("pi")
	pi.SecurityUnknown, pi.SecurityReason = true, "no suite"
	for _, cause := range []string{"failed", "pending"} {
		f.add(cause).Summary.Unread = []*fleetv1.UnreadSection{{Section: "updates", Cause: cause, Reason: "why"}}
	}
	contains(t, f.text(t, "health", "csv"),
		"behind,köln,acme,warning,120 security updates are waiting,25,,,,3,120,",
		"cut-off,köln,acme,warning,Security updates are unknown: the package lists are 90 days old,25,,,,3,,",
		"held,köln,acme,warning,Security updates are held back for nginx,25,,,,3,0,",
		"pi,köln,acme,warning,Security updates are unknown: no suite,25,,,,3,,",
		"failed,köln,acme,warning,Security updates are unknown: why,", "pending,köln,acme,unknown,")
	contains(t, f.text(t, "health", "html"), "6 machines: 5 warning, 1 unknown. Security updates are waiting on 2 machines.")

	if got := machineHealth(f.add("unchecked"), nil, noon.Add(-time.Hour).UnixMilli(), noon); got != "unknown" {
		t.Errorf("an hour after the rules were last evaluated, a machine is %s", got)
	}
	expired := f.add("expired")
	expired.Record.State = "expired"
	if got := machineHealth(expired, nil, noon.UnixMilli(), noon); got != "unknown" {
		t.Errorf("an expired machine that still reports is %s", got)
	}
}

func TestAvailabilityStartsWhenTheFirstMachineJoined(t *testing.T) {
	f := &fakeFleet{}
	f.add("new").Record.Joined = noon.Add(-time.Minute).UnixMilli()
	f.add("first").Record.Joined = noon.Add(-5 * time.Minute).UnixMilli()
	f.add("laptop").Record.Ownership = "byod"
	contains(t, f.text(t, "availability", "html"), "2026-03-02 12:55 to 2026-03-02 13:00", "covers only the 5 min since")
	f.add("old").Record.Joined = noon.Add(-40 * day).UnixMilli()
	contains(t, f.text(t, "availability", "html"), "2026-01-31 13:00 to 2026-03-02 13:00", "in this period.</p>")
}

func TestAvailabilityLeavesOutWhatPeopleSwitchOff(t *testing.T) {
	f := &fakeFleet{}
	f.add("tagged").Record.Tags = []string{"desk"}
	f.add("portable").Summary.Inventory.Hardware = &fleetv1.Hardware{Chassis: "laptop"}
	contains(t, f.text(t, "availability", "html"), "Only machines that people switch off are selected")
	f.add("till")
	if got := f.text(t, "availability", "csv"); strings.Count(got, "\n") != 2 || !strings.Contains(got, "till") {
		t.Errorf("the report should have only the till:\n%s", got)
	}
}

func TestDevicesTextStaysText(t *testing.T) {
	f := &fakeFleet{}
	inventory := f.add("web").Summary.Inventory
	for hostname, want := range map[string]string{
		"=cmd": "'=cmd", "+1": "'+1", "-1": "'-1", "@A1": "'@A1", "\t=1": "' =1", "a;=1": "a;'=1", "a\r\n=1": "a  =1",
		"0042": "'0042", "12.10": "'12.10", "12E4": "'12E4", "12.5": "12.5", `a,"b"`: `a,"b"`, "web-1": "web-1",
	} {
		inventory.Hostname = hostname
		records, err := csv.NewReader(strings.NewReader(f.text(t, "inventory", "csv"))).ReadAll()
		if err != nil || records[1][slices.Index(records[0], "hostname")] != want {
			t.Errorf("%q gives %q, %v", hostname, records, err)
		}
	}
	inventory.Hostname = "<b>%s\u202e"
	contains(t, f.text(t, "inventory", "html"), "<td>&lt;b&gt;%s </td>")
}

func TestChangesBeyondOneAnswer(t *testing.T) {
	f := &fakeFleet{}
	change := func(node string, n int, age time.Duration) {
		f.add(node)
		e := &fleetv1.DeviceEvent{Node: node, Time: noon.Add(-age).UnixMilli(), Event: &fleetv1.Event{Summary: "nginx 1.22 -> 1.24"}}
		f.events = append(f.events, slices.Repeat([]*fleetv1.DeviceEvent{e}, n)...)
	}
	contains(t, f.text(t, "changes", "html"), "No machine matches.")
	change("a", 1, 31*day)
	contains(t, f.text(t, "changes", "html"), "No changes were reported by 1 machine.")
	lost := f.add("lost")
	lost.InventoryState = fleetv1.InventoryState_INVENTORY_STATE_NOTHING_YET
	contains(t, f.text(t, "changes", "html"), "0 changes on 0 machines. The changes of 1 machine are unknown")
	lost.InventoryState = fleetv1.InventoryState_INVENTORY_STATE_REPORTED
	change("b", maxEventsPerCall+1, day)
	change("c", 2, day)
	contains(t, f.text(t, "changes", "html"), "10003 changes on 2 machines.", "nginx 1.22 -&gt; 1.24")
	f.events = f.events[len(f.events)-2:]
	f.droppedUntil = noon.Add(-2 * day).UnixMilli()
	contains(t, f.text(t, "changes", "html"), "At least 2 changes on 1 machine. The list is whole only after 20")
}

func TestChangesSayThatTheyCoverLessThanThePeriod(t *testing.T) {
	f := &fakeFleet{}
	f.add("new").Record.Joined = noon.Add(-5 * time.Minute).UnixMilli()
	contains(t, f.text(t, "changes", "html"), "No changes were reported by 1 machine. The report covers only the 5 min since")
}

func TestNotesCountBeforeAnythingIsCut(t *testing.T) {
	updated := &fleetv1.DeviceEvent{Node: "web", Time: noon.UnixMilli(), Event: &fleetv1.Event{Kind: "package.changed"}}
	f := &fakeFleet{events: slices.Repeat([]*fleetv1.DeviceEvent{updated}, maxEventsPerCall+5)}
	notes, err := TakeNotes(t.Context(), f, []string{"web"}, noon.Add(-day), noon)
	if updates, unlisted := len(notes.Work["web"]), notes.Conditions["web"].Unlisted; err != nil || updates != maxEventsPerCall+5 || unlisted != 2 {
		t.Errorf("%d updates and %d unlisted parts, %v", updates, unlisted, err)
	}
}

func TestRefusals(t *testing.T) {
	f := &fakeFleet{}
	f.add("theirs").InventoryState = fleetv1.InventoryState_INVENTORY_STATE_NO_ACCESS
	for want, req := range map[string]*fleetv1.RenderReportRequest{
		"invalid_argument: there is no report": {Report: "uptime"},
		"invalid_argument: there is no format": {Report: "health", Format: "pdf"},
		"invalid_argument: unknown time zone":  {Report: "health", Timezone: "Berlin"},
		"invalid_argument: a report's period":  {Report: "changes", Since: noon.Add(day).UnixMilli()},
		"permission_denied":                    {Report: "health"},
	} {
		_, err := f.render(t.Context(), req)
		contains(t, fmt.Sprint(err), want)
	}
	f.found.NoInventory = "no controller answers"
	if _, err := f.render(t.Context(), &fleetv1.RenderReportRequest{Report: "inventory"}); connect.CodeOf(err) != connect.CodeUnavailable {
		t.Errorf("without a controller: %v", err)
	}
}
