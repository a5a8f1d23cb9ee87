package sessions

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/feature/sessions/hostshell"
	"warren/feature/sessions/terminal"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/host"
	"warren/session/shell"
)

type sessionService struct{ sessions *Sessions }

// Shell implements SessionService.
func (s sessionService) Shell(ctx context.Context, stream warrenv1connect.SessionServiceShellServerStream) error {
	return s.sessions.Shell(ctx, stream)
}

// Shell is the technician's end of a session, for the local caller of ctx: it
// copies between the session and the program until either ends.
func (ss *Sessions) Shell(ctx context.Context, program host.Program) error {
	first, err := program.Receive()
	if err != nil {
		return fault.New(fault.Invalid, "the request is not valid: %w", err)
	}
	open := first.GetOpen()
	if open == nil {
		return fault.New(fault.Invalid, "the request does not say what to open")
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	b := &bridge{program: program, paths: make(chan *warrenv1.Path, 1)}
	out := shell.Output{
		Stdout: func(p []byte) {
			b.printed(shell.Stdout, &warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Stdout{Stdout: p}}, len(p))
		},
		Stderr: func(p []byte) {
			b.printed(shell.Stderr, &warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Stderr{Stderr: p}}, len(p))
		},
	}
	if open.GetAnnounce() {
		out.State = func(state *warrenv1.TerminalState) {
			_ = b.send(&warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_State{State: state}}) // as in printed
		}
	}
	b.client, err = ss.openShell(ctx, open, out, b.moved)
	if err != nil {
		return err
	}
	defer b.client.Close()
	opened := &warrenv1.ShellOpened{OsUser: open.GetUser(), Attached: b.client.Attached}
	if s := b.client.Session; s != nil {
		opened.Session, opened.Path = s.ID().String(), s.Path()
		opened.Recorded = client.Recorded(s)
	}
	if err := b.send(&warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Opened{Opened: opened}}); err != nil {
		return err
	}
	defer b.end()
	return b.run(ctx, end)
}

// openShell opens a shell on a device, or a login on an adopted host.
func (ss *Sessions) openShell(ctx context.Context, open *warrenv1.ShellOpen, out shell.Output, moved func(*warrenv1.Path)) (*terminal.Link, error) {
	if open.GetVia() != "" && open.GetUser() == "" {
		user, err := ss.defaultUserVia(ctx, open)
		if err != nil {
			return nil, err
		}
		open.User = user
	}

	h, _ := ss.devices.Host(open.GetDevice())
	if h == nil {
		return terminal.Open(ctx, ss, open, out, moved)
	}
	if !open.GetTerminal() || len(open.GetArgv()) > 0 || open.GetResume() != nil {
		return nil, directory.NotForHosts(h).Try("a new terminal, or warren shell %s -- COMMAND", h)
	}
	return terminal.OnHost(hostshell.Config{Node: ss, Keys: ss.hostKeys, Host: h.String(), Open: open, Output: out.Stdout, Moved: moved}), nil
}

// bridge copies between a local program and a session.
type bridge struct {
	program host.Program
	client  *terminal.Link
	paths   chan *warrenv1.Path
	hungUp  atomic.Bool

	sending sync.Mutex
	ended   bool // the handler returns: nothing may be written any more

	mu     sync.Mutex
	queue  []printed // what the program was given and has not acknowledged
	handed uint64
}

type printed struct {
	channel shell.Channel
	end     uint64
	n       int
}

func (b *bridge) send(out *warrenv1.ShellOutput) error {
	b.sending.Lock()
	defer b.sending.Unlock()
	if b.ended {
		return errProgramEnded
	}
	return b.program.Send(out)
}

// moved keeps the newest path for tellPaths.
func (b *bridge) moved(path *warrenv1.Path) {
	select {
	case <-b.paths:
	default:
	}
	b.paths <- path
}

func (b *bridge) tellPaths(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case path := <-b.paths:
			if err := b.send(&warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Path{Path: path}}); err != nil {
				return err
			}
		}
	}
}

func (b *bridge) end() {
	b.sending.Lock()
	defer b.sending.Unlock()
	b.ended = true
}

