package history

import (
	"context"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/report"
)

// midnight is when synctest's clock starts.
const midnight = 946684800

// fakeController is a History with a fake alert engine, and a roster that the test changes.
type fakeController struct {
	*History
	t           *testing.T
	roster      *fleetv1.Roster
	alerts      []*fleetv1.Alert
	maintenance bool
	cutOff      bool
	peer        *fakeController
}

func (c *fakeController) Alerts() ([]*fleetv1.Alert, bool) { return c.alerts, true }
func (c *fakeController) CutOff() bool                     { return c.cutOff }
func (c *fakeController) Maintenance(time.Time) func(*fleetv1.Machine) bool {
	return func(*fleetv1.Machine) bool { return c.maintenance }
}

func (c *fakeController) RoundTrip(r *http.Request) (*http.Response, error) {
	mux, w := http.NewServeMux(), httptest.NewRecorder()
	c.peer.Register(mux)
	mux.ServeHTTP(w, r)
	return w.Result(), nil
}

func newController(t *testing.T, self string) *fakeController {
	c := &fakeController{t: t, roster: &fleetv1.Roster{Self: self, Controllers: []string{"a", "b"}, Machines: []*fleetv1.Machine{
		{Id: "web", Name: "web-1", Customer: "ACME", Presence: fleetv1.Presence_PRESENCE_ONLINE},
		{Id: "own", Name: "own", Private: true, Presence: fleetv1.Presence_PRESENCE_ONLINE},
	}}}
	c.start(t.TempDir())
	return c
}

func (c *fakeController) start(dir string) {
	c.History = New(Config{Dir: dir, Engine: c, Peers: &http.Client{Transport: c}})
	c.change(func(*fleetv1.Machine) {})
}

// restart ends the program in order, and starts it again after a while.
func (c *fakeController) restart(after time.Duration) {
	ctx, cancel := context.WithCancel(c.t.Context())
	cancel()
	if err := c.Run(ctx); err != nil {
		c.t.Fatal(err)
	}
	time.Sleep(after)
	c.start(c.cfg.Dir)
}

func (c *fakeController) change(web func(*fleetv1.Machine)) {
	web(c.roster.GetMachines()[0])
	c.Apply(fleet.NewRoster(proto.CloneOf(c.roster)))
}

// pass lets seconds go by while the controllers record.
func pass(seconds int, all ...*fakeController) {
	for range seconds / 10 {
		time.Sleep(recordInterval)
		for _, c := range all {
			c.recordUntilNow()
		}
	}
}

func offline(m *fleetv1.Machine) { m.Presence = fleetv1.Presence_PRESENCE_OFFLINE }
func online(m *fleetv1.Machine)  { m.Presence = fleetv1.Presence_PRESENCE_ONLINE }

func (c *fakeController) all() *Day {
	out := &Day{}
	if err := c.Read(c.t.Context(), time.Unix(midnight, 0), time.Now(), nil, func(d *Day) { out.merge(d, nil) }); err != nil {
		c.t.Fatal(err)
	}
	return out
}

func span(from, to int64, s State) Span { return Span{midnight + from, midnight + to, s} }

func same(t *testing.T, want, got any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

var acme, globex = Key{"web", "acme"}, Key{"web", "globex"}

func TestStatesOutlastARestartAndItsGapStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(t, "a")
		pass(100, c)
		c.change(offline)
		pass(100, c)
		c.maintenance = true
		pass(100, c)
		c.maintenance, c.cutOff = false, true
		pass(100, c)
		c.cutOff = false
		c.change(func(m *fleetv1.Machine) { m.Asleep = true })
		pass(100, c)
		c.change(online)
		c.restart((secondsInDay - 550) * time.Second)
		pass(100, c)
		time.Sleep(time.Hour) // as when the controller is suspended
		pass(20, c)
		got := c.all()
		same(t, []Span{
			span(0, 100, Up), span(100, 200, Down), span(200, 300, Maintenance), span(300, 400, Unknown), span(400, 500, Off),
			span(secondsInDay-50, secondsInDay+50, Up), span(secondsInDay+3660, secondsInDay+3670, Up),
		}, got.Rows[acme].Spans)
		if len(got.Rows) != 1 {
			t.Errorf("a private machine has a history: %v", got.Rows)
		}
	})
}

