//go:build linux

package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"
)

// shell is a session that stays open: a command on a machine that says again
// what it is told, with a number, so that nothing can be lost or doubled.
type shell struct {
	t           *runner
	what        string // carries it
	in          io.Writer
	end         func() error
	lines       chan string
	said, heard int
}

const counter = `n=0; while read -r line; do n=$((n+1)); echo "$n $line"; done`

// Keys of a terminal.
const (
	ctrlC = "\x03"
	ctrlD = "\x04"
)

// openShell runs the counter without a terminal.
func (m *machine) openShell(to string) *shell {
	cmd := m.command(m.t.ctx, "shell", to, "--", "sh", "-c", counter)
	in, out := m.t.start(cmd)
	s := m.t.shell("shell", in, out, func() error { return errors.Join(in.Close(), cmd.Wait()) })
	s.echoes(verbTime)
	m.t.say("a shell from %s to %s is open", m.name, to)
	return s
}

// openSSH runs the counter through OpenSSH's client and warren proxy.
func (m *machine) openSSH(to string) *shell {
	home := m.state() + ".home"
	m.t.check(os.MkdirAll(home, 0o700))
	configure := m.command(m.t.ctx, "ssh-config")
	configure.Env = append(configure.Env, "HOME="+home, "XDG_CONFIG_HOME="+home)
	config, err := configure.Output()
	m.t.check(err)
	m.t.check(os.WriteFile(home+"/config", config, 0o600))
	cmd := m.t.program(m.name, "ssh", "-F", home+"/config", "root@"+to, counter)
	in, out := m.t.start(cmd)
	s := m.t.shell("ssh", in, out, func() error { return errors.Join(in.Close(), cmd.Wait()) })
	s.echoes(verbTime)
	return s
}

// terminal is the verb that runs a script in a terminal on a device.
func (m *machine) terminal(to, script string, flags ...string) *exec.Cmd {
	return m.command(m.t.ctx, slices.Concat([]string{"shell", "-t", to}, flags, []string{"--", "sh", "-c", script})...)
}

// openTerminal runs the counter in a terminal that has shown some lines before.
func (m *machine) openTerminal(to string, lines int) *shell {
	cmd := m.terminal(to, fmt.Sprintf("stty -echo; seq -f %%078g %d; echo ready; %s", lines, counter))
	in, out := m.t.start(cmd)
	s := m.t.shell("terminal", in, out, func() error {
		_, err := io.WriteString(in, ctrlD)
		return errors.Join(err, cmd.Wait())
	})
	for n := range lines {
		s.expect(fmt.Sprintf("%078d", n+1), verbTime)
	}
	s.expect("ready", verbTime)
	return s
}

// openForwarded connects to a local port that is forwarded to a counter.
func (m *machine) openForwarded(port int) *shell { return m.openConnection(loopback, port) }

// openConnection connects to a counter.
func (m *machine) openConnection(address string, port int) *shell {
	conn, err := m.t.dial(m.name, address, port)
	m.t.check(err)
	s := m.t.shell("connection", conn, conn, conn.CloseWrite)
	s.echoes(verbTime)
	return s
}

// start starts a command and gives its input and output.
func (t *runner) start(cmd *exec.Cmd) (io.WriteCloser, *os.File) {
	in, err := cmd.StdinPipe()
	t.check(err)
	out, write, err := os.Pipe()
	t.check(err)
	defer write.Close()
	cmd.Stdout = write
	cmd.Stderr = os.Stderr
	t.check(cmd.Start())
	return in, out
}

func (t *runner) shell(what string, in io.Writer, out io.ReadCloser, end func() error) *shell {
	s := &shell{t: t, what: what, in: in, end: end, lines: make(chan string, 1024)}
	go func() { // ends with the output
		defer close(s.lines)
		defer out.Close()
		for text := bufio.NewScanner(out); text.Scan(); {
			s.lines <- text.Text()
		}
	}()
	return s
}

// send types lines and does not wait for their answers.
func (s *shell) send(lines int) {
	for range lines {
		s.said++
		if _, err := fmt.Fprintf(s.in, "word %d\n", s.said); err != nil {
			s.t.fail("the %s takes no input any more: %w", s.what, err)
		}
	}
}

// echoes types a line and waits for all answers up to its own; it tells how
// long that took.
func (s *shell) echoes(limit time.Duration) time.Duration {
	began := time.Now()
	s.send(1)
	for s.heard < s.said {
		s.heard++
		s.expect(fmt.Sprintf("%d word %[1]d", s.heard), limit)
	}
	return time.Since(began)
}

func (s *shell) expect(wanted string, limit time.Duration) {
	if line, open := s.next(limit); line != wanted {
		s.t.fail("the %s said %q (open: %v), not %q", s.what, line, open, wanted)
	}
}

func (s *shell) next(limit time.Duration) (line string, open bool) {
	select {
	case line, open = <-s.lines:
	case <-time.After(limit):
		s.t.fail("the %s does not answer within %s", s.what, limit)
	case <-s.t.ctx.Done():
		s.t.fail("the scenario is over its time, waiting for the %s", s.what)
	}
	return line, open
}

// close ends the shell, which has to have gone well and to say nothing more.
func (s *shell) close() {
	if err := s.end(); err != nil {
		s.t.fail("the %s ended with %w", s.what, err)
	}
	if line, open := s.next(verbTime); open {
		s.t.fail("the %s said %q after its last answer", s.what, line)
	}
}
