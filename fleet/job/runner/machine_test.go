//go:build linux || windows

package runner

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
)

func TestMain(m *testing.M) {
	if code, ours := RunHelper(os.Args, fakeActions); ours {
		os.Exit(code)
	}
	prepareTests()
	os.Exit(m.Run())
}

func fakeActions() []job.Action {
	return []job.Action{
		{Name: "fake.change", Do: func(_ context.Context, c job.Call) error {
			c.Changed(&jobv1.Change{Kind: "service", Subject: c.GetArgs()[0]})
			fmt.Fprint(c.Stdout, c.Thing)
			return errors.New("half done")
		}},
		{Name: "fake.transaction", Do: func(ctx context.Context, c job.Call) error {
			if err := errors.Join(c.Checkpoint([]byte("begun")), os.WriteFile("started", []byte("\n"), 0o600)); err != nil {
				return err
			}
			<-ctx.Done()
			time.Sleep(2 * actionGrace * transactionGrace)
			c.Changed(&jobv1.Change{Kind: "package"})
			return nil
		}},
		{Name: "fake.reboot", Do: func(ctx context.Context, c job.Call) error {
			if c.Resumed != nil {
				fmt.Fprintf(c.Stdout, "back from %s\n", c.Resumed)
				return nil
			}
			c.Changed(&jobv1.Change{Kind: "boot"})
			if err := c.Checkpoint([]byte("the first boot")); err != nil {
				return err
			}
			fmt.Fprintln(c.Stdout, "going down")
			<-ctx.Done()
			return ctx.Err()
		}},
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func seed(n byte) []byte { return bytes.Repeat([]byte{n}, ed25519.SeedSize) }

// anna and adam are admins, tom is not.
var (
	anna = ed25519.NewKeyFromSeed(seed(1))
	adam = ed25519.NewKeyFromSeed(seed(2))
	tom  = ed25519.NewKeyFromSeed(seed(3))

	annasNode  = identity.NodeID{1}
	tomsNode   = identity.NodeID{3}
	controller = identity.NodeID{9}
	testMesh   = identity.MeshID{7}
	ownKey     = must(identity.NodeKeyFromSeed(seed(4)))
)

func public(key ed25519.PrivateKey) ed25519.PublicKey { return key.Public().(ed25519.PublicKey) }

type callerKey struct{}

func from(ctx context.Context, node identity.NodeID) context.Context {
	return context.WithValue(ctx, callerKey{}, node)
}

// machine is a Runner with real processes, and fakes for the rest of the node.
type machine struct {
	*Runner
	t   *testing.T
	dir string
	// ahead is how far its clock is from the real one.
	ahead   atomic.Int64
	revoked atomic.Bool
	boots   int
	tune    func(*Runner)
	stop    func()

	heard   sync.Mutex
	results []*jobv1.Result
	entries map[fleet.Lane]int
	notes   []Note

	// restarted tells that the outbox has got a job.RestartNotice.
	restarted atomic.Bool
}

func newMachine(t *testing.T, tune ...func(*Runner)) *machine {
	t.Helper()
	t.Parallel()
	m := &machine{t: t, dir: t.TempDir(), entries: map[fleet.Lane]int{}, tune: func(r *Runner) {
		for _, f := range tune {
			f(r)
		}
	}}
	m.start()
	t.Cleanup(func() { m.stop(); m.killAll() })
	return m
}

func (m *machine) config() Config {
	return Config{
		Dir: filepath.Join(m.dir, "runs"), Key: ownKey, Name: func() string { return "web" }, Outbox: m,
		Plan: func() job.Plan {
			return job.Plan{
				Self: job.Machine{ID: ownKey.ID(), Tags: []string{"web"}},
				Members: job.Members{Mesh: testMesh, Machines: slices.Values(make([]job.Machine, 20)), Technicians: []job.Technician{
					{Key: public(anna), Node: annasNode, Admin: true}, {Key: public(adam), Admin: true}, {Key: public(tom), Node: tomsNode},
				}},
				Authorise: func(ed25519.PublicKey, string) error {
					if m.revoked.Load() {
						return errors.New("no grant")
					}
					return nil
				},
			}
		},
		Caller: func(ctx context.Context) (identity.NodeID, bool) {
			node, ok := ctx.Value(callerKey{}).(identity.NodeID)
			return node, ok
		},
		IsController: func(node identity.NodeID) bool { return node == controller },
		User:         m.user, Helper: []string{ownProgram(), "runner.test"}, Actions: fakeActions, PerHour: 10_000,
		Note: func(n Note) {
			m.heard.Lock()
			defer m.heard.Unlock()
			m.notes = append(m.notes, n)
		},
	}
}

func (m *machine) Put(lane fleet.Lane, entry []byte) error {
	if string(entry) == job.RestartNotice {
		m.restarted.Store(true)
		return nil
	}
	res, many := &jobv1.Result{}, &jobv1.Results{}
	m.heard.Lock()
	defer m.heard.Unlock()
	m.entries[lane]++
	if lane == fleet.PolledResults {
		err := proto.Unmarshal(entry, many)
		m.results = append(m.results, many.GetResults()...)
		return err
	}
	m.results = append(m.results, res)
	return proto.Unmarshal(entry, res)
}

func (m *machine) clock() time.Time { return time.Now().Round(0).Add(time.Duration(m.ahead.Load())) }

func (m *machine) start() {
	r := New(m.config())
	r.now = m.clock
	r.boot = fmt.Sprint("boot ", m.boots)
	r.grace = 200 * time.Millisecond
	m.tune(r)
	ctx, cancel := context.WithCancel(context.Background())
	var node sync.WaitGroup
	node.Go(func() {
		if err := r.Run(ctx); err != nil {
			m.t.Error(err)
		}
	})
	m.Runner, m.stop = r, func() { cancel(); node.Wait() }
}

func (m *machine) restart() { m.stop(); m.start() }

// reboot lets so much time pass in between.
func (m *machine) reboot(off time.Duration) {
	m.stop()
	m.killAll()
	m.boots++
	m.ahead.Add(int64(off))
	m.start()
}

func (m *machine) processes() (all []*jobv1.LedgerProcess) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range m.ledger.entries {
		for _, run := range e.GetRuns() {
			if run.GetProcess() != nil {
				all = append(all, run.GetProcess())
			}
		}
	}
	return all
}

type option func(*job.Draft)

func stored(d *job.Draft) { d.Manifest.Direct = false }

func terms(t *jobv1.Terms) option { return func(d *job.Draft) { d.Manifest.Terms = t } }

func work(w *jobv1.Work) option { return func(d *job.Draft) { d.Work = w } }

func action(name string, args ...string) option {
	return work(&jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: name, Args: args}}})
}

