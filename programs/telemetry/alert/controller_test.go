package alert

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/rpc"
	"warren/programs/telemetry/query"
	"warren/programs/telemetry/store"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func idOf(name string) string { return fmt.Sprintf("%064x", name) }

// controller is an engine over the real store, with fake machines and a fake node.
// It starts with the machines hq (itself), web and db. The admin ann may read all
// of them, bob only web.
type controller struct {
	t                     testing.TB
	dir                   string
	store                 *store.Store
	engine                *Engine
	stop                  func()
	peers                 *http.Client
	roster                *fleetv1.Roster
	readings              map[string][]fleet.Sample // what each machine reports, by its first name
	sequence              uint64
	diskFull, primaryDown atomic.Bool
	poller                fakePoller

	mu     sync.Mutex
	alerts []*fleetv1.Alert
	open   map[string]bool
	news   []string
}

func newController(t testing.TB) *controller {
	c := &controller{t: t, dir: t.TempDir(), readings: map[string][]fleet.Sample{}, open: map[string]bool{}}
	c.store = must(store.Open(store.Config{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler)}))
	t.Cleanup(func() { c.store.Close() })
	c.roster = &fleetv1.Roster{Self: idOf("hq"), Controllers: []string{idOf("hq")}, Readers: []*fleetv1.Reader{
		{Node: idOf("ann"), Name: "ann", Admin: true, All: true},
		{Node: idOf("bob"), Name: "bob", Machines: []string{idOf("web")}},
	}}
	c.machine("hq").Role = "controller"
	c.at("", "", "web", "db")
	return c
}

// story runs a test on a fake clock.
func story(t *testing.T, test func(*testing.T, *controller)) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(t)
		c.start()
		defer func() { c.stop() }()
		test(t, c)
	})
}

func (c *controller) newEngine() {
	c.engine = must(New(Config{
		Dir: c.dir, Query: query.NewEngine(), Storage: c.store, Notify: c.notify, Peers: c.peers,
		TakesSamples: func() bool { return !c.diskFull.Load() },
		PrimaryFails: c.primaryDown.Load,
	}))
}

func (c *controller) start() {
	c.newEngine()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- c.engine.Run(ctx) }()
	c.stop = func() {
		cancel()
		if err := <-done; err != nil {
			c.t.Error(err)
		}
	}
}

// notify keeps what a person would be told.
func (c *controller) notify(alerts []*fleetv1.Alert) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.alerts = alerts
	for _, a := range alerts {
		if a.State == stateFiring && !c.open[a.Id] && a.SilencedUntil == 0 || a.State == stateResolved && c.open[a.Id] {
			c.open[a.Id] = a.State == stateFiring
			c.news = append(c.news, a.State+": "+a.Summary)
			if a.ResolvedReason != "" {
				c.news[len(c.news)-1] += " (" + a.ResolvedReason + ")"
			}
		}
	}
}

// machine finds a machine by its first name, or adds it.
func (c *controller) machine(name string) *fleetv1.Machine {
	id := idOf(name)
	if _, known := c.readings[name]; known {
		return c.roster.Machines[slices.IndexFunc(c.roster.Machines, func(m *fleetv1.Machine) bool { return m.Id == id })]
	}
	m := &fleetv1.Machine{Id: id, Name: name, Role: "device", Presence: fleetv1.Presence_PRESENCE_ONLINE}
	c.roster.Machines = append(c.roster.Machines, m)
	c.readings[name] = nil
	return m
}

func (c *controller) at(site, address string, names ...string) {
	for _, name := range names {
		m := c.machine(name)
		m.Site, m.Address = site, address
	}
}

func (c *controller) presence(p fleetv1.Presence, names ...string) {
	for _, name := range names {
		m := c.machine(name)
		m.Presence, m.Since = p, time.Now().UnixMilli()
	}
}

func (c *controller) down(names ...string) { c.presence(fleetv1.Presence_PRESENCE_OFFLINE, names...) }

func (c *controller) up(names ...string) { c.presence(fleetv1.Presence_PRESENCE_ONLINE, names...) }

func (c *controller) reports(name, metric, thing string, value float64) {
	c.readings[name] = []fleet.Sample{{Name: metric, LabelValue: thing, Value: value}}
}

// rules puts one group of rules in force, each a YAML mapping.
func (c *controller) rules(rules ...string) {
	text := "groups:\n- name: test\n  rules:\n"
	for _, r := range rules {
		text += "  - " + r + "\n"
	}
	c.roster.Documents = []*fleetv1.Document{{Kind: fleet.RulesDocument, Revision: 1, Author: "ann", Body: []byte(text)}}
}

func (c *controller) silence(author string, kind fleetv1.SilenceKind, d time.Duration, s *fleetv1.Silence) {
	s.Kind = kind
	if d > 0 {
		s.End = time.Now().Add(d).UnixMilli()
	}
	c.roster.Documents = append(c.roster.Documents, &fleetv1.Document{
		Kind: fleet.SilenceDocument, Name: fmt.Sprint(len(c.roster.Documents)), Author: author,
		Time: time.Now().UnixMilli(), Body: must(proto.Marshal(s)),
	})
}

func (c *controller) apply() {
	roster := fleet.NewRoster(proto.CloneOf(c.roster)).WithAgentless(c.poller.table)
	c.store.Apply(roster)
	c.engine.Apply(roster)
}

func (c *controller) deliver(age time.Duration) {
	c.sequence++
	roster := fleet.NewRoster(c.roster)
	for name, samples := range c.readings {
		if m := roster.Machine(idOf(name)); isOnline(m) && !m.Private {
			body := series.Encode(append([]fleet.Sample{{Name: series.Uptime, Value: 1}}, samples...))
			must(c.store.Deliver(context.Background(), &fleetv1.Batch{
				Node: m.Id, Lane: string(fleet.Samples), Stream: 1,
				Entries: []*fleetv1.Entry{{Sequence: c.sequence, AgeMs: uint64(age.Milliseconds()), Body: body}},
			}))
		}
	}
}

// pass lets time pass, with a reading each minute, and checks what people are told.
func (c *controller) pass(d time.Duration, want ...string) {
	c.t.Helper()
	for i := range d / time.Second {
		if changed := c.poll(); changed || i%10 == 0 {
			c.apply()
		}
		if time.Now().Second() == 7 {
			c.deliver(0)
		}
		time.Sleep(time.Second)
		synctest.Wait()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if diff := cmp.Diff(want, c.news); diff != "" {
		c.t.Fatalf("news (-want +got):\n%s\nproblems: %q", diff, c.engine.listProblems(true))
	}
	c.news = nil
}

// only is the one alert that there has to be.
func (c *controller) only() *fleetv1.Alert {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.alerts) != 1 {
		c.t.Fatalf("want one alert, got %v", c.alerts)
	}
	return c.alerts[0]
}

type caller struct {
	name    string
	handler http.Handler
}

func (c caller) Do(r *http.Request) (*http.Response, error) {
	r.Header.Set(fleet.CallerHeader, idOf(c.name))
	w := httptest.NewRecorder()
	c.handler.ServeHTTP(w, r)
	return w.Result(), nil
}

func (c *controller) as(name string) fleetv1connect.AlertServiceClient {
	_, handler := rpc.Service(fleetv1connect.RegisterAlertServiceHandler).Handler(c.engine)
	return fleetv1connect.NewAlertServiceClient(rpc.Client(caller{name, handler}, "http://controller"))
}
