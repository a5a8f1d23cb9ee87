package inventory

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

type fakeOutbox struct {
	mu    sync.Mutex
	lanes map[fleet.Lane][][]byte
	err   error
}

func (o *fakeOutbox) Put(lane fleet.Lane, entry []byte) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		o.lanes[lane] = append(o.lanes[lane], entry)
	}
	return o.err
}

func (o *fakeOutbox) lane(lane fleet.Lane) [][]byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.lanes[lane]
}

// fakeMachine is a folder that stands for a machine's files, with a collector and
// a clock. Its programs are shell scripts, which mostly point a real program at
// that folder ($ROOT).
type fakeMachine struct {
	machine
	t        *testing.T
	programs map[string]string
	cfg      Config
	outbox   *fakeOutbox
	c        *Collector
	now      time.Time
	writes   int64
	reported int // events that expect has seen
}

const (
	passwd = "root:x:0:0::/root:/bin/bash\nwww:x:33:33::/:/usr/sbin/nologin\nann:x:1000:1000::/home/ann:/bin/bash\n"
	eve    = "eve:x:1001:1001::/home/eve:/bin/sh\n"
)

func stanza(name, version string) string {
	return "Package: " + name + "\nStatus: install ok installed\nArchitecture: all\nVersion: " + version + "\nDescription: x\n Version: 0\n\n"
}

func newFakeMachine(t *testing.T) *fakeMachine {
	f := &fakeMachine{t: t, programs: map[string]string{}, outbox: &fakeOutbox{lanes: map[fleet.Lane][][]byte{}}, now: time.Now().Truncate(time.Second)}
	f.machine = machine{root: t.TempDir(), pid: 99, command: func(ctx context.Context, name string, args ...string) *exec.Cmd {
		if script, ok := f.programs[name]; ok {
			return f.shell(ctx, script, args...)
		}
		return nil
	}}
	f.cfg = Config{Dir: f.fullPath("state"), Outbox: f.outbox, Version: "1.0"}
	f.write("/etc/os-release", "PRETTY_NAME=\"Debian GNU/Linux 12 (bookworm)\"\nVERSION_ID=\"12\"\nID=debian\n")
	f.write("/etc/debian_version", "12.5\n")
	f.write("/proc/sys/kernel/osrelease", "6.1.0-18-amd64\n")
	f.write("/proc/stat", "cpu 1 2 3\nbtime 1700000000\n")
	f.write("/etc/passwd", passwd)
	f.write("/etc/group", "sudo:x:27:\n")
	f.write(dpkgStatus, stanza("nginx", "1.22"))
	return f
}

func (f *fakeMachine) shell(ctx context.Context, script string, args ...string) *exec.Cmd {
	cmd := newCommand(ctx, "sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.Dir = f.root
	cmd.Env = append(cmd.Env, "ROOT="+f.root, "PATH="+os.Getenv("PATH")+":/usr/sbin")
	return cmd
}

func (f *fakeMachine) sh(script string) {
	f.t.Helper()
	if out, err := f.shell(f.t.Context(), script).CombinedOutput(); err != nil {
		f.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// write gives each version of a file another time, however fast they follow.
func (f *fakeMachine) write(name, text string) {
	f.t.Helper()
	f.writes++
	check(f.t, os.MkdirAll(filepath.Dir(f.fullPath(name)), 0o755))
	check(f.t, os.WriteFile(f.fullPath(name), []byte(text), 0o644))
	check(f.t, os.Chtimes(f.fullPath(name), time.Time{}, f.now.Add(-time.Duration(f.writes))))
}

// boot makes a collector that has read nothing yet. Network interfaces are the
// real machine's, which other tests change.
func (f *fakeMachine) boot() {
	f.c = newCollector(f.cfg, f.machine)
	f.c.sourceWait = time.Hour
	f.c.sources = slices.DeleteFunc(f.c.sources, func(s *source) bool { return s.section == "interfaces" })
}

func (f *fakeMachine) start() {
	f.boot()
	f.after(0)
}

func (f *fakeMachine) after(d time.Duration) {
	f.now = f.now.Add(d)
	f.c.runRound(f.t.Context(), f.now, true)
}

func (f *fakeMachine) newest(lane fleet.Lane, into proto.Message) {
	f.t.Helper()
	entries := f.outbox.lane(lane)
	if len(entries) == 0 {
		f.t.Fatalf("the lane %s is empty", lane)
	}
	check(f.t, proto.Unmarshal(entries[len(entries)-1], into))
}

func (f *fakeMachine) inventory() *fleetv1.Inventory {
	f.t.Helper()
	inv := &fleetv1.Inventory{}
	f.newest(fleet.Inventory, inv)
	return inv
}

func (f *fakeMachine) unread(section string) string {
	f.t.Helper()
	for _, u := range f.inventory().GetUnread() {
		if u.GetSection() == section {
			return u.GetCause() + ": " + u.GetReason()
		}
	}
	return ""
}

func (f *fakeMachine) events() (all []*fleetv1.Event) {
	f.t.Helper()
	for _, entry := range f.outbox.lane(fleet.Events) {
		e := &fleetv1.Event{}
		check(f.t, proto.Unmarshal(entry, e))
		all = append(all, e)
	}
	return all
}

// expect checks the summaries of the events since its last call.
func (f *fakeMachine) expect(want ...string) {
	f.t.Helper()
	var got []string
	for _, e := range f.events()[f.reported:] {
		got = append(got, e.GetSummary())
	}
	f.reported += len(got)
	equal(f.t, got, want)
}

type things map[string]float64

func (f *fakeMachine) expectSeries(name string, want things) {
	f.t.Helper()
	got := things{}
	for _, s := range f.c.samplesAt(f.now) {
		if s.Name == name {
			got[s.LabelValue] = s.Value
		}
	}
	equal(f.t, got, want)
}
