package update

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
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
	"warren/fleet/probation"
	"warren/fleet/update/updatetest"
)

// fakeWindows is a Program Files folder with a fake service control manager. Its programs
// are text: a version, and how a node of it behaves.
type fakeWindows struct {
	host
	*line
	t             *testing.T
	program, logs string
	checkpoint    []byte
	// before is called ahead of each change to a service but the watcher's start.
	before func()

	mu sync.Mutex
	// running is the program of the node, empty while that is stopped.
	running          string
	pid              int
	started          time.Time
	enabled, watched bool
	power            context.Context
	cut              context.CancelFunc
	watchers         sync.WaitGroup
}

func exeOf(version, behaviour string) string { return updatetest.PE + " v" + version + " " + behaviour }

func read(name string) string {
	data, _ := os.ReadFile(name)
	return string(data)
}

// playWindows runs a story on a machine with warren 1.0.
func playWindows(t *testing.T, root string, story func(*fakeWindows)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &fakeWindows{t: t, line: &line{Store: newStore(t)}, logs: t.TempDir(), before: func() {}}
		w.host = host{
			root: root, os: "windows", arch: "amd64", services: w, connect: func(string) Node { return w },
			freeSpace: func(string) int64 { return math.MaxInt64 },
			run: func(_ context.Context, name string, _ ...string) (string, error) {
				return fmt.Sprintf(`{"version": %q}`, strings.Fields(read(name))[1]), nil
			},
		}
		w.program = w.path("warren/warren.exe")
		w.boot(diskImage{files: map[string]string{w.program: exeOf("1.0", "works")}})
		defer w.powerOff()
		story(w)
	})
}

// disk is what outlasts a power failure.
type diskImage struct {
	files      map[string]string
	enabled    bool
	checkpoint []byte
}

func (w *fakeWindows) disk() diskImage {
	d := diskImage{map[string]string{}, w.enabled, w.checkpoint}
	_ = filepath.WalkDir(w.root, func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			d.files[name] = read(name)
		}
		return nil
	})
	return d
}

func (w *fakeWindows) boot(d diskImage) {
	must(w.t, os.RemoveAll(w.path("warren")))
	for name, content := range d.files {
		must(w.t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o600)))
	}
	w.power, w.cut = context.WithCancel(context.Background())
	w.running = ""
	w.enabled = d.enabled
	w.checkpoint = d.checkpoint
	_, _ = w.start(nodeService), w.start(watcherService) // either may be missing
}

func (w *fakeWindows) powerOff() {
	w.cut()
	w.watchers.Wait()
}

func (w *fakeWindows) is(behaviour string) bool { return strings.HasSuffix(w.running, behaviour) }

func (w *fakeWindows) query(name string) (scmStatus, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch old := time.Since(w.started) > 5*time.Second; {
	case name == watcherService && !w.enabled && !w.watched:
		return scmStatus{}, fs.ErrNotExist
	case name == watcherService:
		return scmStatus{startsAtBoot: w.enabled}, nil
	case w.is("exits"):
		return scmStatus{stopped: true, gaveUp: true}, nil
	case w.is("crashes") && old:
		w.running = ""
		_ = appendToFile(filepath.Join(w.logs, "crash"), []byte("panic: why\n"+strings.Repeat("a frame\n", 100)))
	case w.is("recovers") && old: // before anybody has seen it stopped
		w.pid++
		w.started = time.Now()
	}
	if w.running == "" {
		return scmStatus{stopped: true}, nil
	}
	return scmStatus{pid: w.pid, command: []string{w.program, "up", "--service"}}, nil
}

func (w *fakeWindows) start(name string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if name == watcherService {
		return w.startWatcher()
	}
	w.before()
	switch {
	case w.running != "":
		return nil
	case !fileExists(w.program), strings.HasSuffix(read(w.program), "is-no-service"):
		return errors.New("no answer")
	}
	w.running = read(w.program)
	w.pid++
	w.started = time.Now()
	return appendToFile(filepath.Join(w.logs, "log"), []byte("started"+strings.TrimPrefix(w.running, updatetest.PE)+"\n"))
}

