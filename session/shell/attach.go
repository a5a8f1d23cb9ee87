package shell

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
)

// A held terminal outlives its session, and can be resumed. These errors say why a session cannot
// use such a terminal, or no longer can.
var (
	// ErrGone means that the terminal was hung up, or is not this technician's as this OS user.
	ErrGone = errors.New("the terminal no longer exists")
	// ErrTaken means that another session has resumed the terminal.
	ErrTaken = errors.New("the terminal was resumed somewhere else")
)

// Attach waits for the device to send a held terminal's ID and the offsets at which it continues.
// Call it first after a request with hold or resume. It returns nil if the device cannot hold the
// terminal, which then ends with the session.
func (c *Client) Attach(ctx context.Context) (*warrenv1.ShellAttached, error) {
	f, err := c.receiveFrame(ctx)
	if err != nil {
		return nil, err
	}

	attached := &warrenv1.ShellAttached{}
	if f.kind != frameAttached || proto.Unmarshal(f.data, attached) != nil {
		return nil, fmt.Errorf("type %d at the start of a terminal: %w", f.kind, errFrame)
	}
	if attached.GetTerminal() == "" {
		return nil, nil
	}
	if _, err := session.ParseID(attached.GetTerminal()); err != nil || attached.GetInput()-attached.GetInputTaken() > Window {
		return nil, fmt.Errorf("the terminal's ID or position: %w", errFrame)
	}

	// Continue the flow control at the device's offsets.
	c.stdin.sent = attached.GetInput()
	c.stdin.acked = attached.GetInputTaken()
	c.received[Stdout] = &receiveWindow{received: attached.GetOutput(), consumed: attached.GetOutput(), acked: attached.GetOutput()}
	c.received[Stdout].widen() // a replay can be as wide as the window before the reconnection

	// Ask to be told who is watching, if the device can announce that.
	if attached.GetAnnounces() && c.out.State != nil {
		_ = c.sendMessage(ctx, frame{kind: frameListen}.encode()) // Run reports a broken stream
	}
	return attached, nil
}

// deliverState passes a frameState to the State callback.
func (c *Client) deliverState(f frame) error {
	state := &warrenv1.TerminalState{}
	if err := proto.Unmarshal(f.data, state); err != nil {
		return fmt.Errorf("the terminal's state: %w", errors.Join(errFrame, err))
	}

	if c.out.State != nil {
		c.out.State(state)
	}
	return nil
}

// HangUp ends a held terminal; Run then returns ErrGone. The device keeps even an exited terminal,
// with its exit code, until HangUp is called. For a watcher, HangUp only ends the watching.
func (c *Client) HangUp(ctx context.Context) error {
	return c.sendMessage(ctx, frame{kind: frameHangUp}.encode())
}

func attachedFrame(attached *warrenv1.ShellAttached) []byte {
	data, _ := proto.Marshal(attached) // its only string is hexadecimal
	return frame{kind: frameAttached, data: data}.encode()
}
