//go:build unix

package node_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"warren/internal/faulttest"
	"warren/internal/porttest"
	"warren/internal/restictest"
	"warren/internal/waittest"
	"warren/session/sessiontest"
)

// patience bounds every wait: other tests share the machine.
const patience = waittest.Patience

// builtBinary names a program that is built already: by make, or by the test that
// runs this one in a process of its own.
const builtBinary = "WARREN_TEST_BINARY"

// binary is the real program, built once and for all tests.
var binary = sync.OnceValues(func() (string, error) {
	if exe := os.Getenv(builtBinary); exe != "" {
		return exe, nil
	}
	args := []string{"build", "-ldflags=-s -w", "-o", filepath.Join(workspace, "warren")}
	if race {
		args = append(args, "-race")
	}
	out, err := exec.Command("go", append(args, "warren/cmd/warren")...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("build: %w\n%s", err, out)
	}
	return filepath.Join(workspace, "warren"), nil
})

// workspace is a folder with a short name: sockets' paths are bounded.
var workspace string

func TestMain(m *testing.M) {
	sessiontest.PlainLogin()
	if !race {
		waittest.Together(4) // a story mostly waits for its nodes
	}
	var err error
	if workspace, err = os.MkdirTemp("", "warren-story"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	_ = os.RemoveAll(workspace)
	os.Exit(code)
}

// mesh is one story's machines.
type mesh struct {
	t   *testing.T
	exe string
	old bool // exe is of an earlier version
	dir string

	mu       sync.Mutex
	machines map[string]*daemon
}

// daemon is a state folder and, while it is up, a process.
type daemon struct {
	mesh *mesh
	name string
	dir  string
	port int
	exe  string   // the program, where it is another than the mesh's
	env  []string // beyond the test's own

	mu   sync.Mutex
	proc *process
}

type process struct {
	cmd  *exec.Cmd
	done chan struct{} // closed when it has ended

	mu   sync.Mutex
	said bytes.Buffer
}

func (p *process) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.said.Write(b)
}

func (p *process) text() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.said.String()
}

func newMesh(t *testing.T) *mesh {
	t.Helper()
	exe, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp(workspace, "m") //nolint:usetesting // short names, for sockets; workspace is removed as a whole
	if err != nil {
		t.Fatal(err)
	}
	m := &mesh{t: t, exe: exe, dir: dir, machines: map[string]*daemon{}}
	t.Cleanup(m.end)
	return m
}

// end kills what still runs, and says what the machines had to say where the
// test failed or they had a defect.
func (m *mesh) end() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, one := range m.machines {
		p := one.proc
		if p == nil {
			continue
		}
		_ = p.cmd.Process.Kill()
		<-p.done
		if m.t.Failed() {
			m.t.Logf("%s said:\n%s", name, p.text())
		}
		one.defects(p)
	}
}

