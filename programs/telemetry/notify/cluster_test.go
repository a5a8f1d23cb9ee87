package notify

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

const deskOnly = `receivers:
  - name: desk
    webhook: http://127.0.0.1:9000/
routes:
  - to: [desk]
`

// cluster is the controllers a, b and c with real journals, on a fake clock, a fake
// network and fake receivers. Mail goes to a real server on that network.
type cluster struct {
	t        *testing.T
	file     string
	dir      string
	leader   string
	machines []*fleetv1.Machine
	// revision counts the changes of file, and documents are the others in the roster.
	revision  uint64
	documents []*fleetv1.Document
	alerts    map[string][]*fleetv1.Alert // as each controller sees them
	mail      *mailServer

	mu       sync.Mutex
	running  map[string]*controller
	isolated string
	// answer, if set, is how receivers respond.
	answer   func(ctx context.Context, m *message) error
	attempts []*message
	received []string
}

type controller struct {
	*Notifier
	mux  *http.ServeMux
	stop func()
}

func inCluster(t *testing.T, file string, story func(*cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, file: file, dir: t.TempDir(), leader: "b", running: map[string]*controller{}, alerts: map[string][]*fleetv1.Alert{}}
		c.mail = newMailServer(c)
		c.start("a", "b", "c")
		c.pass(10 * time.Second)
		story(c)
	})
}

func rosterWith(file string) *fleetv1.Roster {
	return &fleetv1.Roster{
		Mesh: "home", Self: "a", Leader: "a", Controllers: []string{"a"},
		Documents: []*fleetv1.Document{{Kind: fleet.ReceiversDocument, Revision: 1, Body: []byte(file)}},
		Readers:   []*fleetv1.Reader{{Node: "ann", Name: "ann", Admin: true, All: true}, {Node: "bob", Name: "bob", All: true}},
	}
}

func (c *cluster) roster(id string) *fleet.Roster {
	r := rosterWith(c.file)
	r.Self = id
	r.Leader = c.leader
	r.Controllers = []string{"a", "b", "c"}
	r.Machines = c.machines
	r.Documents[0].Revision += c.revision
	r.Documents = append(r.Documents, c.documents...)
	if id == c.isolated {
		r.Leader = ""
	}
	return fleet.NewRoster(r)
}

// run starts a Notifier that stops with the test at the latest.
func run(t *testing.T, n *Notifier) *controller {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := n.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	c := &controller{Notifier: n, mux: http.NewServeMux(), stop: func() { cancel(); wg.Wait() }}
	n.Register(c.mux)
	t.Cleanup(c.stop)
	return c
}

func (c *cluster) start(ids ...string) {
	for _, id := range ids {
		n, err := New(Config{Dir: c.dir + "/" + id, Peers: &http.Client{Transport: fakeNetwork{c, id}}})
		if err != nil {
			c.t.Fatal(err)
		}
		n.Apply(c.roster(id))
		if n.settings == nil {
			c.t.Fatal(n.parseError)
		}
		c.connect(id, n)
		c.locked(func() { c.running[id] = run(c.t, n) })
	}
}

// connect gives a controller's settings the cluster's mail server and fake receivers.
func (c *cluster) connect(id string, n *Notifier) {
	for _, r := range n.settings.receivers {
		if m, ok := r.sender.(*mailer); ok {
			m.server.dial = c.mail.dial
		} else {
			r.sender = fakeReceiver{c, id}
		}
	}
	if n.settings.heartbeat != nil {
		n.settings.heartbeat = fakeReceiver{c, id}
	}
}

// rewrite gives the running controllers another receivers file.
func (c *cluster) rewrite(file string) {
	c.file = file
	c.revision++
	for id, n := range c.running {
		n.mu.Lock()
		n.lastEvaluation = time.Time{} // so that it sends nothing before it has the fakes
		n.mu.Unlock()
		n.Apply(c.roster(id))
		n.mu.Lock()
		c.connect(id, n.Notifier)
		n.mu.Unlock()
	}
}

func (c *cluster) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *cluster) kill(ids ...string) {
	for _, id := range ids {
		stop := c.running[id].stop
		c.locked(func() { delete(c.running, id) })
		stop()
	}
}

func (c *cluster) respond(answer func(context.Context, *message) error) {
	c.locked(func() { c.answer = answer })
}

// see gives every controller the same alerts.
func (c *cluster) see(alerts ...*fleetv1.Alert) {
	c.alerts = map[string][]*fleetv1.Alert{"a": alerts, "b": alerts, "c": alerts}
}

// pass lets time go by, with an evaluation every 15 s.
func (c *cluster) pass(d time.Duration) {
	for ; d > 0; d -= 15 * time.Second {
		for id, n := range c.running {
			n.Apply(c.roster(id))
			n.Notify(c.alerts[id])
		}
		time.Sleep(min(d, 15*time.Second))
		synctest.Wait()
	}
}

// expect lets time go by and checks all that has arrived since the last call.
func (c *cluster) expect(d time.Duration, want ...string) {
	c.t.Helper()
	c.pass(d)
	var got []string
	c.locked(func() { got, c.received = c.received, nil })
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		c.t.Fatalf("messages (-want +got):\n%s", diff)
	}
}

func (c *cluster) attempt(i int) (m *message) {
	c.locked(func() { m = c.attempts[i] })
	return m
}

type fakeNetwork struct {
	*cluster
	from string
}

func (f fakeNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	f.mu.Lock()
	to := f.running[r.URL.Host]
	lost := to == nil || f.running[f.from] == nil || f.isolated == f.from || f.isolated == r.URL.Host
	f.mu.Unlock()
	if lost {
		return nil, hang(r.Context(), nil)
	}
	w := httptest.NewRecorder()
	to.mux.ServeHTTP(w, r)
	return w.Result(), nil
}

type fakeReceiver struct {
	*cluster
	from string
}

func (f fakeReceiver) send(ctx context.Context, m *message) error {
	f.mu.Lock()
	answer := f.answer
	f.attempts = append(f.attempts, m)
	f.mu.Unlock()
	if answer != nil {
		if err := answer(ctx, m); err != nil {
			return err
		}
	}
	line := f.from + ": heartbeat"
	if m != nil {
		var ids []string
		for _, a := range m.alerts {
			ids = append(ids, a.ID)
		}
		if len(ids) > 5 {
			ids = []string{fmt.Sprint(len(ids), " alerts")}
		}
		line = fmt.Sprintf("%s to %s: %s %s", f.from, m.receiver, m.status(), strings.Join(ids, " "))
	}
	f.locked(func() { f.received = append(f.received, line) })
	return nil
}

func hang(ctx context.Context, _ *message) error {
	<-ctx.Done()
	return scrubError(ctx.Err())
}

func refuse(context.Context, *message) error { return errors.New("answered 500") }

// fires is an alert that has just begun to fire.
func fires(id string, changes ...func(*fleetv1.Alert)) *fleetv1.Alert {
	now := time.Now().UnixMilli()
	a := &fleetv1.Alert{
		Id: id, Name: "DiskFull", Node: "n1", Device: "web-1", Severity: "critical", State: firing, Since: now, FiredAt: now,
		Summary: "/ on web-1 is 97% full", Action: "Free some space.",
	}
	for _, change := range changes {
		change(a)
	}
	return a
}

func over(a *fleetv1.Alert)     { a.State, a.ResolvedAt = resolved, time.Now().UnixMilli() }
func silenced(a *fleetv1.Alert) { a.SilencedUntil = time.Now().Add(time.Hour).UnixMilli() }
