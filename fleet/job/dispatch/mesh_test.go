package dispatch_test

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/fleet/job/results"
	"warren/internal/rpc"
	"warren/mesh/identity"
)

func keyOf(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func publicOf(name string) ed25519.PublicKey { return keyOf(name).Public().(ed25519.PublicKey) }

func nodeOf(name string) identity.NodeID { return identity.NodeIDOf(publicOf(name)) }

// mesh is real dispatchers and stores on three controllers, with fakes for the
// replicated documents and the machines. Its technicians are the admin "owner", "ann"
// who may run jobs everywhere, "bob" who may only read, and "eve" who may do neither.
type mesh struct {
	t           *testing.T
	dir         string
	controllers []*controller
	machines    []*machine
	byID        map[identity.NodeID]*machine
	calls       atomic.Int64
	isReplaying atomic.Bool
	members     atomic.Pointer[dispatch.Members]

	mu       sync.Mutex
	admins   []string
	docs     map[string]dispatch.Document
	sequence uint64
	changed  chan struct{}
	leader   *controller
	alerts   []*fleetv1.Alert
	crises   []*fleetv1.Document
	matching []string        // the names for which every filter holds
	sensors  []*jobv1.Polled // that every scope has
	// bobsCustomer, if set, is the code of the only customer that bob may be shown.
	bobsCustomer string
}

type controller struct {
	id     identity.NodeID
	roster atomic.Pointer[fleet.Roster]
	up     atomic.Pointer[process]
}

type process struct {
	*dispatch.Dispatcher
	store        *results.Store
	ctx          context.Context
	stop, resign context.CancelFunc
	wait         sync.WaitGroup
}

// play runs a story on a mesh of so many machines, named m0, m1 and so on.
func play(t *testing.T, machines int, story func(*mesh)) {
	if _, err := os.Stat("/dev/shm"); err == nil { // thousands of syncs
		t.Setenv("TMPDIR", "/dev/shm")
	}
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		m := &mesh{t: t, dir: dir, byID: map[identity.NodeID]*machine{}, admins: []string{"owner"}, docs: map[string]dispatch.Document{}, changed: make(chan struct{})}
		for i := range 3 {
			m.controllers = append(m.controllers, &controller{id: nodeOf(fmt.Sprint("c", i))})
		}
		for i := range machines {
			one := newMachine(m, fmt.Sprint("m", i))
			m.machines = append(m.machines, one)
			m.byID[one.id] = one
		}
		m.publishMembers()
		m.publishRoster()
		for _, c := range m.controllers {
			m.start(c)
		}
		m.elect(m.controllers[0])
		defer func() {
			for _, c := range m.controllers {
				m.kill(c)
			}
			for _, one := range m.machines {
				one.halt()
			}
		}()
		m.wait(5 * time.Second)
		story(m)
	})
}

func (m *mesh) wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (m *mesh) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *mesh) publishMembers() {
	out := &dispatch.Members{Known: map[[32]byte]string{}, MayRun: func(name string, _ identity.NodeID, _ string) bool { return name == "owner" || name == "ann" }}
	out.KeyRefusal = func(string, identity.NodeID, string) string { return "" }
	for _, name := range []string{"owner", "ann", "bob", "eve"} {
		out.Known[[32]byte(publicOf(name))] = name
		out.Technicians = append(out.Technicians, job.Technician{Key: publicOf(name), Name: name, Admin: slices.Contains(m.admins, name)})
	}
	var all []job.Machine
	for _, one := range m.machines {
		all = append(all, job.Machine{ID: one.id, Tags: one.tags})
	}
	out.Machines = slices.Values(all)
	m.members.Store(out)
}

