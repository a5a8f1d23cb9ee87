//go:build unix

package harness

import (
	"os/exec"
	"strings"
	"testing"

	"warren/internal/testing/waittest"
)

func startFakeNode(t *testing.T, script string) *Process {
	t.Helper()
	p, err := Start(exec.Command("sh", "-c", script))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p
}

func TestANodeThatEndsBeforeItIsReadyFailsTheWait(t *testing.T) {
	p := startFakeNode(t, "echo not ready; echo port $((40 + 2)) is taken >&2")
	err := p.WaitUntilReady(waittest.Context(t))
	if err == nil || !strings.Contains(err.Error(), "port 42 is taken") {
		t.Errorf("the wait ended with %v", err)
	}
}

func TestStopChecksTheExitCode(t *testing.T) {
	for code, wantError := range map[string]bool{"0": false, "3": true} {
		p := startFakeNode(t, "trap 'exit "+code+"' TERM; echo ready; while sleep 0.05; do :; done")
		if err := p.WaitUntilReady(waittest.Context(t)); err != nil {
			t.Fatal(err)
		}
		if err := p.Stop(waittest.Context(t)); (err != nil) != wantError {
			t.Errorf("with the exit code %s, Stop returned %v", code, err)
		}
	}
}

func TestRunFailsForASignalButNotForAnExitCode(t *testing.T) {
	result, err := Run(exec.Command("sh", "-c", "echo out; echo err >&2; exit 4"))
	if want := (Result{Code: 4, Stdout: "out\n", Stderr: "err\n"}); err != nil || result != want {
		t.Errorf("got %v and %v", result, err)
	}
	if _, err := Run(exec.Command("sh", "-c", "kill -9 $$")); err == nil {
		t.Error("a killed command counts as ended")
	}
}

func TestNodesAndStreamsRunTheNodeBinary(t *testing.T) {
	binaries := Binaries{Node: "instrumented", Command: "ordinary"}
	for line, want := range map[string]string{"--state a up": "instrumented", "--json shell web": "instrumented", "status": "ordinary"} {
		if got := binaries.choose(strings.Fields(line)); got != want {
			t.Errorf("%s runs the %s binary", line, got)
		}
	}
}