func (w *fakeWindows) startWatcher() error {
	if !w.enabled {
		return fs.ErrNotExist
	}
	if w.watched {
		return nil
	}
	w.watched = true
	if !strings.HasSuffix(read(watcherPath(w.program)), "works") {
		w.t.Error("the watcher is not a program that is known to work")
	}
	power := w.power
	w.watchers.Go(func() {
		if _, err := w.finishTrial(power); err != nil && power.Err() == nil {
			w.t.Errorf("watcher: %v", err)
		}
		w.change(func() { w.watched = false })
	})
	return nil
}

func (w *fakeWindows) change(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.before()
	do()
}

func (w *fakeWindows) stop(context.Context, string) error {
	w.change(func() { w.running = "" })
	return nil
}

func (w *fakeWindows) install(_, _, _ string) error {
	w.change(func() { w.enabled = true })
	return nil
}

func (w *fakeWindows) uninstall(string) error {
	w.change(func() { w.enabled = false })
	return nil
}

func (w *fakeWindows) processImage(int) (string, error) { return w.program, nil }

func (*fakeWindows) makePrivateDir(dir string) error { return os.MkdirAll(dir, 0o700) }

func (w *fakeWindows) Logs() (log, crashes string) {
	return filepath.Join(w.logs, "log"), filepath.Join(w.logs, "crash")
}

func (w *fakeWindows) Health(context.Context) (Health, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running == "" || w.is("hangs") || w.is("exits") {
		return Health{}, errors.New("no node is running")
	}
	return Health{Peer: !w.is("alone")}, nil
}

// release uploads a version for Linux and Windows.
func (w *fakeWindows) release(version, behaviour string) *jobv1.Action {
	var all []Package
	for _, data := range [][]byte{updatetest.Deb(version, "amd64", "for Linux"), updatetest.Zip(version, exeOf(version, behaviour))} {
		p, err := inspect(w.t, data)
		must(w.t, errors.Join(err, upload(w.t, w.line, data)))
		all = append(all, p)
	}
	a, err := Request(all, false)
	must(w.t, err)
	return a
}

// job runs the action, or without one resumes it, and gives all that it has said.
func (w *fakeWindows) job(a *jobv1.Action) string {
	var out bytes.Buffer
	c := job.Call{Action: a, Stdout: &out, Stderr: &out, Changed: func(*jobv1.Change) {}, Checkpoint: func(state []byte) error { w.checkpoint = state; return nil }}
	if a == nil {
		c.Resumed = w.checkpoint
	}
	if err := w.runAction(w.t.Context(), c); err != nil {
		fmt.Fprintln(&out, "failed:", err)
	}
	return out.String()
}

func (w *fakeWindows) says(a *jobv1.Action, want string) {
	w.t.Helper()
	if said := w.job(a); !strings.Contains(said, want) {
		w.t.Errorf("the job says %q, want %q", said, want)
	}
}

// at checks that the machine is at one version, and that nothing is left over.
func (w *fakeWindows) at(version string) {
	w.t.Helper()
	w.watchers.Wait()
	if want := exeOf(version, "works"); w.running != want || read(w.program) != want || w.enabled {
		w.t.Errorf("%q runs and %q is installed, want %s; the watcher is enabled: %t", w.running, read(w.program), version, w.enabled)
	}
	if left, _ := os.ReadDir(filepath.Dir(w.program)); len(left) != 2 {
		w.t.Errorf("%v are left, want the program and the folder of updates", left)
	}
}

func TestWindowsUpdateAndRollback(t *testing.T) {
	for behaviour, why := range map[string]string{
		"exits": "exited with an error", "crashes": "crashed 3 times", "recovers": "crashed 3 times", "is-no-service": "could not be started (no answer)",
		"hangs": "did not start and answer within 120 s", "alone": "reached no other member within 120 s",
	} {
		playWindows(t, t.TempDir(), func(w *fakeWindows) {
			w.says(w.release("1.1", behaviour), "failed: rolled back to v1.0: warren 1.1 "+why+"\n")
			w.at("1.0")
			a := w.release("1.2", "works")
			w.says(a, "warren was updated to 1.2.")
			w.says(a, "already at 1.2")
			w.at("1.2")
		})
	}
}