// printed hands output on. A program that is gone takes nothing; its absence
// ends the input side and with it the session.
func (b *bridge) printed(ch shell.Channel, out *warrenv1.ShellOutput, n int) {
	b.mu.Lock()
	b.handed += uint64(n)
	b.queue = append(b.queue, printed{ch, b.handed, n})
	b.mu.Unlock()
	_ = b.send(out)
}

// acknowledge passes on that the program has written away all up to total.
func (b *bridge) acknowledge(ctx context.Context, total uint64) error {
	b.mu.Lock()
	var done []printed
	for len(b.queue) > 0 && b.queue[0].end <= total {
		done = append(done, b.queue[0])
		b.queue = b.queue[1:]
	}
	b.mu.Unlock()
	for _, p := range done {
		if err := b.client.Acked(ctx, p.channel, p.n); err != nil {
			return err
		}
	}
	return nil
}

// run copies until the command has ended, the program has gone, or the session
// may not go on.
func (b *bridge) run(ctx context.Context, end context.CancelCauseFunc) error {
	stdin := make(chan *warrenv1.ShellInput, stdinQueue)
	for _, part := range []func() error{
		func() error { return b.feed(ctx, stdin) },
		func() error { return b.typed(ctx, stdin) },
		func() error { return b.tellPaths(ctx) },
	} {
		go func() { // ends with ctx, or when the program's handler returns
			if err := part(); err != nil {
				end(err)
			}
		}()
	}
	exit, err := b.client.Run(ctx)
	if err == nil {
		return b.send(&warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Exit{Exit: &warrenv1.ShellExit{
			Code: int32(exit.Code), Signal: exit.Signal,
		}}})
	}
	switch {
	case b.hungUp.Load() && (b.client.Attached == nil || terminal.Gone(err)):
		return nil
	case ctx.Err() != nil:
		return endedBy(ctx, err)
	}
	return err
}

// stdinQueue bounds how many pieces of input wait for the device. A program
// keeps within it by waiting for ShellOutput.acked.
const stdinQueue = 256

var (
	// errProgramEnded: the local program went without waiting for the command.
	errProgramEnded = errors.New("the local program ended")
	errTooFast      = errors.New("the local program does not wait for its input to be taken")
)

// feed sorts what the program sends. It never waits for the device's process:
// acknowledgements behind input must get through.
func (b *bridge) feed(ctx context.Context, stdin chan<- *warrenv1.ShellInput) error {
	for {
		in, err := b.program.Receive()
		if err != nil {
			return errProgramEnded
		}
		switch i := in.GetInput().(type) {
		case *warrenv1.ShellInput_Stdin, *warrenv1.ShellInput_StdinEnd:
			select {
			case stdin <- in:
			default:
				return errTooFast
			}
		case *warrenv1.ShellInput_Window:
			err = b.client.Resize(ctx, int(i.Window.GetColumns()), int(i.Window.GetRows()))
		case *warrenv1.ShellInput_Signal:
			err = b.client.Signal(ctx, i.Signal)
		case *warrenv1.ShellInput_HangUp:
			b.hungUp.Store(true)
			if b.client.Attached == nil {
				return errProgramEnded
			}
			err = b.client.HangUp(ctx)
		case *warrenv1.ShellInput_Acked:
			err = b.acknowledge(ctx, i.Acked)
		}
		if err != nil && !errors.Is(err, io.ErrClosedPipe) {
			return err
		}
	}
}

// typed hands input to the device as its process takes it.
func (b *bridge) typed(ctx context.Context, stdin <-chan *warrenv1.ShellInput) error {
	var taken uint64
	for {
		select {
		case <-ctx.Done():
			return nil
		case in := <-stdin:
			var err error
			if in.GetStdinEnd() {
				err = b.client.CloseStdin(ctx)
			} else {
				err = b.client.Write(ctx, in.GetStdin())
				taken += uint64(len(in.GetStdin()))
			}
			if errors.Is(err, io.ErrClosedPipe) || ctx.Err() != nil {
				return nil // the process has ended; its exit is on the way
			}
			if err != nil {
				return err
			}
			if err := b.send(&warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Acked{Acked: taken}}); err != nil {
				return err
			}
		}
	}
}
