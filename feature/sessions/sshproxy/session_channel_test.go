//go:build unix

package sshproxy

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session/shell"
)

func newSession(t *testing.T, d *fakeDevice) *ssh.Session {
	t.Helper()
	c, _ := d.login(t)
	s, err := c.NewSession()
	check(t, err)
	return s
}

// start returns once the command runs.
func start(t *testing.T, s *ssh.Session, command string) io.Reader {
	t.Helper()
	pipe, err := s.StdoutPipe()
	check(t, err)
	check(t, s.Start("echo; "+command))
	out := bufio.NewReader(pipe)
	_, err = out.ReadString('\n')
	check(t, err)
	return out
}

func exitOf(t *testing.T, err error) *ssh.ExitError {
	t.Helper()
	exit, ok := errors.AsType[*ssh.ExitError](err)
	if !ok {
		t.Fatalf("got %v, want a failure's exit status", err)
	}
	return exit
}

func TestTerminalModesAndSize(t *testing.T) {
	s := newSession(t, &fakeDevice{})
	check(t, s.RequestPty("vt220", 30, 100, ssh.TerminalModes{ssh.ECHO: 0, ssh.VERASE: 8}))
	out := start(t, s, `until test "$(stty size)" = "40 120"; do sleep 0.05; done; echo $TERM; stty -a`)
	check(t, s.WindowChange(40, 120))
	text, err := io.ReadAll(out)
	check(t, err)
	for _, want := range []string{"vt220", "erase = ^H", "-echo "} {
		if !strings.Contains(string(text), want) {
			t.Errorf("no %q in %s", want, text)
		}
	}
}

func TestSignalComesBackAsExitSignal(t *testing.T) {
	s := newSession(t, &fakeDevice{})
	start(t, s, "exec sleep 600")
	check(t, s.Signal(ssh.SIGKILL))
	if exit := exitOf(t, s.Wait()); exit.Signal() != "KILL" {
		t.Error(exit)
	}
}

func TestClosedChannelEndsEndlessOutput(t *testing.T) {
	d := &fakeDevice{}
	s := newSession(t, d)
	start(t, s, "yes")
	check(t, s.Close())
	d.waitIdle(t)
}

func TestInputFlowsWhileOutputIsNotRead(t *testing.T) {
	s := newSession(t, &fakeDevice{})
	s.Stdin = bytes.NewReader(make([]byte, 16<<20))
	done := t.TempDir() + "/done"
	start(t, s, "yes & cat > /dev/null; touch "+done+"; wait")
	waittest.Until(t, "the end of the input", func() bool {
		_, err := os.Stat(done)
		return err == nil
	})
}

func TestLostSessionIsExit255(t *testing.T) {
	d := &fakeDevice{}
	s := newSession(t, d)
	var stderr strings.Builder
	s.Stderr = &stderr
	start(t, s, "exec sleep 600")
	d.lose(shell.Verb)
	if exit := exitOf(t, s.Wait()); exit.ExitStatus() != 255 || !strings.HasPrefix(stderr.String(), "warren: the connection was lost") {
		t.Error(exit, stderr.String())
	}
}

func TestOverlongCommandIsRefused(t *testing.T) {
	out, err := newSession(t, &fakeDevice{}).CombinedOutput(strings.Repeat(" ", 100<<10))
	if exitOf(t, err).ExitStatus() != 255 || !strings.Contains(string(out), "try: send the script on standard input") {
		t.Errorf("%v: %s", err, out)
	}
}

func TestCommandRunsWithoutARefusedAgent(t *testing.T) {
	s := newSession(t, &fakeDevice{refusesAgent: true})
	_, err := s.SendRequest("auth-agent-req@openssh.com", true, nil)
	check(t, err)
	out, err := s.CombinedOutput(`echo "a  b" | tr a c`)
	check(t, err)
	if !strings.Contains(string(out), "c  b\n") || !strings.Contains(string(out), "the agent is not forwarded: the device refuses an agent") {
		t.Errorf("%s", out)
	}
}

// FuzzPrepare holds that no terminal or variable makes the device refuse a session.
func FuzzPrepare(f *testing.F) {
	pty := ssh.Marshal(struct {
		Term       string
		A, B, C, D uint32
		Modes      string
	}{"../term", 1 << 31, 0, 0, 0, "\x35\x00\x00\x00\x01\x36\x00"})
	for _, v := range []struct{ Name, Value string }{{"LANG", "C"}, {"LD_PRELOAD", "x"}, {"LC_ALL", "\xff"}, {"LC_a", ""}} {
		f.Add(pty, ssh.Marshal(v))
	}
	f.Add(pty[:9], []byte{0xff})
	f.Fuzz(func(t *testing.T, pty, variable []byte) {
		c := &sessionChannel{request: &warrenv1.ShellRequest{}}
		c.applySetupRequest("pty-req", pty)
		c.applySetupRequest("env", variable)
		_, err := shell.Payload(c.request)
		check(t, err)
	})
}
