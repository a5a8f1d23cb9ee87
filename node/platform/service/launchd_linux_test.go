package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/internal/testing/needtest"
	"warren/node/fault"
	"warren/node/platform"
)

// fakeLaunchd stands in for launchd, which only macOS has. Like the real one, it loads no
// daemon that is disabled or loaded already, and unloads one only after a while.
type fakeLaunchd struct {
	launchd
	t                          *testing.T
	isLoaded, enabled, running bool
	// lingering counts the calls of print that still find a daemon after its bootout.
	lingering int
	starts    int
	unloads   int
	// blocked is a daemon that the owner has switched off under Login Items.
	blocked bool
}

func newFakeLaunchd(t *testing.T) *fakeLaunchd {
	f := &fakeLaunchd{t: t}
	f.launchd = launchd{root: t.TempDir(), launchctl: f.answer}
	return f
}

func (f *fakeLaunchd) answer(_ context.Context, args ...string) (string, error) {
	failure := errors.New("exit status 5")
	switch strings.Join(args, " ") {
	case "enable system/warren":
		f.enabled = true
	case "bootstrap system /Library/LaunchDaemons/warren.plist":
		if f.isLoaded || f.lingering > 0 || !f.enabled || f.blocked {
			return "Bootstrap failed: 5: Input/output error\n", failure
		}
		f.isLoaded = true
	case "kickstart system/warren":
		if !f.isLoaded {
			return "Could not find service\n", failure
		}
		if !f.running {
			f.starts++
		}
		f.running = true
	case "kickstart -k system/warren":
		f.running = true
		f.starts++
	case "bootout system/warren":
		f.unloads++
		f.isLoaded = false
		f.running = false
		f.lingering = 3
	case "print system/warren":
		switch {
		case f.running:
			return "system/warren = {\n\tstate = running\n\tpid = 412\n}\n", nil
		case f.lingering > 0:
			f.lingering--
		case !f.isLoaded:
			return "Could not find service\n", failure
		}
		return "system/warren = {\n\tstate = not running\n\tlast exit code = 0\n}\n", nil
	default:
		f.t.Errorf("launchctl was called with %q", args)
	}
	return "", nil
}

// installVersion installs a program whose file holds version.
func (f *fakeLaunchd) installVersion(version string, dir platform.Dir, now bool) (bool, error) {
	program := filepath.Join(f.t.TempDir(), "warren")
	if err := os.WriteFile(program, []byte(version), 0o600); err != nil {
		f.t.Fatal(err)
	}
	return f.installDaemon(f.t.Context(), program, dir, now)
}

