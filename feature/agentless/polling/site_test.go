package polling

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/feature/internal/embedded"
	"warren/fleet"
	"warren/fleet/source"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/host"
	"warren/node/host/hosttest"
	"warren/node/peertls"
	"warren/node/platform"
	"warren/node/statedir"
)

// site is a controller and some members in one process, for testing/synctest. Their code and
// their HTTP are real. The network is pipes, the log of documents is a variable, and the poller
// program is a fake.
type site struct {
	*hosttest.World
	host.Controller // the fake implements only what polling asks
	t               *testing.T
	hub             *member

	mu       sync.Mutex
	set      document.Set
	restored int64
	members  map[identity.NodeID]*member
	cut      map[[2]*member]bool
	// polls has who has polled, for each poll of each source.
	polls map[string][]string
	// requests counts those that members have sent, by path.
	requests map[string]int
}

type member struct {
	*Poller
	site  *site
	name  string
	key   identity.NodeKey
	files statedir.Files
	port  *peertls.Pipe
	stop  func()

	// Guarded by site.mu.
	// blind finds every device offline, and a broken program does not start.
	blind, broken, running bool
	conns                  map[net.Conn]*member
	lanes                  map[fleet.Lane][]*agentlessv1.Poll
	work                   *agentlessv1.Work
}

func newSite(t *testing.T) *site {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux polls")
	}
	s := &site{
		World: hosttest.New(t), t: t, members: map[identity.NodeID]*member{}, cut: map[[2]*member]bool{},
		polls: map[string][]string{}, requests: map[string]int{},
	}
	s.hub = s.add("hub", s.Host.Machine.Key)
	return s
}

func (s *site) with(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *site) Documents() (set document.Set) { s.with(func() { set = s.set }); return set }
func (s *site) State() *state.State           { return state.New() }
func (s *site) Roster() *fleet.Roster         { return fleet.NewRoster(nil) }

// gateway adds and starts a gateway of Paris.
func (s *site) gateway(name string, edit ...func(*warrenv1.DeviceRecord)) *member {
	s.Device(name, name, append([]func(*warrenv1.DeviceRecord){func(r *warrenv1.DeviceRecord) {
		r.Roles, r.Site = []string{"gateway"}, "Paris"
	}}, edit...)...)
	s.replan()
	return s.add(name, s.Node(name))
}

// replan tells the members of a new trust log, as their kernels would.
func (s *site) replan() {
	for _, m := range s.members {
		parts, _ := m.parts()
		_ = parts[0].Apply(s.View.Now(), s.Plan)
	}
}

func (s *site) add(name string, key identity.NodeKey) *member {
	m := &member{
		site: s, name: name, key: key, files: statedir.At(platform.Dir(s.t.TempDir())),
		conns: map[net.Conn]*member{}, lanes: map[fleet.Lane][]*agentlessv1.Poll{},
	}
	s.with(func() { s.members[key.ID()] = m })
	m.start()
	s.t.Cleanup(func() { m.stop() })
	return m
}

// start runs the member from what its folder holds.
func (m *member) start() {
	s := m.site
	h := m.site.Host
	p := &Poller{Image: embedded.NewImage(programName, fstest.MapFS{"built/" + runtime.GOARCH + "/poller.zst": {}})}
	h.Machine.ID = m.key.ID()
	h.Machine.Key = m.key
	h.Machine.Files = m.files
	h.Outbox = m
	h.Machine.LastRestore = func() (last audit.Resumption) {
		s.with(func() { last.Time = time.UnixMilli(s.restored) })
		return last
	}
	h.Replan = func() error { return nil }
	h.Controllers = &controller.Links{Connect: func(id identity.NodeID) *http.Transport {
		return peertls.Transport(func(ctx context.Context) (net.Conn, error) { return m.connect(ctx, trust.Device{ID: id}) })
	}}
	if m.key.ID() == s.Self {
		h.Controller = s
	}
	p.open(h)
	p.dial, p.runner.runProgram = m.connect, m.program

	mux, port := http.NewServeMux(), peertls.NewPipe()
	for _, r := range p.peerRoutes() {
		mux.Handle(r.Path, r.Handler)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wait sync.WaitGroup
	if h.Controller != nil {
		follow := p.controllerRoutes()[0]
		mux.Handle(follow.Path, follow.Handler)
		wait.Go(func() { _ = p.dispatcher.run(ctx) })
	}
	server := peertls.Server(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.with(func() { s.requests[r.URL.Path]++ })
		mux.ServeHTTP(w, r)
	}), func(ctx context.Context, c net.Conn) context.Context {
		var id identity.NodeID
		_, _ = c.Read(id[:]) // see connect
		return peertls.WithPeer(ctx, peertls.Peer{ID: id})
	})
	wait.Go(func() { _ = peertls.Serve(ctx, server, port) })
	wait.Go(func() { _ = p.run(ctx) })
	s.with(func() { m.Poller, m.port = p, port })
	m.stop = func() {
		s.with(func() { m.port = nil })
		s.disconnect(func(from, to *member) bool { return from == m || to == m })
		cancel()
		wait.Wait()
	}
}

