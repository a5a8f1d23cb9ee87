//go:build linux || darwin

package cli

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/rogpeppe/go-internal/testscript"

	"warren/internal/testing/porttest"
	"warren/internal/testing/waittest"
	"warren/test/harness"
)

// machine returns the machine with this state folder. Its commands run with the script's
// environment and user.
func (s *scriptState) machine(ts *testscript.TestScript, state string) harness.Machine {
	chosen := binaries
	if other := ts.Getenv(binaryVariable); other != "" {
		chosen = harness.Binaries{Node: other}
	}

	prepare := func(cmd *exec.Cmd) {
		cmd.Dir = ts.Getenv("WORK")
		cmd.Env = commandEnvironment(ts, state)
		if s.uid >= 0 {
			cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(s.uid), Gid: uint32(s.uid)}
		}
	}
	return harness.Machine{Name: filepath.Base(state), Binaries: chosen, Prepare: prepare}
}

// commandEnvironment returns those variables of the script that warren gets.
func commandEnvironment(ts *testscript.TestScript, state string) (env []string) {
	if state != "" {
		env = append(env, "WARREN_STATE="+state)
	}
	for _, name := range []string{
		"PATH", "HOME", "LANG", "TMPDIR", "TERM", "WARREN_RESTIC", "XDG_STATE_HOME", "SUDO_UID", "DISPLAY",
		"GORACE", "GOGC", "APT_CONFIG", "GOCOVERDIR", "JOURNAL_STREAM", "VISUAL", "TOKEN", "PASSWORD",
	} {
		if value := ts.Getenv(name); value != "" {
			env = append(env, name+"="+value)
		}
	}
	return env
}

// start starts the node of the current state folder.
func (s *scriptState) start(ts *testscript.TestScript, flags []string) *harness.Process {
	state := ts.Getenv("WARREN_STATE")
	if before := s.nodes[state]; before != nil && !before.Exited() {
		ts.Fatalf("the node of %s is up", state)
	}

	machine := s.machine(ts, state)
	machine.Port = s.port(state)
	n, err := machine.StartNode(flags...)
	ts.Check(err)

	s.nodes[state] = n
	s.started = append(s.started, n)
	return n
}

// port returns the port of a state folder's node, and reserves one the first time.
func (s *scriptState) port(state string) int {
	if s.ports[state] == 0 {
		s.ports[state] = porttest.Port(s.t)
	}
	return s.ports[state]
}

func (s *scriptState) node(ts *testscript.TestScript) *harness.Process {
	n := s.nodes[ts.Getenv("WARREN_STATE")]
	if n == nil {
		ts.Fatalf("no node was started on %s", ts.Getenv("WARREN_STATE"))
	}
	return n
}

// stepContext bounds one step of a script.
func stepContext(ts *testscript.TestScript) context.Context { return waittest.Context(of(ts).t) }

func up(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, true, "up [FLAG ...]")
	ts.Check(of(ts).start(ts, args).WaitUntilReady(stepContext(ts)))
}

func starting(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, true, "starting [FLAG ...]")
	of(ts).start(ts, args)
}

func says(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 1, "says REGEXP")
	ts.Check(of(ts).node(ts).WaitForOutput(stepContext(ts), args[0], compile(ts, args[0]).MatchString))
}

func halt(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 0, "halt")
	ts.Check(of(ts).node(ts).Stop(stepContext(ts)))
}

func crash(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 0, "crash")
	n := of(ts).node(ts)
	ts.Check(n.Signal(syscall.SIGKILL))
	ts.Check(n.WaitForExit(stepContext(ts), -1))
}

func ended(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 2, "ended CODE REGEXP")
	n := of(ts).node(ts)
	if args[0] == "0" {
		ts.Check(n.WaitForExit(stepContext(ts), 0))
		return
	}

	code, err := n.ExitCode(stepContext(ts))
	ts.Check(err)
	expect(ts, harness.Result{Code: code, Stderr: n.Output()}, args[0], args[1])
	if problem := rawErrorIn(n.Output()); problem != "" {
		ts.Fatalf("%s\n%s", n.Output(), problem)
	}
}

// endAll leaves no process behind, however the script ended. It fails the script if any node
// that the script started has a defect.
func (s *scriptState) endAll() {
	for _, n := range s.started {
		n.Kill()
		if err := n.CheckForCrash(); err != nil {
			s.t.Errorf("%v", err)
		}
	}
}

func found(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) > 0, "found NAME [FLAG ...]")
	on(ts, false, []string{"hq"})
	ts.Check(of(ts).machine(ts, ts.Getenv("WARREN_STATE")).CreateMesh(stepContext(ts), args[0]))
	up(ts, false, args[1:])
	until(ts, false, []string{`"leader": "hq"`, "status", "--json"})
}

func enrolled(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) > 0, "enrol NAME [FLAG ...]")
	adminState := ts.Getenv("WARREN_STATE")
	defer ts.Setenv("WARREN_STATE", adminState)

	on(ts, false, args[:1])
	newcomer := of(ts).machine(ts, ts.Getenv("WARREN_STATE"))
	ts.Check(newcomer.Join(stepContext(ts), of(ts).machine(ts, adminState), args[1:]...))
	up(ts, false, nil)
}

// must runs a command that has to work for the scenario to go on.
func (s *scriptState) must(ts *testscript.TestScript, args ...string) string {
	r := s.run(ts, args)
	if r.Code != 0 {
		ts.Fatalf("warren %s: exit code %d\n%s", strings.Join(args, " "), r.Code, r.Stderr)
	}
	return r.Stdout
}

// occupy listens where the node of this folder is going to.
func occupy(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 1 && (args[0] == "tcp" || args[0] == "udp"), "occupy tcp|udp")
	s, state := of(ts), ts.Getenv("WARREN_STATE")
	port := s.port(state)
	at := fmt.Sprintf("127.0.0.1:%d", port)
	var release func() error
	if args[0] == "tcp" {
		l, err := net.Listen("tcp", at)
		ts.Check(err)
		release = l.Close
	} else {
		l, err := net.ListenPacket("udp", at)
		ts.Check(err)
		release = l.Close
	}
	ts.Defer(func() { _ = release() })
	ts.Setenv("PORT", fmt.Sprint(port))
}