func draft(now time.Time, script string, options ...option) job.Draft {
	d := job.Draft{
		Manifest: &jobv1.Manifest{Mesh: testMesh[:], Version: 1, Created: now.UnixMilli(), Expires: now.Add(72 * time.Hour).UnixMilli(), User: "me", Direct: true},
		Work:     &jobv1.Work{What: &jobv1.Work_Script{Script: &jobv1.Script{Text: []byte(script)}}},
		Targets:  []ed25519.PublicKey{ownKey.Public()},
	}
	for _, o := range options {
		o(&d)
	}
	return d
}

// sign makes a direct job of anna's, unless options say otherwise.
func (m *machine) sign(script string, options ...option) *job.Job {
	return must(draft(m.clock(), script, options...).Sign(anna))
}

func request(j *job.Job, run uint64) *jobv1.SubmitRequest {
	a, _ := j.Assign(ownKey.ID())
	return &jobv1.SubmitRequest{Assignment: a, Run: run}
}

// ask gives the last result of a stream, with all its output.
func (m *machine) ask(caller identity.NodeID, req *jobv1.SubmitRequest) *jobv1.Result {
	m.t.Helper()
	var res *jobv1.Result
	var out, errs []byte
	err := m.submitRun(from(waittest.Context(m.t), caller), req, func(u *jobv1.RunUpdate) error {
		if res == nil && u.GetResult() == nil || job.Over(res.GetState()) {
			m.t.Errorf("an update is out of order: %.200v", u)
		}
		if u.GetResult() != nil {
			res = proto.CloneOf(u.GetResult())
		}
		out = append(out, u.GetStdout()...)
		errs = append(errs, u.GetStderr()...)
		return nil
	})
	if err != nil {
		m.t.Fatal(err)
	}
	res.Stdout, res.Stderr = out, errs
	return res
}

