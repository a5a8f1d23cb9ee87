//go:build unix

package shell_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/sessiontest"
	"warren/session/shell"
)

// TestEndKillsTheGroup ends a session whose process ignores what it can.
// TestOutlive has the times of the signals; on top of them nothing is waited for.
func TestEndKillsTheGroup(t *testing.T) {
	for _, terminal := range []bool{false, true} {
		waittest.FasterThan(t, 5*time.Second, func() time.Duration { return endsGroup(t, terminal) })
	}
}

// endsGroup tells how long the end took.
func endsGroup(t *testing.T, terminal bool) time.Duration {
	t.Helper()
	file := filepath.Join(t.TempDir(), "pids")
	script := "trap '' HUP TERM INT; echo $$ >> " + file + "; (trap '' HUP TERM; echo $(exec sh -c 'echo $PPID') >> " + file + "; while :; do sleep 0.1; done) & echo ready; while :; do sleep 0.1; done"
	payload, err := shell.Payload(&warrenv1.ShellRequest{Argv: []string{"sh", "-c", script}, Terminal: terminal})
	if err != nil {
		t.Fatal(err)
	}
	technician, device, _ := sessiontest.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() {
		served <- shell.New().Serve(ctx, device, session.Request{Verb: shell.Verb, OSUser: me(t), Payload: payload})
	}()
	if _, err := technician.Receive(ctx); err != nil {
		t.Fatal(err)
	}
	pids := func() []string { text, _ := os.ReadFile(file); return strings.Fields(string(text)) }
	waittest.Until(t, "both processes are there", func() bool { return len(pids()) == 2 })
	start := time.Now()
	cancel()
	if err := <-served; !errors.Is(err, context.Canceled) {
		t.Errorf("terminal %v: the kind gave %v", terminal, err)
	}
	took := time.Since(start)
	for _, pid := range pids() {
		waittest.Until(t, "process "+pid+" has ended", func() bool { return !lives(pid) })
	}
	return took
}

// TestEndLetsItSave: what takes its time over the hang-up gets no second
// signal meanwhile.
func TestEndLetsItSave(t *testing.T) {
	for _, terminal := range []bool{false, true} {
		dir := t.TempDir()
		// A shell would lose a signal now and then, of its own.
		script := `chdir shift;
			$SIG{HUP} = sub { select undef, undef, undef, 0.2; open my $f, ">", "work"; print $f "saved"; close $f; exit };
			open my $f, ">", "ready"; close $f; sleep 1 while 1`
		payload, err := shell.Payload(&warrenv1.ShellRequest{Argv: []string{"perl", "-e", script, dir}, Terminal: terminal})
		if err != nil {
			t.Fatal(err)
		}
		_, device, _ := sessiontest.Pipe()
		ctx, cancel := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() {
			served <- shell.New().Serve(ctx, device, session.Request{Verb: shell.Verb, OSUser: me(t), Payload: payload})
		}()
		waittest.Until(t, "it is ready", func() bool { return exists(filepath.Join(dir, "ready")) })
		cancel()
		<-served
		if text, _ := os.ReadFile(filepath.Join(dir, "work")); string(text) != "saved" {
			t.Errorf("terminal %v: %q was saved", terminal, text)
		}
	}
}

func lives(pid string) bool {
	status, err := os.ReadFile("/proc/" + pid + "/status")
	return err == nil && !strings.Contains(string(status), "State:\tZ")
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