func (m *mesh) publishRoster() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.controllers {
		r := &fleetv1.Roster{Self: c.id.String(), Documents: m.crises}
		if m.leader != nil {
			r.Leader = m.leader.id.String()
		}
		for _, other := range m.controllers {
			r.Controllers = append(r.Controllers, other.id.String())
		}
		for _, name := range []string{"owner", "ann", "bob", "eve"} {
			reader := &fleetv1.Reader{Node: name, Name: name, Admin: slices.Contains(m.admins, name), All: name != "eve"}
			if name == "bob" && m.bobsCustomer != "" {
				m.confine(reader, m.bobsCustomer)
			}
			r.Readers = append(r.Readers, reader)
		}
		for _, one := range m.machines {
			r.Machines = append(r.Machines, one.listed())
		}
		c.roster.Store(fleet.NewRoster(r).WithAgentless(fleet.NewAgentless(&fleetv1.AgentlessDevices{Readers: []*fleetv1.Reader{{Name: "ann", Machines: []string{broker}}}})))
	}
}

func (m *mesh) jobs() (uint64, iter.Seq[dispatch.Document]) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sequence, func(yield func(dispatch.Document) bool) {
		m.mu.Lock()
		docs := maps.Clone(m.docs)
		m.mu.Unlock()
		maps.Values(docs)(yield)
	}
}

// handler answers requests in this goroutine.
type handler func(*http.Request) http.Handler

func (h handler) Do(r *http.Request) (*http.Response, error) {
	to := h(r)
	if to == nil {
		return nil, errors.New("the controller is down")
	}
	w := httptest.NewRecorder()
	to.ServeHTTP(w, r)
	return w.Result(), nil
}

func (m *mesh) peer(r *http.Request) http.Handler {
	for _, c := range m.controllers {
		if p := c.up.Load(); p != nil && c.id.String() == r.URL.Host {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				ctx, stop := context.WithCancel(r.Context())
				defer stop()
				defer context.AfterFunc(p.ctx, stop)()
				p.store.Handler().ServeHTTP(w, r.WithContext(ctx))
			})
		}
	}
	return nil
}

func (m *mesh) file(c *controller) string { return filepath.Join(m.dir, c.id.String()) }

func (m *mesh) start(c *controller) {
	p, log := &process{resign: func() {}}, slog.New(slog.DiscardHandler)
	p.ctx, p.stop = context.WithCancel(context.Background())
	p.store = results.New(results.Config{
		File: m.file(c), Roster: c.roster.Load, Peers: handler(m.peer), Log: log,
		InForce: func() func(job.ID, uint32) bool { return p.InForce() },
	})
	p.Dispatcher = dispatch.New(dispatch.Config{
		Jobs: m.jobs, Members: m.members.Load, Roster: c.roster.Load, Results: p.store, Machines: network{m}, Zone: time.UTC, Log: log,
		Confirmed: func(context.Context) bool { return !m.isReplaying.Load() },
		Changed: func() <-chan struct{} {
			m.mu.Lock()
			defer m.mu.Unlock()
			return m.changed
		},
		Alerts: func(context.Context) ([]*fleetv1.Alert, error) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.calls.Add(1)
			return m.alerts, nil
		},
		Devices: func(context.Context, *jobv1.Work, *jobv1.Scope) ([]*jobv1.Polled, error) {
			m.mu.Lock()
			defer m.mu.Unlock()
			return m.sensors, nil
		},
		Match: func(context.Context, string) (out []identity.NodeID, _ error) {
			m.mu.Lock()
			defer m.mu.Unlock()
			for _, name := range m.matching {
				out = append(out, nodeOf(name))
			}
			return out, nil
		},
	})
	c.up.Store(p)
	p.wait.Go(func() { _ = p.store.Run(p.ctx) })
	for _, one := range m.machines {
		one.poke()
	}
}

func (m *mesh) kill(c *controller) {
	if p := c.up.Swap(nil); p != nil {
		p.stop()
		p.wait.Wait()
		synctest.Wait()
	}
}

// elect makes c the leader. The one before it learns of that a little later.
func (m *mesh) elect(c *controller) {
	for _, other := range m.controllers {
		if p := other.up.Load(); p != nil {
			time.AfterFunc(time.Second, p.resign)
		}
	}
	m.with(func() { m.leader = c })
	m.publishRoster()
	p := c.up.Load()
	ctx, resign := context.WithCancel(p.ctx)
	p.resign = resign
	p.wait.Go(func() { p.Lead(ctx) })
}