func TestPropertyListAsPythonReadsIt(t *testing.T) {
	t.Parallel()
	needtest.Programs(t, "python3")
	const dir = `/Volumes/R&D <"Büro's"> 100%s/warren`
	python := exec.CommandContext(t.Context(), "python3", "-c", "import json, plistlib, sys; print(json.dumps(plistlib.loads(sys.stdin.buffer.read())))")
	python.Stdin = strings.NewReader(propertyList(dir))
	printed, err := python.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, printed)
	}
	var got map[string]any
	if err := json.Unmarshal(printed, &got); err != nil {
		t.Fatal(err)
	}
	want := map[string]any{
		"Label":            "warren",
		"ProgramArguments": []any{"/Library/warren/warren", "--state", dir, "up", "--service"},
		"RunAtLoad":        true, "KeepAlive": map[string]any{"SuccessfulExit": false},
		"ExitTimeOut": 20.0, "AbandonProcessGroup": true, "ProcessType": "Interactive",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestDaemonIsInstalledUpgradedAndRemoved(t *testing.T) {
	t.Parallel()
	f := newFakeLaunchd(t)
	dir := platform.Dir(filepath.Join(t.TempDir(), "R&D"))
	for _, step := range []struct {
		what, version       string
		dir                 platform.Dir
		down, now, isChange bool
		starts, unloads     int
	}{
		{what: "without --now", version: "0", dir: "/first", isChange: true},
		{what: "the first start", version: "0", dir: "/first", now: true, starts: 1},
		{what: "nothing new", version: "0", dir: "/first", now: true, starts: 1},
		{what: "after warren down", version: "0", dir: "/first", down: true, now: true, starts: 2},
		{what: "an upgrade", version: "1", dir: "/first", now: true, isChange: true, starts: 3},
		{what: "an upgrade without --now", version: "2", dir: "/first", isChange: true, starts: 4},
		{what: "another state folder", version: "2", dir: dir, now: true, isChange: true, starts: 5, unloads: 1},
	} {
		f.running = f.running && !step.down
		changed, err := f.installVersion(step.version, step.dir, step.now)
		if err != nil || changed != step.isChange || f.starts != step.starts || f.unloads != step.unloads || f.isRunning(t.Context()) != (step.starts > 0) {
			t.Fatalf("%s: changed %v, %d starts, %d unloads, running %v: %v", step.what, changed, f.starts, f.unloads, f.running, err)
		}
	}
	program, _ := os.ReadFile(f.rootedPath(daemonProgram))
	info, err := os.Stat(f.rootedPath(daemonProgram))
	if err != nil || string(program) != "2" || info.Mode() != 0o755 {
		t.Errorf("the installed program holds %q: %v, %v", program, info, err)
	}

	if err := errors.Join(dir.Create(), os.WriteFile(dir.HolderSocket(), nil, 0o600), f.uninstallDaemon(t.Context())); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{f.rootedPath(daemonFile), f.rootedPath(daemonFolder), f.rootedPath(pathsFile), dir.HolderSocket()} {
		if _, err := os.Lstat(path); err == nil {
			t.Errorf("%s is left", path)
		}
	}
	if err := dir.Check(); err != nil || f.isLoaded {
		t.Errorf("loaded %v; the state folder: %v", f.isLoaded, err)
	}
}

func TestDaemonThatCannotBeInstalled(t *testing.T) {
	t.Parallel()
	f := newFakeLaunchd(t)
	f.blocked = true
	_, err := f.installVersion("1", "/var/lib/warren", true)
	if said := fault.Format(err); !strings.Contains(said, "Bootstrap failed: 5") || !strings.Contains(said, "Login Items") {
		t.Errorf("a blocked daemon: %s", said)
	}

	const foreign = "<plist/>"
	if err := os.WriteFile(f.rootedPath(daemonFile), []byte(foreign), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = f.installVersion("1", "/var/lib/warren", true)
	removal := f.uninstallDaemon(t.Context())
	kept, _ := os.ReadFile(f.rootedPath(daemonFile))
	if fault.KindOf(err) != fault.Conflict || fault.KindOf(removal) != fault.Conflict || string(kept) != foreign {
		t.Errorf("somebody else's daemon: install %v, uninstall %v, and the file holds %q", err, removal, kept)
	}
}

func TestLaunchdRestartsOnlyWhatCanWork(t *testing.T) {
	for name, c := range map[string]struct {
		end   error
		again bool
	}{
		"no mesh":     {fault.New(fault.NotFound, "this machine is not in a mesh"), false},
		"revoked":     {fault.New(fault.Denied, "this machine was revoked"), false},
		"no network":  {fault.New(fault.Invalid, "listen: %w", syscall.EADDRNOTAVAIL), true},
		"other fault": {errors.New("boom"), true},
	} {
		dir := platform.Dir(filepath.Join(t.TempDir(), "state"))
		err := runDaemon(t.Context(), dir, func(_ context.Context, log io.Writer, _ <-chan struct{}) error {
			fmt.Fprintln(log, "started")
			return c.end
		})
		log, _ := os.ReadFile(LogFile(dir))
		if (err != nil) != c.again || !strings.HasPrefix(string(log), "started\n") || !strings.Contains(string(log), c.end.Error()) {
			t.Errorf("%s: it ends with %v, and logs %q", name, err, log)
		}
	}
}
