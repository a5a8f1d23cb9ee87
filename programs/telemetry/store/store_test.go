package store

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

// fakeMesh plays the nodes of some controllers: their roster, clock and network.
type fakeMesh struct {
	testing.TB
	clock       time.Time
	machines    []*fleetv1.Machine
	agentless   *fleet.Agentless
	reports     uint64
	storage     string
	rules       string
	tomReads    []string
	leader      string
	controllers []*controller
	fillBytes   int
}

type controller struct {
	*Store
	mesh *fakeMesh
	id   string
}

func newMesh(t testing.TB) *fakeMesh {
	return &fakeMesh{TB: t, clock: time.Now().Truncate(2 * time.Hour).Add(-time.Hour), leader: "a", tomReads: []string{"01"}, machines: []*fleetv1.Machine{
		{Id: "01", Name: "web", Site: "oslo", Presence: fleetv1.Presence_PRESENCE_ONLINE},
		{Id: "02", Name: "db"},
		{Id: "03", Name: "laptop", Private: true, Presence: fleetv1.Presence_PRESENCE_ONLINE},
	}}
}

func (m *fakeMesh) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m *fakeMesh) RoundTrip(r *http.Request) (_ *http.Response, err error) {
	// As a server does, where a handler gives up.
	defer func() {
		switch p := recover(); p {
		case nil:
		case http.ErrAbortHandler:
			err = io.ErrUnexpectedEOF
		default:
			panic(p)
		}
	}()
	mux, w := http.NewServeMux(), httptest.NewRecorder()
	m.controllers[r.URL.Host[0]-'a'].Register(mux)
	mux.ServeHTTP(w, r)
	if r.URL.Path == missingPath {
		m.fillBytes += w.Body.Len()
	}
	return w.Result(), nil
}

// add starts a controller: a, then b, then c.
func (m *fakeMesh) add() *controller {
	c := &controller{mesh: m, id: string(rune('a' + len(m.controllers)))}
	m.controllers = append(m.controllers, c)
	c.open(Config{Dir: m.TempDir(), Peers: &http.Client{Transport: m}, Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return m.clock }})
	m.Cleanup(func() { m.must(c.Close()) })
	return c
}

func (c *controller) open(cfg Config) {
	var err error
	c.Store, err = Open(cfg)
	c.mesh.must(err)
	c.db.DisableCompactions()
	c.mesh.pass(0)
}

func (c *controller) restart() {
	c.mesh.must(c.Close())
	c.open(c.cfg)
}

// pass moves the clock, and gives every controller the roster.
func (m *fakeMesh) pass(d time.Duration) {
	m.clock = m.clock.Add(d)
	for _, c := range m.controllers {
		c.Apply(fleet.NewRoster(&fleetv1.Roster{
			Self: c.id, Leader: m.leader, Controllers: []string{"a", "b", "c"}[:len(m.controllers)], Machines: m.machines,
			Readers:   []*fleetv1.Reader{{Node: "0f", Name: "tom", Machines: m.tomReads, Confined: true}},
			Documents: []*fleetv1.Document{{Kind: fleet.StorageDocument, Body: []byte(m.storage)}, {Kind: fleet.RulesDocument, Body: []byte(m.rules)}},
		}).WithAgentless(m.agentless))
	}
}

func entry(sequence uint64, age time.Duration, samples ...fleet.Sample) *fleetv1.Entry {
	return &fleetv1.Entry{Sequence: sequence, AgeMs: uint64(age.Milliseconds()), Body: series.Encode(samples)}
}

// base is where outboxes start counting: past what a float64 holds exactly.
const base = 1<<62 + 1

// minutes are readings from first to last, a minute apart and ending now. The load
// is their number.
func minutes(first, last int) (out []*fleetv1.Entry) {
	for i := first; i <= last; i++ {
		out = append(out, entry(base+uint64(i), time.Duration(last-i)*time.Minute, fleet.Sample{Name: series.Load1, Value: float64(i)}))
	}
	return out
}

func batch(node string, stream uint64, entries ...*fleetv1.Entry) *fleetv1.Batch {
	return &fleetv1.Batch{Node: node, Lane: string(fleet.Samples), Stream: stream, Entries: entries}
}

func (c *controller) deliver(node string, entries ...*fleetv1.Entry) uint64 {
	c.mesh.Helper()
	receipt, err := c.Deliver(c.mesh.Context(), batch(node, 1, entries...))
	c.mesh.must(err)
	return receipt.GetSequence()
}

