package update

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/update/updatetest"
)

// fakeMachine is a private root with a fake systemd, dpkg and rpm. Its programs are
// text: a version, and how a node of it behaves.
type fakeMachine struct {
	host
	*line
	t       *testing.T
	program string
	// The job's side.
	checkpoint []byte
	changes    []*jobv1.Change

	mu sync.Mutex
	// running is the program of the node, empty while that is stopped.
	running string
	started time.Time
	starts  int
	// format is that of the installed package, and recorded its version.
	format, recorded string
	held, refuses    bool
	reach            Health
	power            context.Context
	cut              context.CancelFunc
	watching         bool
	watchers         sync.WaitGroup
}

const nodePID = 7

func programOf(version, behaviour string) string {
	return updatetest.ELF + " v" + version + " " + behaviour
}

// play runs a story on a machine with warren 1.0, which is from a package unless
// format is empty.
func play(t *testing.T, format string, story func(*fakeMachine)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m := &fakeMachine{t: t, line: &line{Store: newStore(t)}, format: format, recorded: "1.0", reach: Health{Peer: true, Controller: true}}
		m.host = host{
			root: t.TempDir(), os: "linux", arch: "amd64", run: m.command, connect: func(string) Node { return m },
			freeSpace: func(string) int64 { return math.MaxInt64 }, isLocked: func(string) bool { return false },
		}
		m.program = m.path(packageProgram)
		if format == "" {
			m.program = m.path("/opt/warren")
		}
		for _, dir := range []string{"/usr/bin", "/opt", "/usr/lib/systemd/system", "/run/systemd/system", "/proc/7", "/var/lib/rpm"} {
			must(t, os.MkdirAll(m.path(dir), 0o700))
		}
		must(t, errors.Join(
			os.WriteFile(m.program, []byte(programOf("1.0", "works")), 0o600), os.WriteFile(m.path(packageUnit), []byte(updatetest.Unit("1.0")), 0o600),
			os.Symlink(m.program, m.path("/proc/7/exe"))))
		m.boot()
		defer m.powerOff()
		story(m)
	})
}

func (m *fakeMachine) with(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

func (m *fakeMachine) boot() {
	m.with(func() {
		m.power, m.cut = context.WithCancel(context.Background())
		m.startNode()
		if fileExists(m.path(watcherWantsLink)) {
			m.startWatcher()
		}
	})
}

func (m *fakeMachine) powerOff() {
	m.cut()
	m.watchers.Wait()
}

func (m *fakeMachine) startNode() {
	m.running = read(m.program)
	m.started = time.Now()
	m.starts++
}

func (m *fakeMachine) startWatcher() {
	if m.watching {
		return
	}
	m.watching = true
	if !strings.Contains(read(watcherPath(m.program)), "works") {
		m.t.Error("the watcher is not a program that is known to work")
	}
	power := m.power
	m.watchers.Go(func() {
		if _, err := m.finishTrial(power); err != nil && power.Err() == nil {
			m.t.Errorf("watcher: %v", err)
		}
		m.with(func() { m.watching = false })
	})
}

func (m *fakeMachine) command(ctx context.Context, name string, args ...string) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch call, age := name+" "+args[0], time.Since(m.started); {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case args[0] == "version" && strings.HasSuffix(read(name), "foreign"):
		return "", errors.New("exec format error")
	case args[0] == "version" && args[1] == "--format":
		if strings.Contains(read(name), " v0.") {
			return "", errors.New("exit status 2")
		}
		return "9\n", nil
	case args[0] == "version":
		return fmt.Sprintf(`{"version": %q}`, strings.Fields(read(name))[1]), nil
	case call == "systemctl show" && strings.HasSuffix(m.running, "exits"):
		return "MainPID=0\nActiveState=failed\n", nil
	case call == "systemctl show" && strings.HasSuffix(m.running, "crashes"):
		n := int(age / (10 * time.Second))
		return fmt.Sprintf("MainPID=%d\nNRestarts=%d\n", nodePID+n, n), nil
	case call == "systemctl show":
		return fmt.Sprintf("MainPID=%d\nNRestarts=0\nActiveState=active\n", nodePID), nil
	case call == "systemctl stop":
		m.running = ""
	case call == "systemctl start" && slices.Contains(args, watcherUnitName):
		if !m.hasWatcher() {
			return "", errors.New("there is no such unit")
		}
		m.startWatcher()
	case call == "systemctl start":
		m.startNode()
	case name == "systemctl":
	case name == "journalctl":
		return "the node's last words\n", nil
	case name == "dpkg-query" && m.format == formatDeb:
		return map[bool]string{true: "hold", false: "install"}[m.held] + " installed " + m.recorded + "-1", nil
	case call == "rpm --query" && m.format == formatRPM:
		return m.recorded, nil
	case !m.refuses && (name == "dpkg" && m.format == formatDeb || name == "rpm" && m.format == formatRPM):
		p, err := Inspect(args[len(args)-1])
		m.recorded = p.Version
		return "", err
	default:
		return "", errors.New(name + ": exit status 1")
	}
	return "", nil
}