func (m *mesh) with(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

func (m *mesh) write(j *job.Job, author string, body proto.Message, part func(*dispatch.Document) *dispatch.Part) {
	raw, err := proto.Marshal(body)
	m.must(err)
	m.with(func() {
		doc := m.docs[j.ID.String()]
		doc.Name, doc.Signer = j.ID.String(), j.GetAuthor()
		*part(&doc) = dispatch.Part{Revision: part(&doc).Revision + 1, Author: author, Time: time.Now(), Body: raw}
		m.docs[doc.Name] = doc
		m.sequence++
		close(m.changed)
		m.changed = make(chan struct{})
	})
}

// draft is ann's job for those machines; all if there is no scope and none is named.
func (m *mesh) draft(terms *jobv1.Terms, scope *jobv1.Scope, targets ...*machine) job.Draft {
	d := job.Draft{
		Manifest: &jobv1.Manifest{Mesh: make([]byte, len(identity.MeshID{})), Version: 1, Created: time.Now().UnixMilli(), User: "root", Terms: terms, Scope: scope},
		Work:     &jobv1.Work{What: &jobv1.Work_Command{Command: &jobv1.Command{Argv: []string{"uptime"}}}},
	}
	if !job.Lasting(d.Manifest) {
		d.Manifest.Expires = time.Now().Add(24 * time.Hour).UnixMilli()
	}
	if scope == nil && len(targets) == 0 {
		targets = m.machines
	}
	for _, one := range targets {
		d.Targets = append(d.Targets, one.key)
	}
	return d
}

func (m *mesh) store(d job.Draft, author string) *job.Job {
	j, err := d.Sign(keyOf(author))
	m.must(err)
	m.write(j, author, j.Signed, func(d *dispatch.Document) *dispatch.Part { return &d.Job })
	return j
}

func (m *mesh) create(terms *jobv1.Terms, scope *jobv1.Scope, targets ...*machine) *job.Job {
	return m.store(m.draft(terms, scope, targets...), "ann")
}

func (m *mesh) cancel(j *job.Job) {
	s, err := j.Cancel(keyOf("ann"))
	m.must(err)
	m.write(j, "ann", s, func(d *dispatch.Document) *dispatch.Part { return &d.Cancellation })
}

func (m *mesh) approve(j *job.Job) {
	s := identity.Countersign(j.Signed.GetManifest(), keyOf("owner"))
	m.write(j, "owner", s.GetSignatures()[1], func(d *dispatch.Document) *dispatch.Part { return &d.Approval })
}

// ask is a technician's client of the last controller that is up.
func (m *mesh) ask(who string) jobv1connect.JobStoreServiceClient {
	return jobv1connect.NewJobStoreServiceClient(rpc.Client(handler(func(r *http.Request) http.Handler {
		r.Header.Set(fleet.CallerHeader, who)
		for _, c := range slices.Backward(m.controllers) {
			if p := c.up.Load(); p != nil {
				_, h := rpc.Service(jobv1connect.RegisterJobStoreServiceHandler).Handler(dispatch.Service{Dispatcher: p.Dispatcher})
				return h
			}
		}
		return nil
	}), "http://controller"))
}

func (m *mesh) get(j *job.Job) *jobv1.StoredJobs {
	m.t.Helper()
	r, err := m.ask("owner").Get(m.t.Context(), &jobv1.GetJobRequest{Job: j.ID.String(), Output: true})
	m.must(err)
	return r
}

// want compares a job's state and counts, as in "DONE map[done:3]".
func (m *mesh) want(j *job.Job, want string) {
	m.t.Helper()
	p := m.get(j).GetJobs()[0].GetProgress()
	if got := fmt.Sprint(p.GetState().String()[len("JOB_STATE_"):], " ", p.GetCounts()); got != want {
		m.t.Fatalf("the job is %s (%s), want %s", got, p.GetReason(), want)
	}
}

// wantStarts compares how many runs of a job each machine has started.
func (m *mesh) wantStarts(j *job.Job, want ...int) {
	m.t.Helper()
	var got []int
	for _, one := range m.machines {
		got = append(got, one.starts(j.ID))
	}
	if !slices.Equal(got, want) {
		m.t.Fatalf("started %v times, want %v", got, want)
	}
}