func TestWindowsResultHasTheNewLogAndTheCauseOfTheCrash(t *testing.T) {
	playWindows(t, t.TempDir(), func(w *fakeWindows) {
		want := strings.Repeat("started v1.1 crashes\n", probation.MaxRestarts) + "panic: why\n" + strings.Repeat("a frame\n", logLines-1) + "failed: "
		if said := w.job(w.release("1.1", "crashes")); !strings.HasPrefix(said, want) {
			t.Errorf("the job says %q, want %q", said, want)
		}
	})
}

func TestWindowsGoesOnAfterOneKill(t *testing.T) {
	playWindows(t, t.TempDir(), func(w *fakeWindows) {
		time.AfterFunc(probation.Steady/2, func() { _ = w.stop(w.t.Context(), nodeService) })
		w.says(w.release("1.1", "works"), "updated to 1.1")
		w.at("1.1")
	})
}

// The old version must not pass the probation in the new one's place.
func TestWindowsRestartsTheOldProgramDuringTheSwap(t *testing.T) {
	playWindows(t, t.TempDir(), func(w *fakeWindows) {
		var once sync.Once
		w.before = func() {
			if w.running == "" {
				once.Do(func() { w.running = exeOf("1.0", "works") })
			}
		}
		w.says(w.release("1.1", "hangs"), "rolled back")
		w.at("1.0")
	})
}

func TestWindowsPowerFailureAtEveryStep(t *testing.T) {
	for _, behaviour := range []string{"works", "crashes"} {
		root := t.TempDir()
		var moments []diskImage
		playWindows(t, root, func(w *fakeWindows) {
			w.before = func() {
				d := w.disk()
				if d.checkpoint == nil {
					return
				}
				moments = append(moments, d)
				if trial, _ := w.loadTrial(); trial.Phase == onProbation && fileExists(previousPath(w.program)) { // between two renames
					d.files = maps.Clone(d.files)
					d.files[w.program+".x.old"] = d.files[w.program]
					delete(d.files, w.program)
					moments = append(moments, d)
				}
			}
			w.job(w.release("1.1", behaviour))
		})
		ends := map[string]bool{}
		for i, d := range moments {
			playWindows(t, root, func(w *fakeWindows) {
				w.boot(d)
				said, end := w.job(nil), "1.0"
				if strings.Contains(said, "updated to 1.1") {
					end = "1.1"
				} else if !strings.Contains(said, "rolled back") && (d.enabled || !strings.Contains(said, "was interrupted")) {
					t.Errorf("%s, moment %d: %s", behaviour, i, said)
				}
				ends[end] = true
				w.at(end)
			})
		}
		if !ends["1.0"] || ends["1.1"] != (behaviour == "works") || !slices.ContainsFunc(moments, func(d diskImage) bool { return len(d.files[filepath.Join(root, "warren", "warren.exe")]) == 0 }) {
			t.Errorf("a version that %s ends at %v after %d moments", behaviour, ends, len(moments))
		}
	}
}

func TestWindowsNeedsRoomForItsCopies(t *testing.T) {
	playWindows(t, t.TempDir(), func(w *fakeWindows) {
		w.host.freeSpace = func(dir string) int64 {
			if dir == w.workDir() {
				return math.MaxInt64
			}
			return reservedSpace + 3*fileSize(w.program) - 1
		}
		w.says(w.release("1.1", "works"), "nothing was changed: the update needs")
		w.at("1.0")
	})
}

func TestWindowsRefusals(t *testing.T) {
	playWindows(t, t.TempDir(), func(w *fakeWindows) {
		a, linuxOnly := w.release("1.1", "works"), w.release("1.1", "works")
		delete(linuxOnly.GetOptions(), "windowsamd64.tar")
		for why, r := range map[string]*Refusal{
			"":                               w.checkAdmission(w.t.Context(), a, w.pid),
			"not run as the Windows service": w.checkAdmission(w.t.Context(), a, w.pid+1),
			"no amd64 zip package":           w.checkAdmission(w.t.Context(), linuxOnly, w.pid),
			"newer than 0.9":                 w.checkAdmission(w.t.Context(), w.release("0.9", "works"), w.pid),
		} {
			if (r == nil) != (why == "") || r != nil && !strings.Contains(r.Reason, why) {
				t.Errorf("%v, want %q", r, why)
			}
		}
	})
}
