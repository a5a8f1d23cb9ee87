//go:build linux || darwin

package cli

import (
	"context"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"warren/internal/testing/needtest"
	"warren/internal/testing/porttest"
	"warren/internal/testing/restictest"
	"warren/internal/testing/waittest"
	"warren/test/harness"
)

func TestMain(m *testing.M) {
	if !harness.Race {
		waittest.SetMinParallel(8) // a script mostly waits for its nodes
	}

	var err error
	if workspace, err = os.MkdirTemp("", "warren-test"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(workspace)
	if binaries, err = harness.InstallBinaries(context.Background(), workspace); err != nil {
		panic(err)
	}

	// Shells and terminal windows find the binary by its name.
	if err := os.Setenv("PATH", filepath.Dir(binaries.Node)+":"+os.Getenv("PATH")); err != nil {
		panic(err)
	}
	m.Run()
}

// workspace is the folder of the binaries, which every user can read.
var workspace string

// binaries are the builds of this tree.
var binaries harness.Binaries

func TestScripts(t *testing.T) {
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir:                "testdata",
		RequireUniqueNames: true,
		Setup:              setup,
		Condition:          condition,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"on": on, "as": as, "input": input, "needs": needs, "build": chooseBuild,
			"ok": ok, "fails": fails, "exits": exits, "until": until, "retries": retries,
			"up": up, "starting": starting, "says": says, "halt": halt, "crash": crash, "ended": ended,
			"found": found, "enrol": enrolled, "lanhost": lanHost, "oldernode": fakeOlderNode,
			"json": look, "take": take, "bend": bend, "fetch": fetchPackage, "occupy": occupy, "corrupt": corrupt,
			"broker": startBroker, "sensor": changeSensor, "proxmox": proxmoxStandIn, "bucket": startBucket, "feed": writeFeed,
			"pipe": pipe, "same": same, "secretless": secretless, "types": types, "answers": answers, "cuts": cuts, "window": window,
		},
	})
}

// timeout bounds everything a script waits for: other tests share the machine.
const timeout = waittest.Patience

type scriptKey struct{}

// scriptState is what one script has going on.
type scriptState struct {
	t     testing.TB
	nodes map[string]*harness.Process // by state folder
	ports map[string]int              // by state folder; a node keeps its port over restarts
	stdin string                      // file for the next command
	uid   int                         // of the commands that follow; -1 is this process's own
	last  string                      // what the last command printed, or said where it printed nothing
	// started are all nodes, also those that a restart has replaced in nodes.
	started []*harness.Process
	sourced
}

func setup(env *testscript.Env) error {
	t, ok := env.T().(testing.TB)
	if !ok {
		return fmt.Errorf("%T is not a test", env.T())
	}
	s := &scriptState{t: t, nodes: map[string]*harness.Process{}, ports: map[string]int{}, uid: -1}
	env.Values[scriptKey{}] = s
	env.Setenv("WARREN_STATE", filepath.Join(env.WorkDir, "hq"))
	env.Setenv("GORACE", harness.RaceOptions)
	env.Setenv("APT_CONFIG", os.Getenv("APT_CONFIG")) // see the Makefile
	if testing.Short() || harness.Race {              // a node that starts collects garbage all the time, to stay small
		env.Setenv("GOGC", "400")
	}
	env.Setenv("HOME", env.WorkDir)
	env.Setenv("WARREN_RESTIC", restictest.Folder())
	env.Setenv("LANG", "C.UTF-8")
	me, err := user.Current()
	if err != nil {
		return err
	}
	env.Setenv("ME", me.Username)
	examples, err := filepath.Abs("../../examples")
	if err != nil {
		return err
	}
	env.Setenv("EXAMPLES", examples)
	if u, err := user.Lookup(loginName()); err == nil {
		env.Setenv("USER", u.Username)
		env.Setenv("USERID", u.Uid)
	}
	env.Setenv("MUCH", "20000000")
	env.Setenv("CONSOLE", strconv.Itoa(porttest.Port(t)))
	if harness.Race { // the detector makes every byte dear
		env.Setenv("MUCH", "3000000")
	}
	// Commands that run as another user must get at the folders.
	for _, dir := range []string{env.WorkDir, filepath.Dir(env.WorkDir)} {
		if err := os.Chmod(dir, 0o755); err != nil {
			return err
		}
	}
	env.Defer(func() {
		s.endAll()
		if t.Failed() {
			for dir, n := range s.nodes {
				t.Logf("%s said:\n%s", filepath.Base(dir), n.Output())
			}
		}
	})
	return nil
}

func condition(word string) (bool, error) {
	switch word {
	case "root":
		return os.Getuid() == 0, nil
	case "systemd":
		_, err := os.Stat("/run/systemd/system")
		return err == nil, nil
	case "loginuser":
		return loginName() != "", nil
	case "bookworm":
		release, err := os.ReadFile("/etc/os-release")
		return err == nil && strings.Contains(string(release), "VERSION_CODENAME=bookworm"), nil
	}
	return false, fmt.Errorf("unknown condition %q", word)
}

func needs(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) > 0, "needs [root] [restic] [PROGRAM ...]")
	if args[0] == "root" {
		needtest.Root(of(ts).t)
		args = args[1:]
	}
	if len(args) > 0 && args[0] == "restic" {
		restictest.Program(of(ts).t)
		args = args[1:]
	}
	needtest.Programs(of(ts).t, args...)
}

func of(ts *testscript.TestScript) *scriptState {
	s, ok := ts.Value(scriptKey{}).(*scriptState)
	if !ok {
		ts.Fatalf("this script has no scenario")
	}
	return s
}

func usage(ts *testscript.TestScript, neg, fits bool, text string) {
	if neg || !fits {
		ts.Fatalf("usage: %s", text)
	}
}

func on(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 1, "on NAME")
	ts.Setenv("WARREN_STATE", ts.MkAbs(filepath.Join(ts.Getenv("WORK"), args[0])))
}

func as(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 1, "as USER")
	u, err := user.Lookup(args[0])
	ts.Check(err)
	_, err = fmt.Sscan(u.Uid, &of(ts).uid)
	ts.Check(err)
}

func input(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 1, "input FILE")
	of(ts).stdin = ts.MkAbs(args[0])
}
