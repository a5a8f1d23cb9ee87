package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
)

// Output has the callbacks that receive the remote process's output. Run calls them one at a time.
// They may block, which makes the process wait, and they may keep the slice.
type Output struct {
	Stdout func([]byte)
	// Stderr is not called if the session has a terminal.
	Stderr func([]byte)
	// State receives the owner and the watchers of a held (resumable) terminal. While an owner
	// without this callback is attached, nobody can watch.
	State func(*warrenv1.TerminalState)
}

// Exit is how the process ended.
type Exit struct {
	// Code is the exit code: 127 if there was no such command, 126 if it could not be run, and 128
	// plus the signal's number if a signal ended it.
	Code int
	// Signal is the name of the signal that ended the process: "KILL".
	Signal string
}

// Client is the technician's half of a shell session. Its methods are safe
// for concurrent use.
type Client struct {
	stream    session.Stream
	out       Output
	stdin     *sendWindow                // flow control of the input
	received  map[Channel]*receiveWindow // flow control of stdout and stderr
	done      chan struct{}              // closed when Run returns
	widenOnce sync.Once
}

// NewClient returns a client for a session's stream. The caller must call Run.
func NewClient(s session.Stream, out Output) *Client {
	return &Client{
		stream: s, out: out, stdin: newSendWindow(), done: make(chan struct{}),
		received: map[Channel]*receiveWindow{Stdout: {}, Stderr: {}},
	}
}

// Run delivers output until the process has exited and all its output is delivered. If no exit code
// arrives, it returns the stream's error: session.ErrLost, or a *session.EndError with the device's
// reason. It does not close the stream. Call it once.
func (c *Client) Run(ctx context.Context) (Exit, error) {
	defer close(c.done)

	for {
		f, err := c.receiveFrame(ctx)
		if err != nil {
			return Exit{}, err
		}

		switch f.kind {
		case frameStdout, frameStderr:
			err = c.deliverOutput(f)
		case frameAck:
			if f.channel != Stdin {
				err = fmt.Errorf("acknowledges %s: %w", f.channel, errFrame)
				break
			}
			err = c.stdin.ack(f.offset)
		case frameWide: // the device switches to larger flow control windows
			c.stdin.setWindow(wideWindow)
			for _, r := range c.received {
				r.widen()
			}
		case frameState:
			err = c.deliverState(f)
		case frameExit:
			return c.checkExit(f)
		default:
			err = fmt.Errorf("type %d from the device: %w", f.kind, errFrame)
		}
		if err != nil {
			return Exit{}, err
		}
	}
}

// receiveFrame returns the next frame (protocol message). It returns ErrGone if a resumable
// terminal no longer exists, and ErrTaken if another session has taken it over.
func (c *Client) receiveFrame(ctx context.Context) (frame, error) {
	message, err := c.stream.Receive(ctx)
	if errors.Is(err, io.EOF) {
		return frame{}, fmt.Errorf("the device ended the session without an exit code: %w", session.ErrLost)
	}
	if err != nil {
		return frame{}, err
	}

	f, err := decodeFrame(message)
	switch f.kind {
	case frameGone:
		return f, ErrGone
	case frameTaken:
		return f, ErrTaken
	default:
		return f, err
	}
}

func (c *Client) deliverOutput(f frame) error {
	if err := c.received[f.channel].acceptFrame(f); err != nil {
		return err
	}

	out := c.out.Stdout
	if f.channel == Stderr {
		out = c.out.Stderr
	}
	if out == nil { // discard the output, but keep the process going
		return c.Acked(context.Background(), f.channel, len(f.data))
	}
	out(f.data)
	return nil
}

// checkExit returns the result in an exit frame, after checking that no output is missing.
func (c *Client) checkExit(f frame) (Exit, error) {
	if f.stdout != c.received[Stdout].totalReceived() || f.stderr != c.received[Stderr].totalReceived() {
		return Exit{}, fmt.Errorf("exit after %d and %d bytes, got %d and %d: %w", f.stdout, f.stderr,
			c.received[Stdout].totalReceived(), c.received[Stderr].totalReceived(), errFrame)
	}
	return Exit{Code: int(f.code), Signal: f.name}, nil
}

