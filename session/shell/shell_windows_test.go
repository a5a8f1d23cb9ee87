package shell

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/windows"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/holder"
	"warren/session/sessiontest"
)

// playWord makes the test binary the program of a session.
const playWord = "play"

func TestMain(m *testing.M) {
	if code, ours := RunHelper(os.Args); ours {
		os.Exit(code)
	}
	if len(os.Args) > 2 && os.Args[1] == playWord {
		os.Exit(play(os.Args[2], os.Args[3:]))
	}
	os.Exit(m.Run())
}

func play(role string, args []string) int {
	in, out := os.Stdin, os.Stdout
	if os.Getenv("TERM") != "" { // Wine gives a program on a pseudo console no standard handles
		in, out = must(os.OpenFile("CONIN$", os.O_RDWR, 0)), must(os.OpenFile("CONOUT$", os.O_RDWR, 0))
	}
	switch role {
	case "cat":
		_, _ = io.Copy(out, in)
	case "answer":
		fmt.Fprintln(out, "ready")
		line, _ := bufio.NewReader(in).ReadString('\n')
		fmt.Fprintf(out, "got-%s\n", strings.TrimSpace(line))
		return 3
	case "flood":
		for line := bytes.Repeat([]byte("x"), 4096); ; {
			_, _ = out.Write(line)
		}
	case "args":
		fmt.Fprintf(out, "%q", args)
	case "size":
		var info windows.ConsoleScreenBufferInfo
		_ = windows.GetConsoleScreenBufferInfo(windows.Handle(out.Fd()), &info)
		fmt.Fprintf(out, "size=%dx%d\n", info.Size.X, info.Size.Y)
	case "exit":
		return int(must(strconv.ParseUint(args[0], 0, 32)))
	case "parent", "leaver":
		child := exec.Command(must(os.Executable()), playWord, "sleep")
		if child.Start() != nil {
			return 1
		}
		fmt.Fprintf(out, "child=%d;\n", child.Process.Pid)
		if role == "parent" {
			_ = child.Wait()
		}
	case "node":
		playNode(args[0], args[1:])
	case "sleep":
		time.Sleep(10 * time.Minute)
	}
	return 0
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func playing(terminal bool, words ...string) *warrenv1.ShellRequest {
	return &warrenv1.ShellRequest{Argv: append([]string{must(os.Executable()), playWord}, words...), Terminal: terminal}
}

func asking(r *warrenv1.ShellRequest) session.Request {
	return session.Request{
		ID: session.NewID(), Verb: Verb, OSUser: must(user.Current()).Username, Technician: "tess", Payload: must(Payload(r)),
	}
}

// technician is one end of a session.
type technician struct {
	*Client
	cut func()

	mu             sync.Mutex
	stdout, stderr bytes.Buffer
}

func newTechnician(ctx context.Context, s session.Stream) *technician {
	c := &technician{}
	into := func(channel Channel, b *bytes.Buffer) func([]byte) {
		return func(p []byte) {
			c.mu.Lock()
			b.Write(p)
			c.mu.Unlock()
			_ = c.Acked(ctx, channel, len(p))
		}
	}
	c.Client = NewClient(s, Output{Stdout: into(Stdout, &c.stdout), Stderr: into(Stderr, &c.stderr), State: func(*warrenv1.TerminalState) {}})
	return c
}

func open(t *testing.T, k *Kind, r *warrenv1.ShellRequest) *technician {
	ours, theirs, cut := sessiontest.Pipe()
	var served sync.WaitGroup
	served.Go(func() {
		_ = k.Serve(t.Context(), theirs, asking(r)) // the technician sees how it ends
		theirs.Close()
	})
	t.Cleanup(served.Wait)
	c := newTechnician(t.Context(), ours)
	c.cut = cut
	return c
}

// background runs the client, and gives what waits for its end.
func (c *technician) background(t *testing.T) func() (Exit, error) {
	ctx := waittest.Context(t)
	wait := sync.OnceValues(func() (Exit, error) { return c.Run(ctx) })
	go func() { _, _ = wait() }()
	return wait
}

func (c *technician) await(t *testing.T, pattern string) (found []string) {
	t.Helper()
	waittest.Until(t, pattern, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		found = regexp.MustCompile(pattern).FindStringSubmatch(c.stdout.String())
		return found != nil
	})
	return found
}

// child opens the process whose number the session prints.
func (c *technician) child(t *testing.T) *os.Process {
	t.Helper()
	return must(os.FindProcess(must(strconv.Atoi(c.await(t, `child=(\d+);`)[1]))))
}

