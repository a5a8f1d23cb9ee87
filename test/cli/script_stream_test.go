//go:build linux || darwin

package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/creack/pty"
	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/sys/unix"

	"warren/test/harness"
)

// pipe runs a command between two files; IN may be "-" for none. It must end
// with 0.
func pipe(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) > 2, "pipe IN OUT VERB ...")
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	cmd := of(ts).command(ctx, ts, args[2:])
	if args[0] != "-" {
		in, err := os.Open(ts.MkAbs(args[0]))
		ts.Check(err)
		defer in.Close()
		cmd.Stdin = in
	}
	out, err := os.Create(ts.MkAbs(args[1]))
	ts.Check(err)
	var errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = out, &errs
	err = errors.Join(cmd.Run(), out.Close())
	if err != nil {
		ts.Fatalf("%v\n%s", err, errs.String())
	}
}

// same wants two files to be equal, and says where they are not.
func same(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 2, "same FILE FILE")
	a, b := ts.ReadFile(args[0]), ts.ReadFile(args[1])
	if a == b {
		return
	}
	at := 0
	for at < min(len(a), len(b)) && a[at] == b[at] {
		at++
	}
	ts.Fatalf("%s has %d bytes and %s has %d; they differ from byte %d on", args[0], len(a), args[1], len(b), at)
}

// types runs a command on a terminal of 33 rows and 101 columns at which somebody
// types FILE as soon as the command has taken the terminal over, or does not show
// what is typed. What it shows is on stdout afterwards.
func types(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) > 2, "types FILE CODE VERB ...")
	onTerminal(ts, args, func(terminal *os.File, _ string) bool {
		state, err := unix.IoctlGetTermios(int(terminal.Fd()), getTermios)
		return err == nil && state.Lflag&unix.ECHO == 0
	})
}

// answers is types for a command that asks: FILE is typed when the question is
// there.
func answers(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) > 2, "answers FILE CODE VERB ...")
	onTerminal(ts, args, func(_ *os.File, shown string) bool {
		return strings.HasSuffix(shown, "] ") || strings.HasPrefix(shown, "Value of ") && strings.HasSuffix(shown, ": ")
	})
}

func onTerminal(ts *testscript.TestScript, args []string, ready func(terminal *os.File, shown string) bool) {
	typed := ts.ReadFile(args[0])
	s := of(ts)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	ts.Setenv("TERM", "xterm")
	cmd := s.command(ctx, ts, args[2:])
	terminal, err := pty.StartWithAttrs(cmd, &pty.Winsize{Rows: 33, Cols: 101}, sessionOf(cmd.SysProcAttr))
	ts.Check(err)
	defer terminal.Close()

	shown := harness.WatchTerminal(cmd, terminal)
	ts.Check(shown.WaitForOutput(ctx, "its prompt", func(text string) bool { return ready(terminal, text) }))
	_, err = io.WriteString(terminal, typed)
	ts.Check(err)

	code, err := shown.ExitCode(ctx)
	ts.Check(err)
	s.last = shown.Output()
	fmt.Fprint(ts.Stdout(), s.last)
	if ctx.Err() != nil || strconv.Itoa(code) != args[1] {
		ts.Fatalf("exit code %d, want %s (%v)\n%s", code, args[1], ctx.Err(), s.last)
	}
	state, err := unix.IoctlGetTermios(int(terminal.Fd()), getTermios)
	ts.Check(err)
	if state.Lflag&unix.ECHO == 0 || state.Lflag&unix.ICANON == 0 {
		ts.Fatalf("the terminal is left as the verb had it")
	}
}

// cuts runs a command whose input is a terminal and whose output a pipe. After its
// first line it takes STEPs: PIPE closes the pipe, INT and others are signals to
// the command, WAIT tells two of them apart, NAME:STOP is one to the node of NAME.
// The command must end with CODE (-1: killed) and leave the terminal as it was.
func cuts(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) > 2, "cuts STEP[,STEP] CODE VERB ...")
	if args[0] == "HUP" && signal.Ignored(syscall.SIGHUP) {
		ts.Logf("these tests run under nohup, and so does the verb")
		return
	}
	s := of(ts)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	master, slave, err := pty.Open()
	ts.Check(err)
	defer master.Close()
	defer slave.Close()
	before, err := unix.IoctlGetTermios(int(slave.Fd()), getTermios)
	ts.Check(err)
	out, in, err := os.Pipe()
	ts.Check(err)
	defer out.Close()
	cmd := s.command(ctx, ts, args[2:])
	var errs bytes.Buffer
	cmd.Stdin = slave
	cmd.Stdout = in
	cmd.Stderr = &errs
	cmd.SysProcAttr = sessionOf(cmd.SysProcAttr)
	ts.Check(cmd.Start())
	ts.Check(in.Close())
	lines := bufio.NewReader(out)
	if _, err := lines.ReadString('\n'); err != nil {
		_ = cmd.Wait()
		ts.Fatalf("nothing was printed: %v\n%s", err, errs.String())
	}
	read := true
	for _, step := range strings.Split(args[0], ",") {
		name, word, other := strings.Cut(step, ":")
		switch {
		case step == "WAIT":
			time.Sleep(400 * time.Millisecond) // warren takes two signals within 200 ms for one
		case step == "PIPE":
			read = false
			ts.Check(out.Close())
		case other:
			node := s.nodes[ts.MkAbs(filepath.Join(ts.Getenv("WORK"), name))]
			ts.Check(node.Signal(unix.SignalNum("SIG" + word)))
			defer func() { _ = node.Signal(syscall.SIGCONT) }()
		default:
			ts.Check(cmd.Process.Signal(unix.SignalNum("SIG" + step)))
		}
	}
	if read {
		go func() { _, _ = io.Copy(io.Discard, lines) }() // ends with the command
	}
	_ = cmd.Wait()
	if code := cmd.ProcessState.ExitCode(); ctx.Err() != nil || strconv.Itoa(code) != args[1] {
		ts.Fatalf("exit code %d, want %s (%v)\n%s", code, args[1], ctx.Err(), errs.String())
	}
	for deadline := time.Now().Add(timeout); ; time.Sleep(10 * time.Millisecond) {
		after, err := unix.IoctlGetTermios(int(slave.Fd()), getTermios)
		ts.Check(err)
		if *after == *before {
			return
		}
		// Only who is killed leaves it to others, which takes a moment.
		if args[1] != "-1" || time.Now().After(deadline) {
			ts.Fatalf("the terminal is not as it was:\n%+v\n%+v", before, after)
		}
	}
}

// sessionOf gives a process a terminal of its own.
func sessionOf(a *syscall.SysProcAttr) *syscall.SysProcAttr {
	a.Setsid, a.Setctty = true, true
	return a
}