// connect opens a connection, on which the caller first says who it is.
func (m *member) connect(ctx context.Context, d trust.Device) (net.Conn, error) {
	var to *member
	var port *peertls.Pipe
	m.site.with(func() {
		if to = m.site.members[d.ID]; to != nil && m.port != nil && !m.site.cut[[2]*member{m, to}] {
			port = to.port
		}
	})
	if port == nil {
		return nil, errors.New("no route")
	}
	c, err := port.Dial(ctx)
	if err != nil {
		return nil, err
	}
	m.site.with(func() { m.conns[c] = to })
	id := m.key.ID()
	_, err = c.Write(id[:])
	return c, err
}

func (s *site) disconnect(which func(from, to *member) bool) {
	s.with(func() {
		for _, from := range s.members {
			for c, to := range from.conns {
				if which(from, to) {
					_ = c.Close()
				}
			}
		}
	})
}

func (s *site) partition(a, b *member, cut bool) {
	s.with(func() { s.cut[[2]*member{a, b}], s.cut[[2]*member{b, a}] = cut, cut })
	s.disconnect(func(from, to *member) bool { return cut && (from == a && to == b || from == b && to == a) })
}

// Put implements fleet.Outbox.
func (m *member) Put(lane fleet.Lane, entry []byte) error {
	r, err := source.Decode(entry)
	m.site.with(func() { m.lanes[lane] = append(m.lanes[lane], r.GetPolls()...) })
	return err
}

// said is the member's newest report of a state.
func (m *member) said() (last *agentlessv1.Poll) {
	m.site.with(func() {
		if all := m.lanes[fleet.PolledSamples]; len(all) > 0 {
			last = all[len(all)-1]
		}
	})
	return last
}

// shop is an HTTP source that the gateways of Paris poll every second.
func shop(name string) *agentlessv1.Source {
	return &agentlessv1.Source{
		Id: fmt.Sprintf("%.8x", rendezvousHash(name, identity.NodeID{})), Name: name, Kind: "http", Target: "http://shop.invalid/", Site: "Paris", EveryMs: 1000,
	}
}

// sealed gives a source a secret that some members can open.
func (s *site) sealed(src *agentlessv1.Source, secret string, to ...*member) *agentlessv1.Source {
	src.Secret = &agentlessv1.Secret{Id: []byte{1}, Sealed: map[string][]byte{}}
	for _, m := range to {
		sealed, err := source.Seal(src, m.key.Public(), []byte(secret))
		if err != nil {
			s.t.Fatal(err)
		}
		src.Secret.Sealed[m.key.ID().String()] = sealed
	}
	return src
}

// sign orders the next revision of a document.
func (s *site) sign(d document.Draft, key ed25519.PrivateKey) *document.Version {
	s.t.Helper()
	set := s.Documents()
	d.Revision = 1
	d.Seen = set.Sequence()
	if len(set.History(d.Kind, d.Name)) > 0 {
		d.Revision = set.History(d.Kind, d.Name)[0].Revision + 1
	}
	doc, err := d.Sign(s.Log(), key)
	if err != nil {
		s.t.Fatal(err)
	}
	set, v, err := set.Put(doc, s.Log(), time.Now())
	if err != nil {
		s.t.Fatal(err)
	}
	s.with(func() { s.set = set })
	return v
}

func draftOf(src *agentlessv1.Source) document.Draft {
	body, _ := proto.Marshal(src)
	return document.Draft{Kind: document.Source, Name: src.GetName(), Body: body}
}

func (s *site) save(src *agentlessv1.Source) *document.Version {
	s.t.Helper()
	return s.sign(draftOf(src), s.Owner)
}

func (s *site) remove(name string) *document.Version {
	s.t.Helper()
	return s.sign(document.Draft{Kind: document.Source, Name: name, Deleted: true}, s.Owner)
}

