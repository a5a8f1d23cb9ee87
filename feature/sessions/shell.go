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

// sessionService opens shells, and lists and ends sessions, for local callers.
type sessionService struct{ sessions *Sessions }

// Shell implements SessionService.
func (s sessionService) Shell(ctx context.Context, stream warrenv1connect.SessionServiceShellServerStream) error {
	return s.sessions.Shell(ctx, stream)
}

// Shell opens a shell session for the local caller in ctx, and copies between the session and the
// program until either ends.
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
	b := &shellBridge{program: program, newPath: make(chan *warrenv1.Path, 1)}
	out := shell.Output{
		Stdout: func(p []byte) {
			b.sendOutput(shell.Stdout, &warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Stdout{Stdout: p}}, len(p))
		},
		Stderr: func(p []byte) {
			b.sendOutput(shell.Stderr, &warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Stderr{Stderr: p}}, len(p))
		},
	}
	// Announce means that the program shows the terminal's state to the person. Without it, nobody
	// can watch the terminal.
	if open.GetAnnounce() {
		out.State = func(state *warrenv1.TerminalState) {
			// The error is ignored, as in sendOutput.
			_ = b.send(&warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_State{State: state}})
		}
	}

	b.link, err = ss.openShell(ctx, open, out, b.queuePath)
	if err != nil {
		return err
	}
	defer b.link.Close()

	opened := &warrenv1.ShellOpened{OsUser: open.GetUser(), Attached: b.link.Attached}
	if s := b.link.Session; s != nil {
		opened.Session, opened.Path = s.ID().String(), s.Path()
		opened.Recorded = client.Recorded(s)
	}
	if err := b.send(&warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Opened{Opened: opened}}); err != nil {
		return err
	}

	defer b.stopSending()
	return b.run(ctx, end)
}

// openShell opens a shell on a device, or a login on an adopted host.
func (ss *Sessions) openShell(ctx context.Context, open *warrenv1.ShellOpen, out shell.Output, onPathChange func(*warrenv1.Path)) (*terminal.Link, error) {
	if open.GetVia() != "" && open.GetUser() == "" {
		user, err := ss.defaultUserVia(ctx, open)
		if err != nil {
			return nil, err
		}
		open.User = user
	}

	h, _ := ss.devices.Host(open.GetDevice())
	if h == nil {
		return terminal.Open(ctx, ss, open, out, onPathChange)
	}
	// An adopted host offers only a new, interactive terminal here.
	if !open.GetTerminal() || len(open.GetArgv()) > 0 || open.GetResume() != nil {
		return nil, directory.NotForHosts(h).Try("a new terminal, or warren shell %s -- COMMAND", h)
	}
	return terminal.NewHostLink(hostshell.Config{Node: ss, Keys: ss.hostKeys, Host: h.String(), Open: open, Output: out.Stdout, Moved: onPathChange}), nil
}

// shellBridge copies between a local program, such as the CLI or a web page, and a shell session.
type shellBridge struct {
	program host.Program
	link    *terminal.Link
	// newPath holds the latest path that has not been sent yet.
	newPath chan *warrenv1.Path
	// hungUp is set once the program has asked to hang up.
	hungUp atomic.Bool

	sendMu sync.Mutex
	ended  bool // set when the handler returns; nothing may be sent after that

	mu      sync.Mutex
	unacked []outputChunk // output that the program has not acknowledged yet
	// bytesSent is the total output sent to the program.
	bytesSent uint64
}

// outputChunk records one piece of output that was sent to the program.
type outputChunk struct {
	channel shell.Channel
	// endOffset is the value of shellBridge.bytesSent after this chunk.
	endOffset uint64
	size      int
}

func (b *shellBridge) send(out *warrenv1.ShellOutput) error {
	b.sendMu.Lock()
	defer b.sendMu.Unlock()
	if b.ended {
		return errProgramEnded
	}
	return b.program.Send(out)
}

// queuePath queues a path for sendPaths, and drops an older one that is still queued.
func (b *shellBridge) queuePath(path *warrenv1.Path) {
	select {
	case <-b.newPath:
	default:
	}
	b.newPath <- path
}

func (b *shellBridge) sendPaths(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case path := <-b.newPath:
			if err := b.send(&warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Path{Path: path}}); err != nil {
				return err
			}
		}
	}
}

func (b *shellBridge) stopSending() {
	b.sendMu.Lock()
	defer b.sendMu.Unlock()
	b.ended = true
}

