package terminal

import (
	"context"
	"errors"
	"io"
	"sync"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/node/client"
	"warren/session/shell"
)

// olderNode is a shell through SessionService.Shell, which is all that this
// machine's node offers between an upgrade and its restart. It is never held.
type olderNode struct {
	stream  warrenv1connect.SessionServiceShellClientStream
	out     shell.Output
	sending sync.Mutex

	acks        chan uint64 // the latest count of input that the device has taken
	sent, taken uint64      // Write's
	written     uint64      // Acked's
}

func openThroughOlderNode(ctx context.Context, node *client.Local, open *warrenv1.ShellOpen, out shell.Output) (l *Link, err error) {
	ctx, cancel := context.WithCancel(ctx)
	n := &olderNode{out: out, acks: make(chan uint64, 1)}
	if n.stream, err = node.Sessions.Shell(ctx); err == nil {
		_ = n.send(&warrenv1.ShellInput{Input: &warrenv1.ShellInput_Open{Open: open}}) // Receive says why not
		_, err = n.stream.Receive()                                                    // ShellOpened
	}
	if err != nil {
		cancel()
		return nil, err
	}
	return &Link{remote: n, close: cancel, device: open.GetDevice()}, nil
}

func (n *olderNode) send(in *warrenv1.ShellInput) error {
	n.sending.Lock()
	defer n.sending.Unlock()
	if n.stream.Send(in) != nil {
		return io.ErrClosedPipe
	}
	return nil
}

func (n *olderNode) Run(context.Context) (shell.Exit, error) {
	for {
		out, err := n.stream.Receive()
		if err != nil {
			return shell.Exit{}, err
		}
		switch o := out.GetOutput().(type) {
		case *warrenv1.ShellOutput_Stdout:
			n.out.Stdout(o.Stdout)
		case *warrenv1.ShellOutput_Stderr:
			n.out.Stderr(o.Stderr)
		case *warrenv1.ShellOutput_Acked:
			select {
			case <-n.acks:
			default:
			}
			n.acks <- o.Acked
		case *warrenv1.ShellOutput_Exit:
			return shell.Exit{Code: int(o.Exit.GetCode()), Signal: o.Exit.GetSignal()}, nil
		}
	}
}

func (n *olderNode) Write(ctx context.Context, p []byte) error {
	if len(p) == 0 {
		return nil
	}
	for n.sent-n.taken > shell.Window {
		select {
		case n.taken = <-n.acks:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	n.sent += uint64(len(p))
	return n.send(&warrenv1.ShellInput{Input: &warrenv1.ShellInput_Stdin{Stdin: p}})
}

func (n *olderNode) Acked(_ context.Context, _ shell.Channel, more int) error {
	n.written += uint64(more)
	return n.send(&warrenv1.ShellInput{Input: &warrenv1.ShellInput_Acked{Acked: n.written}})
}

func (n *olderNode) CloseStdin(context.Context) error {
	return n.send(&warrenv1.ShellInput{Input: &warrenv1.ShellInput_StdinEnd{StdinEnd: true}})
}

func (n *olderNode) Resize(_ context.Context, columns, rows int) error {
	return n.send(&warrenv1.ShellInput{Input: &warrenv1.ShellInput_Window{Window: &warrenv1.WindowSize{Columns: uint32(columns), Rows: uint32(rows)}}})
}

func (n *olderNode) Signal(_ context.Context, name string) error {
	return n.send(&warrenv1.ShellInput{Input: &warrenv1.ShellInput_Signal{Signal: name}})
}

func (*olderNode) HangUp(context.Context) error { return errors.ErrUnsupported }
