package shell

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
)

// Why a held terminal is not, or no longer, this session's.
var (
	// ErrGone: it was hung up, or this technician never had it as this user.
	ErrGone = errors.New("the terminal no longer exists")
	// ErrTaken: another session has resumed it.
	ErrTaken = errors.New("the terminal was resumed somewhere else")
)

// Attach waits for the device to say where a terminal continues. Call it first
// after a request with hold or resume. It gives nil if the device cannot hold the
// terminal, which then ends with the session.
func (c *Client) Attach(ctx context.Context) (*warrenv1.ShellAttached, error) {
	f, err := c.receive(ctx)
	if err != nil {
		return nil, err
	}
	at := &warrenv1.ShellAttached{}
	if f.kind != frameAttached || proto.Unmarshal(f.data, at) != nil {
		return nil, fmt.Errorf("type %d at the start of a terminal: %w", f.kind, errFrame)
	}
	if at.GetTerminal() == "" {
		return nil, nil
	}
	if _, err := session.ParseID(at.GetTerminal()); err != nil || at.GetInput()-at.GetInputTaken() > Window {
		return nil, fmt.Errorf("the terminal's ID or position: %w", errFrame)
	}
	c.stdin.sent = at.GetInput()
	c.stdin.acked = at.GetInputTaken()
	c.received[Stdout] = &receiver{received: at.GetOutput(), consumed: at.GetOutput(), told: at.GetOutput()}
	if at.GetAnnounces() && c.out.State != nil {
		_ = c.send(ctx, frame{kind: frameListen}.encode()) // Run finds out why not
	}
	return at, nil
}

// announced hands a frameState on.
func (c *Client) announced(f frame) error {
	state := &warrenv1.TerminalState{}
	if err := proto.Unmarshal(f.data, state); err != nil {
		return fmt.Errorf("the terminal's state: %w", errors.Join(errFrame, err))
	}
	if c.out.State != nil {
		c.out.State(state)
	}
	return nil
}

// HangUp ends a held terminal; Run then gives ErrGone. The device also keeps an
// exit code until it is called. For a watcher, it only ends the watching.
func (c *Client) HangUp(ctx context.Context) error {
	return c.send(ctx, frame{kind: frameHangUp}.encode())
}

func attachedFrame(at *warrenv1.ShellAttached) []byte {
	data, _ := proto.Marshal(at) // its only string is hexadecimal
	return frame{kind: frameAttached, data: data}.encode()
}