func firing(id string) *fleetv1.Alert {
	now := time.Now().UnixMilli()
	return &fleetv1.Alert{Id: id, Node: "web", Name: "DiskFull", Thing: "/", Severity: "critical", State: "firing", Since: now, FiredAt: now}
}

func TestAnIncidentKeepsItsAcknowledgementAndEndsAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(t, "a")
		pass(10, c)
		a, chatter := firing("1"), firing("2")
		chatter.Severity, chatter.Name = "info", "NewListener"
		c.alerts = []*fleetv1.Alert{a, chatter}
		pass(60, c)
		body, _ := proto.Marshal(&fleetv1.Silence{Kind: fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT, Alert: "1"})
		c.roster.Documents = []*fleetv1.Document{{Kind: fleet.SilenceDocument, Author: "anna", Time: (midnight + 65) * 1000, Body: body}}
		c.change(online)
		a.AcknowledgedBy = "anna"
		pass(30, c)
		c.restart(time.Minute)
		pass(10, c)
		a.State, a.ResolvedAt = "resolved", (midnight+175)*1000
		pass(30, c)
		c.alerts = []*fleetv1.Alert{firing("1")}
		pass(20, c)
		same(t, []Incident{
			{Rule: "DiskFull", Thing: "/", Severity: "critical", Fired: midnight + 10, Until: midnight + 175, Ended: true, Acknowledged: midnight + 65, AcknowledgedBy: "anna"},
			{Rule: "DiskFull", Thing: "/", Severity: "critical", Fired: midnight + 200, Until: midnight + 220},
		}, c.all().Rows[acme].Incidents)
	})
}

func TestAnAlertThatJoinsAGroupStaysOneIncident(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(t, "a")
		own := firing("1")
		own.Name, own.Thing = "MachineDown", ""
		c.alerts = []*fleetv1.Alert{own}
		pass(20, c)
		group := firing("2")
		group.Name = "MachineDown"
		group.Node = ""
		group.Thing = "203.0.113.9"
		group.Machines = []*fleetv1.AlertMachine{{Node: "web"}}
		c.alerts = []*fleetv1.Alert{group}
		pass(20, c)
		group.Machines = nil
		pass(20, c)
		c.alerts = []*fleetv1.Alert{own} // with its old time
		pass(10, c)
		same(t, []Incident{
			{Rule: "MachineDown", Severity: "critical", Group: "2", Fired: midnight, Until: midnight + 50, Ended: true},
			{Rule: "MachineDown", Severity: "critical", Fired: midnight + 51, Until: midnight + 70},
		}, c.all().Rows[acme].Incidents)
	})
}

func TestTimeIncidentsAndWorkStayWithTheCustomerOfThatTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(t, "a")
		c.alerts = []*fleetv1.Alert{firing("1")}
		pass(100, c)
		c.change(func(m *fleetv1.Machine) { m.Customer = "globex" })
		pass(100, c)
		for range 2 { // the node tells the same work every hour
			err := c.AddNotes(report.Notes{
				Conditions: map[string]*report.Condition{"web": {Time: midnight + 200, Pending: 3}},
				Work:       map[string][]report.Work{"web": {{Time: midnight + 99, Kind: "shell"}, {Time: midnight + 100, Kind: "run"}, {Time: midnight + 150, Kind: "run"}}},
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		c.roster.Machines = c.roster.GetMachines()[1:] // it is revoked
		c.change(online)
		pass(10, c)
		c.restart(0)
		rows := c.all().Rows
		same(t, []Span{span(0, 100, Up)}, rows[acme].Spans)
		same(t, []Span{span(100, 200, Up)}, rows[globex].Spans)
		same(t, map[string]map[int64]int{"shell": {midnight: 1}}, rows[acme].Work)
		same(t, map[string]map[int64]int{"run": {midnight: 2}}, rows[globex].Work)
		same(t, []Incident{{Rule: "DiskFull", Thing: "/", Severity: "critical", Fired: midnight, Until: midnight + 110, Ended: true, Removed: true}}, rows[acme].Incidents)
		same(t, []Incident{{Rule: "DiskFull", Thing: "/", Severity: "critical", Fired: midnight + 111, Until: midnight + 210, Ended: true, Removed: true}}, rows[globex].Incidents)
		if rows[acme].Condition != nil || rows[globex].Condition.Pending != 3 {
			t.Errorf("the conditions are %v and %v", rows[acme].Condition, rows[globex].Condition)
		}
	})
}

func TestControllersFillEachOthersGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newController(t, "a")
		pass(100, a)
		a.restart(secondsInDay * time.Second)
		b := newController(t, "b") // added a day later, and out of the machine's reach
		a.peer, b.peer = b, a
		b.change(offline)
		pass(100, a, b)
		a.restart(0)
		pass(200, b) // while a does not look
		if err := os.WriteFile(b.filePath(dateOf(midnight)), []byte("damaged"), 0o600); err != nil {
			t.Fatal(err)
		}
		b.Fill(t.Context(), time.Time{})
		a.Fill(t.Context(), time.Time{})
		want := []Span{span(0, 100, Up), span(secondsInDay+100, secondsInDay+200, Up), span(secondsInDay+200, secondsInDay+400, Down)}
		same(t, want, a.all().Rows[acme].Spans)
		same(t, want, b.all().Rows[acme].Spans)
		same(t, a.fileDigest(dateOf(midnight)), b.fileDigest(dateOf(midnight)))
	})
}

func TestItIsBounded(t *testing.T) {
	h := New(Config{Dir: t.TempDir()})
	for i := range int64(keepDays) {
		if err := os.WriteFile(h.filePath(dateOf(midnight+i*secondsInDay)), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	flapping := &Row{}
	for i := range int64(2 * maxSpans) {
		flapping.Spans = append(flapping.Spans, span(i, i+1, []State{Up, Down}[i%2]))
		flapping.Incidents = append(flapping.Incidents, Incident{Fired: 2 * i, Until: 2 * i})
	}
	if err := h.Merge("2099-01-01", &Day{Rows: map[Key]*Row{acme: flapping}}); err != nil { // as by a clock that has jumped
		t.Fatal(err)
	}
	if all := h.savedDates(); len(all) != keepDays || all[0] != "2000-01-02" {
		t.Errorf("%d days are kept, from %s on", len(all), all[0])
	}
	day, err := h.loadDay("2099-01-01", nil)
	if err != nil {
		t.Fatal(err)
	}
	if r := day.Rows[acme]; len(r.Spans) != maxSpans || r.Spans[maxSpans-1] != span(maxSpans-1, 2*maxSpans, Unknown) || len(r.Incidents) != maxIncidents || !r.Cut {
		t.Errorf("the row has %d spans and %d incidents, cut: %v", len(r.Spans), len(r.Incidents), r.Cut)
	}
}

func TestOverlayAgreesWithALookAtEachSecond(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var lists [2][]Span
		var want []Span
		for at := range int64(20) {
			states := []int{random.IntN(4) - 1, random.IntN(4) - 1} // -1 is no span
			for i, s := range states {
				if s >= 0 {
					lists[i] = Extend(lists[i], span(at, at+1, State(s)))
				}
			}
			if s := slices.Max(states); s >= 0 {
				want = Extend(want, span(at, at+1, State(s)))
			}
		}
		if got := Overlay(lists[0], lists[1]); !slices.Equal(want, got) {
			t.Fatalf("%v gives %v, want %v", lists, got, want)
		}
	}
}

func TestRostersThatComeAsChangesGiveTheSameHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		whole := newController(t, "a")
		patched := newController(t, "a")
		random := rand.New(rand.NewPCG(30, 1))
		time.Sleep((secondsInDay - 300) * time.Second)
		pass(10, whole, patched)
		shortcuts := 0
		for second := range 600 {
			time.Sleep(time.Second)
			if second%10 == 0 {
				whole.recordUntilNow()
				patched.recordUntilNow()
			}
			for range random.IntN(3) {
				whole.change(func(m *fleetv1.Machine) { m.Presence = fleetv1.Presence(random.IntN(3)) })
				changes := patched.Roster().Diff(patched.Roster())
				changes.Roster.Machines = whole.Roster().GetMachines()[:1]
				patched.Apply(patched.Roster().Patch(changes))
				shortcuts += len(patched.recordedAhead)
			}
		}
		same(t, whole.all().Rows[acme].Spans, patched.all().Rows[acme].Spans)
		same(t, whole.all().Watched, patched.all().Watched)
		if shortcuts < 300 {
			t.Errorf("only %d changes were recorded without the other machines", shortcuts)
		}
	})
}