// eval returns an expression's series and warnings as sorted text.
func (c *controller) eval(scope fleet.Scope, expr string) string {
	c.mesh.Helper()
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 1e7, Timeout: time.Hour})
	q, err := engine.NewInstantQuery(c.mesh.Context(), c.Queryable(scope), nil, expr, c.mesh.clock.Add(time.Second))
	c.mesh.must(err)
	defer q.Close()
	result := q.Exec(c.mesh.Context())
	vector, err := result.Vector()
	c.mesh.must(err)
	out, _ := result.Warnings.AsStrings(expr, 0, 0)
	for _, s := range vector {
		text, _, _ := strings.Cut(s.String(), " @")
		out = append(out, strings.TrimPrefix(text, "{} => "))
	}
	slices.Sort(out)
	return strings.Join(out, "; ")
}

func (c *controller) want(expr, want string) {
	c.mesh.Helper()
	if got := c.eval(fleet.Scope{All: true}, expr); got != want {
		c.mesh.Errorf("%s on %s is %q, want %q", expr, c.id, got, want)
	}
}

func (c *controller) wantProblem(part string) {
	c.mesh.Helper()
	if got := strings.Join(c.Problems(), "\n"); !strings.Contains(got, part) {
		c.mesh.Errorf("problems are %q, want %q", got, part)
	}
}

// run runs the controller's background work until the test ends.
func (c *controller) run() {
	done := make(chan error)
	go func(ctx context.Context) { done <- c.Run(ctx) }(c.mesh.Context())
	c.mesh.Cleanup(func() { c.mesh.must(<-done) })
}

func TestPresenceIsSampledAtOnceAndEachMinute(t *testing.T) {
	m := newMesh(t)
	c := m.add()
	for range 12 {
		m.pass(10 * time.Second)
	}
	c.want("count_over_time(warren_up[1h])", `{device="web", node="01", site="oslo"} => 3`)
	for _, step := range []struct {
		presence fleetv1.Presence
		want     string
	}{{fleetv1.Presence_PRESENCE_OFFLINE, "0"}, {fleetv1.Presence_PRESENCE_ONLINE, "1"}, {fleetv1.Presence_PRESENCE_UNSPECIFIED, ""}} {
		m.machines = append([]*fleetv1.Machine{{Id: "01", Name: "web", Site: "oslo", Presence: step.presence}}, m.machines[1:]...) // a roster is immutable
		m.pass(time.Second)
		c.want("sum(warren_up)", step.want)
	}
}

func TestHistoryFollowsARename(t *testing.T) {
	m := newMesh(t)
	c := m.add()
	c.deliver("01", minutes(1, 10)...)
	m.machines[0] = &fleetv1.Machine{Id: "01", Name: "shop", Customer: "acme", Tags: []string{"a", "pos"}}
	m.pass(time.Minute)
	c.deliver("01", minutes(11, 11)...)
	c.want(`count_over_time(warren_load1{tags=~".*,pos,.*", site=""}[1h])`, `{customer="acme", device="shop", node="01", tags=",a,pos,"} => 11`)
	c.want(`{device="web"}`, "")
	m.machines = m.machines[1:]
	m.pass(0)
	c.want("warren_load1", "")
}

func TestScopeHoldsInALargeFleet(t *testing.T) {
	m := newMesh(t)
	reader := &fleetv1.Reader{Name: "tom"}
	for i := range 3 * fewOwners {
		id := fmt.Sprint(1000 + i)
		m.machines = append(m.machines, &fleetv1.Machine{Id: id, Name: id, Site: fmt.Sprint(i % 2), Presence: fleetv1.Presence_PRESENCE_ONLINE})
		if i%3 > 0 {
			reader.Machines = append(reader.Machines, id)
		}
	}
	c := m.add()
	m.must(c.remoteWrite(0, "__name__", "temperature"))
	c.want(`count({site="1"})`, "96")
	scope := fleet.NewRoster(&fleetv1.Roster{Readers: []*fleetv1.Reader{reader}}).ScopeOf("tom")
	if got := c.eval(scope, `count({__name__!=""})`); got != "128" {
		t.Errorf("tom sees %s series, want 128", got)
	}
}

func TestRetention(t *testing.T) {
	m := newMesh(t)
	m.storage = "retention: 90d"
	c := m.add()
	block := func(sequence uint64, days int) {
		c.deliver("01", entry(sequence, time.Duration(days)*24*time.Hour, fleet.Sample{Name: series.Load1}))
		m.must(c.db.CompactOOOHead(t.Context()))
	}
	block(1, 91)
	block(2, 40)
	block(3, 2)
	c.restart()
	c.want("sum(count_over_time(warren_load1[1y]))", "2")

	m.storage = "retention: soon"
	m.pass(0)
	c.wantProblem("storage settings cannot be used: line 1")
	c.want("sum(count_over_time(warren_load1[1y]))", "2")

	m.storage = ""
	m.pass(0)
	c.want("sum(count_over_time(warren_load1[1y]))", "1")
	block(4, 1)
	if days := (c.now() - c.db.BlockMetas()[0].MinTime) / day; days != 2 {
		t.Errorf("the oldest block on disk is %d days old, want 2", days)
	}
}