func TestConformance(t *testing.T) {
	for name, terminal := range map[string]bool{"pipes": false, "terminal": true} {
		t.Run(name, func(t *testing.T) {
			flood := asking(playing(terminal, "flood"))
			sessiontest.Run(t, sessiontest.Factory{
				Kind: func() session.Kind { return New() }, Request: asking(playing(terminal, "answer")),
				Lasting: asking(playing(terminal, "cat")), Flood: &flood, Senseless: [][]byte{[]byte("\xff\xff\xff")},
				Exchange: func(ctx context.Context, s session.Stream) error {
					c := newTechnician(ctx, s)
					if err := c.Write(ctx, []byte("hello\r\n")); err != nil {
						return err
					}
					if exit, err := c.Run(ctx); err != nil || exit.Code != 3 || !strings.Contains(c.stdout.String(), "got-hello") {
						return errors.Join(err, fmt.Errorf("exit %d, output %q", exit.Code, c.stdout.String()))
					}
					return nil
				},
			})
		})
	}
}

func TestCommands(t *testing.T) {
	args := []string{"", "a b", `"`, `c d\`, "ü€", "%OS%", "a&b"}
	for _, test := range []struct {
		name           string
		asked          *warrenv1.ShellRequest
		code           int
		stdout, stderr string // parts of them
	}{
		{name: "arguments", asked: playing(false, append([]string{"args"}, args...)...), stdout: fmt.Sprintf("%q", args)},
		{name: "arguments on a terminal", asked: playing(true, "args", `a"b\`), stdout: `["a\"b\\"]`},
		{name: "exit code 256", asked: playing(false, "exit", "256"), code: 254, stderr: "exit code 256 "},
		{name: "an HRESULT on a terminal", asked: playing(true, "exit", "0x80070000"), code: 254, stdout: "(0x80070000)"},
		{name: "a line for cmd", asked: &warrenv1.ShellRequest{Argv: []string{"cmd", "/c", `echo "%WARREN_TECHNICIAN%"& exit 7`}}, code: 7, stdout: `"tess"`},
		{name: "a line from ssh", asked: &warrenv1.ShellRequest{Command: []byte("echo one&& exit 9")}, code: 9, stdout: "one\r\n"},
		{name: "words for cmd", asked: &warrenv1.ShellRequest{Argv: []string{"cmd", "/c", "echo", "a&exit 7"}}, stdout: `"a&exit 7"`},
		{name: "a word that cmd would act on", asked: &warrenv1.ShellRequest{Argv: []string{"cmd", "/c", "echo", `"&exit 7`}}, code: 126, stderr: "as one argument"},
		{name: "no such program", asked: &warrenv1.ShellRequest{Argv: []string{"no-such-program"}}, code: 127, stderr: "command not found"},
		{name: "a command of cmd's own", asked: &warrenv1.ShellRequest{Argv: []string{"ver"}}, code: 127, stderr: "-- cmd /c ver"},
		{name: "size", asked: func() *warrenv1.ShellRequest {
			r := playing(true, "size")
			r.Columns, r.Rows = 101, 33
			return r
		}(), stdout: "size=101x33"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := open(t, New(), test.asked)
			exit, err := c.Run(waittest.Context(t))
			if err != nil || exit.Code != test.code || !strings.Contains(c.stdout.String(), test.stdout) || !strings.Contains(c.stderr.String(), test.stderr) {
				t.Errorf("%+v, %v, %q, %q", exit, err, c.stdout.String(), c.stderr.String())
			}
		})
	}
}

func TestOutputStaysBytes(t *testing.T) {
	data := make([]byte, 2<<20)
	for i := range data {
		data[i] = byte(i + i>>8)
	}
	c := open(t, New(), playing(false, "cat"))
	wait := c.background(t)
	if err := errors.Join(c.Write(t.Context(), data), c.CloseStdin(t.Context())); err != nil {
		t.Fatal(err)
	}
	if exit, err := wait(); err != nil || exit.Code != 0 || !bytes.Equal(c.stdout.Bytes(), data) {
		t.Errorf("%+v, %v, %d bytes", exit, err, c.stdout.Len())
	}
}

func TestProcessesEndWithTheSession(t *testing.T) {
	for _, terminal := range []bool{false, true} {
		c := open(t, New(), playing(terminal, "parent"))
		c.background(t)
		child := c.child(t)
		c.cut()
		must(child.Wait())
	}
}

