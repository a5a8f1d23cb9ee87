package hostshell

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sync/semaphore"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
	"warren/session"
	"warren/session/shell"
)

// exitCodeFailed is the code with which ssh exits if it has no exit code from the host.
const exitCodeFailed = 255

// Config configures a Terminal.
type Config struct {
	Node client.Opener
	Keys *Keys
	// Host is the name of the adopted host, such as "printer.paris".
	Host string
	// Open is the rest of the request. If it names no user, the Terminal prompts for one.
	Open *warrenv1.ShellOpen
	// Output receives the terminal's output, and may keep the slice.
	Output func([]byte)
	// Moved receives the network path to the gateway, at first and after each change. It must not
	// block.
	Moved func(*warrenv1.Path)
}

// Terminal is an SSH login on an adopted host. It has the same methods as shell.Client, and they
// are safe for concurrent use.
type Terminal struct {
	cfg         Config
	stdinReader *io.PipeReader
	stdinWriter *io.PipeWriter
	// unacked counts the bytes of output that are not acknowledged yet.
	unacked  *semaphore.Weighted
	outputMu sync.Mutex // serialises standard output and standard error

	mu            sync.Mutex
	columns, rows int
	remote        *ssh.Session // nil until the login has succeeded
}

// NewTerminal returns a Terminal that is not connected yet. Call Run to start it.
func NewTerminal(cfg Config) *Terminal {
	size := cfg.Open.GetWindow()
	t := &Terminal{cfg: cfg, unacked: semaphore.NewWeighted(shell.Window), columns: int(size.GetColumns()), rows: int(size.GetRows())}
	t.stdinReader, t.stdinWriter = io.Pipe()
	return t
}

// Run logs in, and runs the terminal until it ends. If the host cannot be reached, Run prints the
// reason and returns ssh's exit code for failure. It returns no error in that case, because an
// error would make a web page reconnect automatically.
func (t *Terminal) Run(ctx context.Context) (shell.Exit, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = t.stdinReader.Close() })
	in := bufio.NewReader(t.stdinReader)
	out := writerFunc(func(p []byte) (int, error) { return len(p), t.writeOutput(ctx, p) })

	var exit *ssh.ExitError
	switch err := t.logInAndRun(ctx, in, out); {
	case ctx.Err() != nil:
		return shell.Exit{}, context.Cause(ctx)
	case errors.As(err, &exit):
		return shell.Exit{Code: exit.ExitStatus()}, nil
	case errors.Is(err, errCancelled):
		return shell.Exit{Code: exitCodeFailed}, nil
	case client.Interrupted(err):
		prompter{out: out}.printText("\n" + fault.Format(err) + "\n")
		return shell.Exit{Code: exitCodeFailed}, nil
	default:
		return shell.Exit{}, err
	}
}

func (t *Terminal) logInAndRun(ctx context.Context, in *bufio.Reader, out io.Writer) error {
	l := &login{prompter: prompter{in, out}, host: t.cfg.Host, user: t.cfg.Open.GetUser(), keys: t.cfg.Keys}
	for l.user == "" {
		answer, err := l.askLine("User on "+l.host+": ", true)
		if err != nil {
			return err
		}
		l.user = strings.TrimSpace(answer)
	}

	tunnel, err := Open(ctx, t.cfg.Node, client.SessionRequest{Device: l.host, User: l.user, Reason: t.cfg.Open.GetReason(), Moved: t.cfg.Moved})
	if err != nil {
		return err
	}
	defer tunnel.Close()
	t.cfg.Moved(tunnel.Path())
	go func() { // When the tunnel ends, cancel any prompt that is waiting for input.
		<-tunnel.ended
		_ = t.stdinReader.Close()
	}()

	conn, err := tunnel.Connect(ctx, nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	c, err := l.handshake(conn)
	if err != nil {
		return cmp.Or(tunnel.EndReason(), err)
	}

	var exit *ssh.ExitError
	if err = t.runShell(c, in, out); err == nil || errors.As(err, &exit) {
		return err
	}
	return cmp.Or[error](tunnel.EndReason(), fault.New(fault.Unavailable, "%s closed the terminal without an exit code", l.host))
}

func (t *Terminal) runShell(c *ssh.Client, in io.Reader, out io.Writer) error {
	remote, err := c.NewSession()
	if err != nil {
		return err
	}
	remote.Stdin = in
	remote.Stdout = out
	remote.Stderr = out

	t.mu.Lock()
	columns := t.columns
	rows := t.rows
	t.remote = remote
	t.mu.Unlock()

	if err := remote.RequestPty(cmp.Or(t.cfg.Open.GetTerm(), "xterm"), rows, columns, nil); err != nil {
		return err
	}
	if err := remote.Shell(); err != nil {
		return err
	}
	return remote.Wait()
}

type writerFunc func([]byte) (int, error)

func (w writerFunc) Write(p []byte) (int, error) { return w(p) }

// writeOutput passes p to Config.Output. It blocks while too much output is unacknowledged.
func (t *Terminal) writeOutput(ctx context.Context, p []byte) error {
	t.outputMu.Lock()
	defer t.outputMu.Unlock()
	for piece := range slices.Chunk(p, session.MaxMessage) {
		if err := t.unacked.Acquire(ctx, int64(len(piece))); err != nil {
			return err
		}
		t.cfg.Output(bytes.Clone(piece))
	}
	return nil
}

// Acked acknowledges that n more bytes of the output have been shown.
func (t *Terminal) Acked(_ context.Context, _ shell.Channel, n int) error {
	t.unacked.Release(int64(n))
	return nil
}

// Write sends p as input. It blocks until p is read or Run returns.
func (t *Terminal) Write(_ context.Context, p []byte) error {
	_, err := t.stdinWriter.Write(p)
	return err
}

// CloseStdin signals the end of the input.
func (t *Terminal) CloseStdin(context.Context) error { return t.stdinWriter.Close() }

// Resize sets the terminal's size, now or after the login.
func (t *Terminal) Resize(_ context.Context, columns, rows int) error {
	t.mu.Lock()
	t.columns = columns
	t.rows = rows
	t.mu.Unlock()
	return t.sendRequest(func(s *ssh.Session) error { return s.WindowChange(rows, columns) })
}

// Signal sends one of shell.Signals.
func (t *Terminal) Signal(_ context.Context, name string) error {
	return t.sendRequest(func(s *ssh.Session) error { return s.Signal(ssh.Signal(name)) })
}

// HangUp closes the terminal on the host.
func (t *Terminal) HangUp(context.Context) error { return t.sendRequest((*ssh.Session).Close) }

// sendRequest calls request with the SSH session. It does nothing until the login has succeeded.
func (t *Terminal) sendRequest(request func(*ssh.Session) error) error {
	t.mu.Lock()
	remote := t.remote
	t.mu.Unlock()
	if remote != nil && request(remote) != nil {
		return io.ErrClosedPipe // Run reports the cause
	}
	return nil
}
