package terminal

import (
	"context"
	"errors"
	"io"

	warrenv1 "warren/api/warren/v1"
	"warren/feature/sessions/hostshell"
	"warren/node/client"
	"warren/node/fault"
	"warren/session"
	"warren/session/shell"
)

// KeepDetached is how long a device holds a terminal that nobody is attached to.
const KeepDetached = shell.KeepDetached

// shellClient is the part of shell.Client that a Link uses. hostshell.Terminal implements it too.
type shellClient interface {
	Run(ctx context.Context) (shell.Exit, error)
	Acked(ctx context.Context, ch shell.Channel, n int) error
	Write(ctx context.Context, p []byte) error
	CloseStdin(ctx context.Context) error
	Resize(ctx context.Context, columns, rows int) error
	Signal(ctx context.Context, name string) error
	HangUp(ctx context.Context) error
}

// Link is one session to a shell. It must be closed.
type Link struct {
	shellClient
	// Session is nil for a link to an adopted host.
	Session client.Session
	// Attached is nil unless the device holds the terminal, which means that it can be resumed.
	Attached *warrenv1.ShellAttached

	device string
	close  func()
}

// Close closes the session. A held terminal keeps running, and any other program ends.
func (l *Link) Close() { l.close() }

// Open opens a shell session, which ends with ctx. onPathChange is used as
// client.SessionRequest.Moved.
func Open(ctx context.Context, node client.Opener, open *warrenv1.ShellOpen, out shell.Output, onPathChange func(*warrenv1.Path)) (*Link, error) {
	request := &warrenv1.ShellRequest{
		Argv: open.GetArgv(), Terminal: open.GetTerminal(), Term: open.GetTerm(), Environment: shell.Portable(open.GetEnvironment()),
		Columns: open.GetWindow().GetColumns(), Rows: open.GetWindow().GetRows(), Hold: open.GetHold(), Resume: open.GetResume(),
		Watch: open.GetWatch(),
	}
	var detail string
	if open.GetWatch() {
		detail = shell.Watching
	}
	transport := session.Transport(open.GetTransport())
	if transport == "" && open.GetTerminal() {
		transport = session.WebRTC
	}
	payload, err := shell.Payload(request)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}

	s, err := node.OpenSession(ctx, client.SessionRequest{
		Device: open.GetDevice(), Verb: shell.Verb, User: open.GetUser(), Reason: open.GetReason(), Payload: payload, Moved: onPathChange,
		Transport: transport, Detail: detail, Via: open.GetVia(),
	})
	if err != nil && request.GetResume() != nil && fault.Of(err).Said.Code == fault.NoGrantUser {
		return nil, fault.Of(err).Try("ask an admin for that grant; a terminal keeps the user that it was opened as")
	}
	if err != nil {
		return nil, err
	}

	c := shell.NewClient(s, out)
	l := &Link{shellClient: c, close: func() { _ = s.Close() }, Session: s, device: open.GetDevice()}
	if request.GetHold() || request.GetResume() != nil {
		if l.Attached, err = c.Attach(ctx); err != nil {
			_ = s.Close()
			return nil, l.toFault(err)
		}
	}
	return l, nil
}

// NewHostLink returns a link to an adopted host. The session is opened only by Run, which may first
// have to ask for the user name.
func NewHostLink(cfg hostshell.Config) *Link {
	return &Link{shellClient: hostshell.NewTerminal(cfg), close: func() {}, device: cfg.Host}
}

// Run is like shell.Client.Run, but returns faults. Once it has the exit code, it lets the device
// discard a held terminal.
func (l *Link) Run(ctx context.Context) (shell.Exit, error) {
	exit, err := l.shellClient.Run(ctx)
	if err != nil {
		return exit, l.toFault(err)
	}
	if l.Attached != nil {
		_ = l.HangUp(ctx) // if this fails, the terminal expires by itself
	}
	return exit, nil
}

func (l *Link) toFault(err error) error {
	var asFault *fault.Error
	switch {
	case errors.As(err, &asFault):
		return err
	case errors.Is(err, shell.ErrGone):
		return fault.New(fault.NotFound, "%w", err).Try("warren shell %s, for a new one", l.device).Says(fault.TerminalGone)
	case errors.Is(err, shell.ErrTaken):
		return fault.New(fault.Conflict, "%w", err).Try("warren shell %s --list", l.device).Says(fault.TerminalTaken)
	case errors.Is(err, session.ErrLost):
		return client.Lost(l.device)
	}
	return err
}

// End hangs up a held terminal, even if another session is attached to it.
func End(ctx context.Context, node client.Opener, t *warrenv1.HeldTerminal) error {
	l, err := Open(ctx, node, &warrenv1.ShellOpen{
		Device: t.GetDevice(), User: t.GetOsUser(), Terminal: true, Resume: &warrenv1.ShellResume{Terminal: t.GetId()},
	}, shell.Output{}, nil)
	if err == nil {
		defer l.Close()
		if err = l.HangUp(ctx); err == nil || errors.Is(err, io.ErrClosedPipe) {
			_, err = l.Run(ctx)
		}
	}

	if IsGone(err) {
		return nil
	}
	return err
}

// IsGone reports whether err says that the terminal does not exist on the device any more.
func IsGone(err error) bool { return errors.Is(err, shell.ErrGone) }