func (m *fakeMachine) Health(context.Context) (Health, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch has := func(behaviour string) bool { return strings.HasSuffix(m.running, behaviour) }; {
	case m.running == "", has("hangs"), has("exits"), has("freezes") && time.Since(m.started) > 5*time.Second:
		return Health{}, errors.New("no node is running")
	case has("alone"):
		return Health{}, nil
	}
	return m.reach, nil
}

func (*fakeMachine) Logs() (log, crashes string) { return "", "" }

// release uploads a version in all formats.
func (m *fakeMachine) release(version, program string) *jobv1.Action {
	var all []Package
	for _, data := range [][]byte{updatetest.Deb(version, "amd64", program), updatetest.RPM(version, "x86_64", program), updatetest.Tarball(version, program)} {
		p, err := inspect(m.t, data)
		must(m.t, errors.Join(err, upload(m.t, m.line, data)))
		all = append(all, p)
	}
	a, err := Request(all, false)
	must(m.t, err)
	return a
}

// job runs the action, or resumes it, and gives all that it has said.
func (m *fakeMachine) job(ctx context.Context, a *jobv1.Action, resumed []byte) string {
	var out bytes.Buffer
	err := m.runAction(ctx, job.Call{
		Action: a, Stdout: &out, Stderr: &out, Resumed: resumed, Changed: func(c *jobv1.Change) { m.changes = append(m.changes, c) },
		Checkpoint: func(state []byte) error { m.checkpoint = state; return nil },
	})
	if err != nil {
		fmt.Fprintln(&out, "failed:", err)
	}
	return out.String()
}

func (m *fakeMachine) says(a *jobv1.Action, want string) {
	m.t.Helper()
	if said := m.job(m.t.Context(), a, nil); !strings.Contains(said, want) {
		m.t.Errorf("the job says %q, want %q", said, want)
	}
}

// at checks that all of the machine is at one version, and that nothing is left over.
func (m *fakeMachine) at(version string) {
	m.t.Helper()
	m.watchers.Wait()
	if want := programOf(version, "works"); m.running != want || read(m.program) != want {
		m.t.Errorf("%q runs and %q is installed, want %s", m.running, read(m.program), version)
	}
	if unit := read(m.path(packageUnit)); m.format != "" && (m.recorded != version || unit != updatetest.Unit(version)) {
		m.t.Errorf("%s is recorded with %q, want %s", m.recorded, unit, version)
	}
	must(m.t, filepath.WalkDir(m.root, func(name string, d fs.DirEntry, err error) error {
		if err == nil && (strings.HasPrefix(d.Name(), ".") || d.Name() == watcherUnitName) {
			m.t.Errorf("%s is left", name)
		}
		return err
	}))
}