// during gives who has polled a source while some time has passed, for each poll.
func (s *site) during(d time.Duration, name string) (pollers []string) {
	time.Sleep(time.Microsecond) // so that no poll falls on either end
	s.with(func() { delete(s.polls, name) })
	time.Sleep(d)
	s.with(func() { pollers = slices.Clone(s.polls[name]) })
	return pollers
}

// polledBy wants a source polled every second for ten seconds, by one member alone.
func (s *site) polledBy(name string, m *member) {
	s.t.Helper()
	if got := s.during(10*time.Second, name); !slices.Equal(got, slices.Repeat([]string{m.name}, 10)) {
		s.t.Errorf("%s was polled by %q, and not by %s alone", name, got, m.name)
	}
}

// ranked puts the member first whose turn it is.
func ranked(name string, a, b *member) (first, second *member) {
	if bytes.Compare(rendezvousHash(name, a.key.ID()), rendezvousHash(name, b.key.ID())) > 0 {
		return a, b
	}
	return b, a
}

// fakeProgram polls each source that it holds at once, and then every second.
type fakeProgram struct {
	agentlessv1connect.UnimplementedProgramServiceHandler
	*member
	applied chan *agentlessv1.Work
}

func (m *member) program(ctx context.Context, use func(context.Context, http.RoundTripper) error) error {
	var running bool
	m.site.with(func() { m.running = !m.broken; running = m.running })
	if !running {
		return errors.New("start the poller program: permission denied")
	}
	defer m.site.with(func() { m.running = false })
	ctx, cancel := context.WithCancel(ctx)
	var wait sync.WaitGroup
	defer wait.Wait()
	defer cancel()
	socket := peertls.NewPipe()
	_, handler := rpc.Service(agentlessv1connect.RegisterProgramServiceHandler).Handler(fakeProgram{member: m, applied: make(chan *agentlessv1.Work)})
	wait.Go(func() { _ = peertls.Serve(ctx, peertls.Server(handler, nil), socket) })
	way := peertls.Transport(socket.Dial)
	defer way.CloseIdleConnections()
	return use(ctx, way)
}

func (f fakeProgram) Apply(ctx context.Context, work *agentlessv1.Work) (*agentlessv1.ApplyResponse, error) {
	f.site.with(func() { f.work = work })
	select {
	case f.applied <- work:
	case <-ctx.Done():
	}
	return &agentlessv1.ApplyResponse{}, nil
}

func (f fakeProgram) Test(_ context.Context, req *agentlessv1.TestRequest) (*agentlessv1.Poll, error) {
	src := req.GetTask().GetSource()
	p := &agentlessv1.Poll{
		Device: fleet.DeviceID(src.GetId(), ""), State: agentlessv1.PollState_POLL_STATE_ONLINE,
		Reason: src.GetTarget() + " " + string(req.GetTask().GetSecret()),
	}
	f.site.with(func() {
		f.site.polls[src.GetName()] = append(f.site.polls[src.GetName()], f.name)
		if f.blind {
			p.State = agentlessv1.PollState_POLL_STATE_OFFLINE
		}
	})
	return p, nil
}

func (fakeProgram) Act(_ context.Context, req *agentlessv1.ActRequest) (*agentlessv1.ActResponse, error) {
	return &agentlessv1.ActResponse{Done: req.GetAction() + " with " + string(req.GetTask().GetSecret())}, nil
}

func (f fakeProgram) Reports(ctx context.Context, _ *agentlessv1.ReportsRequest, stream agentlessv1connect.ProgramServiceReportsServerStream) error {
	var work *agentlessv1.Work
	for due := map[string]time.Time{}; ; {
		report := &agentlessv1.Report{}
		next := map[string]time.Time{}
		soonest := time.Time{}
		for _, task := range work.GetTasks() {
			name := task.GetSource().GetName()
			if !task.GetHeld() {
				continue
			}
			next[name] = due[name]
			if !time.Now().Before(due[name]) {
				p, _ := f.Test(ctx, &agentlessv1.TestRequest{Task: task})
				report.Polls = append(report.Polls, p)
				next[name] = time.Now().Add(time.Second)
			}
			if soonest.IsZero() || next[name].Before(soonest) {
				soonest = next[name]
			}
		}
		if err := stream.Send(report); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case work = <-f.applied:
		case <-timerAt(soonest):
		}
		due = next
	}
}