// Acked acknowledges that the final consumer has taken n more bytes of ch, Stdout or Stderr. The
// process is paused while too much is unacknowledged, which is at most 4 MiB.
func (c *Client) Acked(ctx context.Context, ch Channel, n int) error {
	r, found := c.received[ch]
	if !found || n < 0 {
		return fmt.Errorf("acknowledge %s: %w", ch, session.ErrInvalid)
	}

	offset, due := r.markConsumed(n)
	if !due {
		return nil
	}

	ack := frame{kind: frameAck, channel: ch, offset: offset}.encode()
	if ch == Stdout {
		// The first acknowledgement is sent twice, which tells a device of the previous release
		// that this client accepts a wide window.
		c.widenOnce.Do(func() {
			r.widen()
			_ = c.sendMessage(ctx, ack) // the next call reports a failure
		})
	}

	err := c.sendMessage(ctx, ack)
	if errors.Is(err, io.ErrClosedPipe) {
		return nil // the device may have finished; its output has already arrived
	}
	return err
}

// sendMessage sends a message to the device. If the session has ended it returns io.ErrClosedPipe;
// Run reports the real reason, after the output that has arrived by then.
func (c *Client) sendMessage(ctx context.Context, message []byte) error {
	err := c.stream.Send(ctx, message)
	var end *session.EndError
	if errors.Is(err, session.ErrLost) || errors.Is(err, io.EOF) || errors.As(err, &end) {
		return io.ErrClosedPipe
	}
	return err
}

// Write sends input. It blocks while the process does not read, and returns io.ErrClosedPipe once
// the session has ended. Calls of Write and CloseStdin must not overlap.
func (c *Client) Write(ctx context.Context, p []byte) error {
	var buffer []byte
	for len(p) > 0 {
		offset, n, err := c.stdin.reserveBytes(ctx, c.done, min(len(p), maxData))
		if err != nil {
			return err
		}

		buffer = dataFrame(buffer, Stdin, offset, p[:n])
		if err := c.sendMessage(ctx, buffer); err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}

// CloseStdin tells the process that no input follows. Write nothing after it.
func (c *Client) CloseStdin(ctx context.Context) error {
	return c.sendMessage(ctx, frame{kind: frameStdinEnd, offset: c.stdin.totalSent()}.encode())
}

// CloseStdout tells the device that nobody reads stdout any more. A process without a terminal gets
// SIGPIPE at its next write.
func (c *Client) CloseStdout(ctx context.Context) error {
	return c.sendMessage(ctx, frame{kind: frameStdoutEnd}.encode())
}

// Resize sets the terminal's size.
func (c *Client) Resize(ctx context.Context, columns, rows int) error {
	return c.sendMessage(ctx, frame{kind: frameResize, columns: clampDimension(columns), rows: clampDimension(rows)}.encode())
}

// Signal sends a signal to the process group. name must be listed by Signals, such as "INT".
func (c *Client) Signal(ctx context.Context, name string) error {
	if !slices.Contains(Signals(), name) {
		return fmt.Errorf("signal %.40q: %w", name, session.ErrInvalid)
	}
	return c.sendMessage(ctx, frame{kind: frameSignal, name: name}.encode())
}

// Signals returns the names of the signals that can be sent.
func Signals() []string {
	return []string{"ALRM", "CONT", "HUP", "INT", "KILL", "QUIT", "STOP", "TERM", "TSTP", "USR1", "USR2"}
}

// clampDimension limits a number of columns or rows to the valid range.
func clampDimension(n int) uint16 { return uint16(min(max(n, 0), maxDimension)) }

// Payload encodes the request in a session offer with the verb "shell". It rejects a request that
// the device would reject.
func Payload(r *warrenv1.ShellRequest) ([]byte, error) {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("encode shell request: %w", errors.Join(session.ErrInvalid, err))
	}
	if _, err := decodeRequest(b); err != nil {
		return nil, err
	}
	return b, nil
}