func TestSignalEndsTheJob(t *testing.T) {
	c := open(t, New(), playing(false, "parent"))
	wait := c.background(t)
	child := c.child(t)
	if err := c.Signal(t.Context(), "TERM"); err != nil {
		t.Fatal(err)
	}
	must(child.Wait())
	if exit, err := wait(); err != nil || exit != (Exit{143, "TERM"}) {
		t.Errorf("%+v, %v", exit, err)
	}
}

func TestWhatACommandLeavesRunsOn(t *testing.T) {
	var child *os.Process
	t.Run("session", func(t *testing.T) {
		c := open(t, New(), playing(false, "leaver"))
		must(c.Run(waittest.Context(t)))
		child = c.child(t)
	})
	if err := child.Kill(); err != nil {
		t.Errorf("it has ended with the session: %v", err)
	}
}

// holdingKind is a node's, with the holder of a socket.
func holdingKind(socket string) *Kind {
	dialer := &holder.Dialer{Socket: socket, Helper: []string{must(os.Executable()), "shell.test"}}
	return New(Holding(NewTerminals(dialer, slog.New(slog.DiscardHandler))))
}

// playNode opens a held terminal, passes its ID and output on, and waits to be killed.
func playNode(socket string, words []string) {
	ctx, r := context.Background(), playing(true, words...)
	r.Hold = true
	ours, theirs, _ := sessiontest.Pipe()
	go func() { _ = holdingKind(socket).Serve(ctx, theirs, asking(r)) }()
	c := NewClient(ours, Output{Stdout: func(p []byte) { _, _ = os.Stdout.Write(p) }})
	fmt.Printf("terminal=%s;", must(c.Attach(ctx)).GetTerminal())
	_, _ = c.Run(ctx)
}

// afterKilledNode resumes a terminal whose node was killed once that had printed word.
func afterKilledNode(t *testing.T, socket, role, word string) (*technician, func() (Exit, error)) {
	t.Helper()
	t.Cleanup(func() { _ = holder.End(context.WithoutCancel(t.Context()), socket) })
	node := open(t, New(), playing(false, "node", socket, role))
	ended := node.background(t)
	id := node.await(t, `(?s)terminal=(\w+);.*`+word)[1]
	if err := node.Signal(t.Context(), "KILL"); err != nil { // and all else in its job object
		t.Fatal(err)
	}
	must(ended())
	c := open(t, holdingKind(socket), &warrenv1.ShellRequest{Terminal: true, Hold: true, Resume: &warrenv1.ShellResume{Terminal: id}})
	must(c.Attach(waittest.Context(t)))
	return c, c.background(t)
}

func TestTerminalOutlivesAKilledNode(t *testing.T) {
	c, wait := afterKilledNode(t, filepath.Join(t.TempDir(), "s"), "answer", "ready")
	c.await(t, "ready")
	if err := c.Write(t.Context(), []byte("again\r")); err != nil {
		t.Fatal(err)
	}
	if exit, err := wait(); err != nil || exit.Code != 3 || !strings.Contains(c.stdout.String(), "got-again") {
		t.Errorf("%+v, %v, %q", exit, err, c.stdout.String())
	}
}

func TestAHeldTerminalIsWatched(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	owner, _ := afterKilledNode(t, socket, "answer", "ready")
	kind := holdingKind(socket)
	id := must(kind.terminals.List(t.Context()))[0].GetTerminal().GetId()
	watcher := open(t, kind, &warrenv1.ShellRequest{Terminal: true, Watch: true, Resume: &warrenv1.ShellResume{Terminal: id}})
	must(watcher.Attach(waittest.Context(t)))
	wait := watcher.background(t)
	watcher.await(t, "ready")
	if err := owner.Write(t.Context(), []byte("again\r")); err != nil {
		t.Fatal(err)
	}
	if exit, err := wait(); err != nil || exit.Code != 3 || !strings.Contains(watcher.stdout.String(), "got-again") {
		t.Errorf("%+v, %v, %q", exit, err, watcher.stdout.String())
	}
}

func TestHeldProgramsEndWithTheSocket(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	c, _ := afterKilledNode(t, socket, "parent", "child=")
	child := c.child(t)
	if err := os.Remove(socket); err != nil {
		t.Fatal(err)
	}
	must(child.Wait())
}

func TestKeysStayPlain(t *testing.T) {
	const printed = "\x1b[?9001h\x1b[?1004h\x1b[?9001h"
	for p, want := range map[*process]string{{}: printed, {terminal: os.Stdin}: "\x1b[?9001l\x1b[?1004h\x1b[?9001l"} {
		output := []byte(printed)
		p.adaptOutput(output)
		if string(output) != want {
			t.Errorf("got %q, want %q", output, want)
		}
	}
}