// hand submits a run as the right node, without waiting for it.
func (m *machine) hand(j *job.Job, run uint64) *jobv1.Result {
	m.t.Helper()
	if j.GetDirect() {
		return m.ask(annasNode, request(j, run))
	}
	return m.ask(controller, request(j, run))
}

// follow submits a direct job and waits for its end.
func (m *machine) follow(j *job.Job) *jobv1.Result {
	m.t.Helper()
	req := request(j, 0)
	req.FollowProof = must(j.FollowProof(anna, ownKey.ID()))
	return m.ask(annasNode, req)
}

func (m *machine) cancelAs(key ed25519.PrivateKey, j *job.Job) error {
	_, err := m.Cancel(from(m.t.Context(), controller), &jobv1.CancelRunsRequest{Cancellation: must(j.Cancel(key))})
	return err
}

// ends are the final results of a job in the outbox.
func (m *machine) ends(j *job.Job) []*jobv1.Result {
	m.heard.Lock()
	defer m.heard.Unlock()
	return slices.DeleteFunc(slices.Clone(m.results), func(r *jobv1.Result) bool {
		return r.GetJob() != j.ID.String() || r.GetVersion() != j.GetVersion() || !job.Over(r.GetState())
	})
}

// end waits for the nth of them, from 1 on.
func (m *machine) end(j *job.Job, n int) *jobv1.Result {
	m.t.Helper()
	waittest.Until(m.t, "a result in the outbox", func() bool { return len(m.ends(j)) >= n })
	return m.ends(j)[n-1]
}

func (m *machine) file(name string) string {
	data, _ := os.ReadFile(filepath.Join(m.dir, name))
	return string(data)
}

func (m *machine) await(name string) string {
	m.t.Helper()
	waittest.Until(m.t, "the file "+name, func() bool { return strings.HasSuffix(m.file(name), "\n") })
	return m.file(name)
}

func (m *machine) write(name, text string) {
	m.t.Helper()
	if err := os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o600); err != nil {
		m.t.Fatal(err)
	}
}

// want checks a state, and that the reason or the hint has these words.
func (m *machine) want(res *jobv1.Result, state jobv1.State, words string) {
	m.t.Helper()
	if res.GetState() != state || !strings.Contains(res.GetReason()+"; "+res.GetHint(), words) {
		m.t.Fatalf("want %s with %q, got %.600s", state, words, res.String())
	}
}

func (m *machine) equal(got, want string) {
	m.t.Helper()
	if got != want {
		m.t.Fatalf("got %.300q, want %.300q", got, want)
	}
}

func command(argv ...string) option {
	return work(&jobv1.Work{What: &jobv1.Work_Command{Command: &jobv1.Command{Argv: argv}}})
}

const transactionGrace = 50 * time.Millisecond

func TestACancelledActionFinishesWhatItHasBegun(t *testing.T) {
	m := newMachine(t, func(r *Runner) { r.grace = transactionGrace })
	j := m.sign("", action("fake.transaction"), stored)
	m.hand(j, 0)
	m.await("started")
	if err := m.cancelAs(anna, j); err != nil {
		t.Fatal(err)
	}
	res := m.end(j, 1)
	m.want(res, cancelled, "")
	m.equal(fmt.Sprint(len(res.GetChanges())), "1")
}

func TestActions(t *testing.T) {
	m := newMachine(t)
	res := m.follow(m.sign("", action("fake.change", "cups")))
	m.equal(fmt.Sprintf("%d %s%s", res.GetExit(), res.GetStderr(), res.GetChanges()[0].GetSubject()), "1 half done\ncups")
	m.want(m.follow(m.sign("", action("fake.later"))), failed, "upgrade warren on web")
}

func script(name string, args ...string) option {
	return func(d *job.Draft) { d.Work.GetScript().Name, d.Work.GetScript().Args = name, args }
}