func (o *daemon) defects(p *process) {
	for _, word := range []string{"DATA RACE", "panic:", "fatal error:"} {
		if strings.Contains(p.text(), word) {
			o.mesh.t.Errorf("%s has a defect:\n%s", o.name, p.text())
			return
		}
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

// result is how a verb ended.
type result struct {
	code     int
	out, err string
}

func (r result) String() string {
	return fmt.Sprintf("exit code %d\nstdout: %s\nstderr: %s", r.code, r.out, r.err)
}

func (o *daemon) command(ctx context.Context, args ...string) *exec.Cmd {
	exe := o.exe
	if exe == "" {
		exe = o.mesh.exe
	}
	cmd := exec.CommandContext(ctx, exe, append([]string{"--state", o.dir}, args...)...)
	cmd.Env = append(os.Environ(), "GORACE=atexit_sleep_ms=0 halt_on_error=1", "WARREN_STATE=", "WARREN_RESTIC="+restictest.Folder())
	if testing.Short() { // a node that starts collects garbage all the time, to stay small
		cmd.Env = append(cmd.Env, "GOGC=400")
	}
	cmd.Env = append(cmd.Env, o.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	endWithTest(cmd.SysProcAttr)
	return cmd
}

// run runs a verb to its end, whatever that is. Where an older controller's rate limit turns
// it away, which hides the answer that the test is about, it runs again after a pause.
func (o *daemon) run(args ...string) result {
	o.mesh.t.Helper()
	r := o.runOnce(args...)
	for pause := time.Second; strings.Contains(r.out+r.err, "sends too many requests") && pause < 20*time.Second; pause *= 2 {
		time.Sleep(pause)
		r = o.runOnce(args...)
	}
	return r
}

func (o *daemon) runOnce(args ...string) result {
	o.mesh.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := o.command(ctx, args...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	r := result{out: out.String(), err: errs.String()}
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		o.mesh.t.Fatalf("%s: warren %s does not end\n%v", o.name, strings.Join(args, " "), r)
	case errors.As(err, &exit):
		r.code = exit.ExitCode()
	case err != nil:
		o.mesh.t.Fatal(err)
	}
	return r
}

// must runs a verb that has to work.
func (o *daemon) must(args ...string) string {
	o.mesh.t.Helper()
	r := o.run(args...)
	if r.code != 0 {
		o.mesh.t.Fatalf("%s: warren %s: %v", o.name, strings.Join(args, " "), r)
	}
	return r.out
}

// refused runs a verb that has to end with code and these words.
func (o *daemon) refused(code int, words string, args ...string) {
	o.mesh.t.Helper()
	r := o.run(args...)
	if r.code != code || !strings.Contains(r.err, words) || strings.Count(r.err, "warren: ") != 1 {
		o.mesh.t.Errorf("%s: warren %s: %v\nwant %d and one sentence with %q", o.name, strings.Join(args, " "), r, code, words)
	}
}

// read runs a verb with --json and reads what it prints.
func read[T any](o *daemon, args ...string) T {
	o.mesh.t.Helper()
	var v T
	if err := json.Unmarshal([]byte(o.must(append([]string{"--json"}, args...)...)), &v); err != nil {
		o.mesh.t.Fatalf("%s: warren %s: %v", o.name, strings.Join(args, " "), err)
	}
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
func (o *daemon) begin() *process {
	o.mesh.t.Helper()
	cmd := o.command(context.Background(), "up", "--loopback", "--listen", ":"+strconv.Itoa(o.port))
	p := &process{cmd: cmd, done: make(chan struct{})}
	cmd.Stderr = p
	if err := cmd.Start(); err != nil {
		o.mesh.t.Errorf("start %s: %v", o.name, err)
		close(p.done)
		return p
	}
	go func() { // ends with the process
		_ = cmd.Wait()
		close(p.done)
	}()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.proc = p
	return p
}

func (p *process) ready() bool {
	return strings.HasPrefix(p.text(), "ready\n") || strings.Contains(p.text(), "\nready\n")
}

func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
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
	o.mu.Lock()
	p := o.proc
	o.mu.Unlock()
	until(o.mesh.t, patience, o.name+" is ready or has ended", func() bool { return p.ready() || p.ended() })
	if !p.ready() {
		o.mesh.t.Fatalf("%s does not start:\n%s", o.name, p.text())
	}
}

// crash is a power cut, as far as a process can have one.
func (o *daemon) crash() {
	o.mu.Lock()
	p := o.proc
	o.mu.Unlock()
	_ = p.cmd.Process.Kill()
	<-p.done
	o.defects(p)
}

// stop ends the node in order.
func (o *daemon) stop() {
	o.mesh.t.Helper()
	p := o.proc
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		o.mesh.t.Fatal(err)
	}
	select {
	case <-p.done:
	case <-time.After(patience):
		o.mesh.t.Fatalf("%s does not stop:\n%s", o.name, p.text())
	}
	if code := p.cmd.ProcessState.ExitCode(); code != 0 {
		o.mesh.t.Errorf("%s stopped with %d:\n%s", o.name, code, p.text())
	}
	o.defects(p)
}

// found makes the mesh's first machine, hq, and waits until it leads.
func (m *mesh) found() *daemon {
	m.t.Helper()
	hq := m.at("hq")
	hq.must("init", "--name", "story", "--node", "hq")
	hq.up()
	hq.leads()
	return hq
}

func (o *daemon) leads() {
	o.mesh.t.Helper()
	until(o.mesh.t, patience, o.name+" leads", func() bool {
		return read[struct{ Leader string }](o, "status").Leader == "hq"
	})
}

// join lets a machine in by an invite that by makes with the flags given.
func (m *mesh) join(by *daemon, name string, flags ...string) *daemon {
	m.t.Helper()
	o := m.at(name)
	link := read[struct{ Link string }](by, append([]string{"invite"}, flags...)...).Link
	args := []string{"join", link, "--name", name, "--yes", "--no-wait"}
	if slices.Contains(flags, "technician") && !m.old {
		args = append(args, "--person", name) // and not who runs the tests
	}
	claim := read[struct{ ID string }](o, args...)
	by.must("approve", claim.ID, "--yes")
	o.up()
	return o
}