// sendOutput sends size bytes of output to the program. It ignores errors: if the program is gone,
// readProgram notices that and ends the session.
func (b *shellBridge) sendOutput(ch shell.Channel, out *warrenv1.ShellOutput, size int) {
	b.mu.Lock()
	b.bytesSent += uint64(size)
	b.unacked = append(b.unacked, outputChunk{ch, b.bytesSent, size})
	b.mu.Unlock()
	_ = b.send(out)
}

// acknowledgeOutput tells the device that the program has consumed the first total bytes of output.
func (b *shellBridge) acknowledgeOutput(ctx context.Context, total uint64) error {
	b.mu.Lock()
	var done []outputChunk
	for len(b.unacked) > 0 && b.unacked[0].endOffset <= total {
		done = append(done, b.unacked[0])
		b.unacked = b.unacked[1:]
	}
	b.mu.Unlock()

	for _, chunk := range done {
		if err := b.link.Acked(ctx, chunk.channel, chunk.size); err != nil {
			return err
		}
	}
	return nil
}

// run copies until the remote command has exited, the local program is gone, or the session ends
// for another reason.
func (b *shellBridge) run(ctx context.Context, end context.CancelCauseFunc) error {
	stdin := make(chan []byte, maxQueuedInput)
	for _, task := range []func() error{
		func() error { return b.readProgram(ctx, stdin) },
		func() error { return b.writeInput(ctx, stdin) },
		func() error { return b.sendPaths(ctx) },
	} {
		go func() { // ends with ctx, or when the program's handler returns
			if err := task(); err != nil {
				end(err)
			}
		}()
	}

	exit, err := b.link.Run(ctx)
	if err == nil {
		return b.send(&warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Exit{Exit: &warrenv1.ShellExit{
			Code: int32(exit.Code), Signal: exit.Signal,
		}}})
	}
	switch {
	// The program has asked to hang up, so this end is no failure. Attached is nil unless the
	// device holds the terminal.
	case b.hungUp.Load() && (b.link.Attached == nil || terminal.IsGone(err)):
		return nil
	case ctx.Err() != nil:
		return sessionEndFault(ctx, err)
	}
	return err
}

// maxQueuedInput limits how many pieces of input may wait for the device. A program stays within
// the limit by waiting for ShellOutput.acked.
const maxQueuedInput = 256

var (
	// errProgramEnded means that the local program left without waiting for the remote command.
	errProgramEnded = errors.New("the local program ended")
	errTooFast      = errors.New("the local program does not wait for its input to be taken")
)

// readProgram dispatches the program's messages. It queues input on stdin and never waits for the
// remote process, because acknowledgements that follow the input must still get through.
func (b *shellBridge) readProgram(ctx context.Context, stdin chan<- []byte) error {
	for {
		in, err := b.program.Receive()
		if err != nil {
			return errProgramEnded
		}

		switch i := in.GetInput().(type) {
		case *warrenv1.ShellInput_Stdin:
			select {
			case stdin <- i.Stdin:
			default:
				return errTooFast
			}
		case *warrenv1.ShellInput_Window:
			err = b.link.Resize(ctx, int(i.Window.GetColumns()), int(i.Window.GetRows()))
		case *warrenv1.ShellInput_HangUp:
			b.hungUp.Store(true)
			// Without a held terminal, ending the session is enough to hang up.
			if b.link.Attached == nil {
				return errProgramEnded
			}
			err = b.link.HangUp(ctx)
		case *warrenv1.ShellInput_Acked:
			err = b.acknowledgeOutput(ctx, i.Acked)
		}
		if err != nil && !errors.Is(err, io.ErrClosedPipe) {
			return err
		}
	}
}

// writeInput sends queued input to the device as fast as the remote process reads it, and
// acknowledges the input to the program.
func (b *shellBridge) writeInput(ctx context.Context, stdin <-chan []byte) error {
	var bytesWritten uint64
	for {
		select {
		case <-ctx.Done():
			return nil
		case input := <-stdin:
			err := b.link.Write(ctx, input)
			bytesWritten += uint64(len(input))
			if errors.Is(err, io.ErrClosedPipe) || ctx.Err() != nil {
				return nil // the process has ended, and run will report its exit
			}
			if err != nil {
				return err
			}

			if err := b.send(&warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Acked{Acked: bytesWritten}}); err != nil {
				return err
			}
		}
	}
}
