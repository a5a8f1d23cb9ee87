//go:build unix

package system

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"warren/internal/testing/faulttest"
	"warren/internal/testing/porttest"
	"warren/internal/testing/restictest"
	"warren/internal/testing/waittest"
	"warren/session/sessiontest"
	"warren/test/harness"
)

// timeout bounds every wait: other tests share the machine.
const timeout = waittest.Patience

// workspace is a folder with a short name, since the paths of sockets are bounded.
var workspace string

// binaries are the builds of this tree.
var binaries harness.Binaries

func TestMain(m *testing.M) {
	sessiontest.PlainLogin()
	if !harness.Race {
		waittest.SetMinParallel(4) // a test mostly waits for its nodes
	}

	var err error
	if workspace, err = os.MkdirTemp("", "warren-test"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(workspace)
	if binaries, err = harness.InstallBinaries(context.Background(), workspace); err != nil {
		panic(err)
	}
	m.Run()
}

// mesh holds the machines of one test.
type mesh struct {
	t   *testing.T
	exe string
	old bool // exe is the first release, which has no --person
	dir string

	mu       sync.Mutex
	machines map[string]*daemon
	// started has all nodes, also those that a restart has replaced.
	started []*harness.Process
}

// daemon is a state folder and the node that was last started on it.
type daemon struct {
	mesh *mesh
	name string
	dir  string
	port int
	exe  string   // the binary, if it differs from the mesh's
	env  []string // added to the test's environment

	mu   sync.Mutex
	proc *harness.Process
}

func newMesh(t *testing.T) *mesh {
	t.Helper()
	dir, err := os.MkdirTemp(workspace, "m") //nolint:usetesting // short names, for sockets; workspace is removed as a whole
	if err != nil {
		t.Fatal(err)
	}
	m := &mesh{t: t, exe: binaries.Node, dir: dir, machines: map[string]*daemon{}}
	t.Cleanup(m.end)
	return m
}

// end kills the nodes, fails the test if one has crashed, and prints the logs of a failed test.
func (m *mesh) end() {
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, p := range m.started {
		p.Kill()
		if err := p.CheckForCrash(); err != nil {
			m.t.Error(err)
		}
	}
	for name, one := range m.machines {
		if m.t.Failed() && one.proc != nil {
			m.t.Logf("%s said:\n%s", name, one.proc.Output())
		}
	}
}

// check ends the test if err is not nil.
func (m *mesh) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// at is the machine of that name; it need not exist yet.
func (m *mesh) at(name string) *daemon {
	m.mu.Lock()
	defer m.mu.Unlock()
	if o := m.machines[name]; o != nil {
		return o
	}
	o := &daemon{mesh: m, name: name, dir: filepath.Join(m.dir, name), port: porttest.Port(m.t)}
	m.machines[name] = o
	return o
}

// machine returns the machine with the binary and the environment that it has now.
func (o *daemon) machine() harness.Machine {
	chosen := binaries
	if exe := cmp.Or(o.exe, o.mesh.exe); exe != binaries.Node {
		chosen = harness.Binaries{Node: exe}
	}

	addEnvironment := func(cmd *exec.Cmd) {
		cmd.Env = append(cmd.Env, "WARREN_RESTIC="+restictest.Folder())
		if testing.Short() || harness.Race { // a node that starts collects garbage all the time, to stay small
			cmd.Env = append(cmd.Env, "GOGC=400")
		}
		cmd.Env = append(cmd.Env, o.env...)
	}
	return harness.Machine{Name: o.name, Dir: o.dir, Port: o.port, Binaries: chosen, Prepare: addEnvironment}
}

func (o *daemon) command(ctx context.Context, args ...string) *exec.Cmd {
	return o.machine().Command(ctx, args...)
}

// run runs a command to its end, whatever its exit code is.
func (o *daemon) run(args ...string) harness.Result {
	o.mesh.t.Helper()
	r, err := o.machine().Run(waittest.Context(o.mesh.t), args...)
	o.mesh.check(err)
	return r
}

// must runs a verb that has to work.
func (o *daemon) must(args ...string) string {
	o.mesh.t.Helper()
	r := o.run(args...)
	if r.Code != 0 {
		o.mesh.t.Fatalf("%s: warren %s: %v", o.name, strings.Join(args, " "), r)
	}
	return r.Stdout
}

// refused runs a verb that has to end with code and these words.
func (o *daemon) refused(code int, words string, args ...string) {
	o.mesh.t.Helper()
	r := o.run(args...)
	if r.Code != code || !strings.Contains(r.Stderr, words) || strings.Count(r.Stderr, "warren: ") != 1 {
		o.mesh.t.Errorf("%s: warren %s: %v\nwant %d and one sentence with %q", o.name, strings.Join(args, " "), r, code, words)
	}
}

// read runs a verb with --json and reads what it prints.
func read[T any](o *daemon, args ...string) T {
	o.mesh.t.Helper()
	var v T
	o.mesh.check(o.machine().Ask(waittest.Context(o.mesh.t), &v, args...))
	return v
}

// until repeats a check until it holds, which has to be within limit. It slows down to four
// checks a second, since a verb makes several calls and a controller allows a member 20 a second.
func until(t *testing.T, limit time.Duration, what string, holds func() bool) {
	t.Helper()
	began := time.Now()
	next := began
	waittest.Until(t, what, func() bool {
		if time.Now().Before(next) {
			return false
		}
		next = time.Now().Add(min(time.Since(began)/2, time.Second/4))
		return holds()
	})
	inTime(t, limit, began, what)
}

// inTime holds what the product promises in seconds. Where other tests share
// the machine, and real processes do the work, the clock is no judge: make soak
// looks at it.
func inTime(t *testing.T, limit time.Duration, began time.Time, what string) {
	t.Helper()
	took := time.Since(began)
	if took > limit && os.Getenv(faulttest.Soak) != "" {
		t.Errorf("%s: after %s, want %s at most", what, took, limit)
	}
}

// begin starts the machine's node and does not wait for it.
func (o *daemon) begin() *harness.Process {
	o.mesh.t.Helper()
	p, err := o.machine().StartNode()
	if err != nil {
		o.mesh.t.Errorf("start %s: %v", o.name, err)
	}

	o.mesh.mu.Lock()
	o.mesh.started = append(o.mesh.started, p)
	o.mesh.mu.Unlock()

	o.mu.Lock()
	defer o.mu.Unlock()
	o.proc = p
	return p
}

// process returns the node that was last started.
func (o *daemon) process() *harness.Process {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.proc
}

// up starts the node and waits until it is ready.
func (o *daemon) up() {
	o.mesh.t.Helper()
	o.begin()
	o.starts()
}

// starts waits until the node that was begun is ready.
func (o *daemon) starts() {
	o.mesh.t.Helper()
	o.mesh.check(o.process().WaitUntilReady(waittest.Context(o.mesh.t)))
}

// crash is a power cut, as far as a process can have one.
func (o *daemon) crash() { o.process().Kill() }

// stop ends the node in order.
func (o *daemon) stop() {
	o.mesh.t.Helper()
	o.mesh.check(o.process().Stop(waittest.Context(o.mesh.t)))
}

// found makes the mesh's first machine, hq, and waits until it leads.
func (m *mesh) found() *daemon {
	m.t.Helper()
	hq := m.at("hq")
	m.check(hq.machine().CreateMesh(waittest.Context(m.t), "story"))
	hq.up()
	hq.leads()
	return hq
}

func (o *daemon) leads() {
	o.mesh.t.Helper()
	until(o.mesh.t, timeout, o.name+" leads", func() bool {
		return read[struct{ Leader string }](o, "status").Leader == "hq"
	})
}

// join lets a machine in by an invite that by makes with the flags given.
func (m *mesh) join(by *daemon, name string, flags ...string) *daemon {
	m.t.Helper()
	o := m.at(name)
	ctx := waittest.Context(m.t)
	if m.old {
		link, err := by.machine().Invite(ctx, flags...)
		m.check(err)
		m.check(o.machine().JoinByLink(ctx, by.machine(), link))
	} else {
		m.check(o.machine().Join(ctx, by.machine(), flags...))
	}
	o.up()
	return o
}
