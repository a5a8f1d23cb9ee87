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

// failed is the exit code of ssh where it has none from the host.
const failed = 255

// Config says what a Terminal opens.
type Config struct {
	Node client.Opener
	Keys *Keys
	// Host is "printer.paris". Open has the rest; without a user the Terminal asks.
	Host string
	Open *warrenv1.ShellOpen
	// Output gets what is to be shown, and may keep the slice.
	Output func([]byte)
	// Moved is told the path to the gateway. It must not block.
	Moved func(*warrenv1.Path)
}

// Terminal is a login on a host, with the methods of shell.Client. They are safe
// for concurrent use.
type Terminal struct {
	cfg      Config
	typed    *io.PipeReader
	typing   *io.PipeWriter
	unacked  *semaphore.Weighted
	printing sync.Mutex // standard output and error take turns

	mu            sync.Mutex
	columns, rows int
	remote        *ssh.Session // nil until the login is over
}

// NewTerminal makes a Terminal; Run it.
func NewTerminal(cfg Config) *Terminal {
	size := cfg.Open.GetWindow()
	t := &Terminal{cfg: cfg, unacked: semaphore.NewWeighted(shell.Window), columns: int(size.GetColumns()), rows: int(size.GetRows())}
	t.typed, t.typing = io.Pipe()
	return t
}

// Run logs in and carries the terminal to its end. It prints why a host cannot be
// reached, and exits as ssh does: given an error, a page would reconnect by itself.
func (t *Terminal) Run(ctx context.Context) (shell.Exit, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = t.typed.Close() })
	in := bufio.NewReader(t.typed)
	out := writerFunc(func(p []byte) (int, error) { return len(p), t.print(ctx, p) })
	var exit *ssh.ExitError
	switch err := t.connect(ctx, in, out); {
	case ctx.Err() != nil:
		return shell.Exit{}, context.Cause(ctx)
	case errors.As(err, &exit):
		return shell.Exit{Code: exit.ExitStatus()}, nil
	case errors.Is(err, errCancelled):
		return shell.Exit{Code: failed}, nil
	case client.Interrupted(err):
		prompter{out: out}.say("\n" + fault.Format(err) + "\n")
		return shell.Exit{Code: failed}, nil
	default:
		return shell.Exit{}, err
	}
}

func (t *Terminal) connect(ctx context.Context, in *bufio.Reader, out io.Writer) error {
	l := &login{prompter: prompter{in, out}, host: t.cfg.Host, user: t.cfg.Open.GetUser(), keys: t.cfg.Keys}
	for l.user == "" {
		answer, err := l.ask("User on "+l.host+": ", true)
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
	go func() { // ends with the tunnel, and so does a question
		<-tunnel.ended
		_ = t.typed.Close()
	}()
	conn, err := tunnel.Connect(ctx, nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	c, err := l.run(conn)
	if err != nil {
		return cmp.Or(tunnel.Broken(), err)
	}
	var exit *ssh.ExitError
	if err = t.shell(c, in, out); err == nil || errors.As(err, &exit) {
		return err
	}
	return cmp.Or[error](tunnel.Broken(), fault.New(fault.Unavailable, "%s closed the terminal without an exit code", l.host))
}

func (t *Terminal) shell(c *ssh.Client, in io.Reader, out io.Writer) error {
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

// print hands output on, and waits while too much of it is unacknowledged.
func (t *Terminal) print(ctx context.Context, p []byte) error {
	t.printing.Lock()
	defer t.printing.Unlock()
	for piece := range slices.Chunk(p, session.MaxMessage) {
		if err := t.unacked.Acquire(ctx, int64(len(piece))); err != nil {
			return err
		}
		t.cfg.Output(bytes.Clone(piece))
	}
	return nil
}

// Acked tells that n more bytes of the output have been shown.
func (t *Terminal) Acked(_ context.Context, _ shell.Channel, n int) error {
	t.unacked.Release(int64(n))
	return nil
}

// Write types p. It blocks while nothing reads, at most until Run returns.
func (t *Terminal) Write(_ context.Context, p []byte) error {
	_, err := t.typing.Write(p)
	return err
}

// CloseStdin tells that no input follows.
func (t *Terminal) CloseStdin(context.Context) error { return t.typing.Close() }

// Resize sets the terminal's size, now or after the login.
func (t *Terminal) Resize(_ context.Context, columns, rows int) error {
	t.mu.Lock()
	t.columns = columns
	t.rows = rows
	t.mu.Unlock()
	return t.tell(func(s *ssh.Session) error { return s.WindowChange(rows, columns) })
}

// Signal sends one of shell.Signals.
func (t *Terminal) Signal(_ context.Context, name string) error {
	return t.tell(func(s *ssh.Session) error { return s.Signal(ssh.Signal(name)) })
}

// HangUp closes the terminal on the host.
func (t *Terminal) HangUp(context.Context) error { return t.tell((*ssh.Session).Close) }

// tell makes a request of the host, if the login is over.
func (t *Terminal) tell(request func(*ssh.Session) error) error {
	t.mu.Lock()
	remote := t.remote
	t.mu.Unlock()
	if remote != nil && request(remote) != nil {
		return io.ErrClosedPipe // Run finds out why
	}
	return nil
}
