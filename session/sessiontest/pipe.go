package sessiontest

import (
	"context"
	"fmt"
	"io"
	"sync"

	"warren/session"
)

// pipeCapacity is how many bytes can wait in one direction of a Pipe before Send blocks.
const pipeCapacity = 256 << 10

// Pipe returns the two ends of an in-memory session.Stream, with the limits of a real stream. cut
// ends both like a lost connection, and discards the messages that were not yet received.
func Pipe() (technician, device session.Stream, cut func()) {
	toDevice := newMessageQueue()
	toTechnician := newMessageQueue()
	return &pipeEnd{in: toTechnician, out: toDevice}, &pipeEnd{in: toDevice, out: toTechnician}, func() {
		// Hold both locks: an end that sees the loss closes, and the other must not see that as
		// EOF.
		toDevice.mu.Lock()
		defer toDevice.mu.Unlock()
		toTechnician.mu.Lock()
		defer toTechnician.mu.Unlock()
		toDevice.finishLocked(session.ErrLost)
		toTechnician.finishLocked(session.ErrLost)
	}
}

// messageQueue is one direction of a Pipe.
type messageQueue struct {
	mu       sync.Mutex
	messages [][]byte
	bytes    int
	err      error         // returned after the last message; ErrLost discards them
	changed  chan struct{} // closed and renewed on every change
}

func newMessageQueue() *messageQueue { return &messageQueue{changed: make(chan struct{})} }

func (q *messageQueue) notifyChange() {
	close(q.changed)
	q.changed = make(chan struct{})
}

func (q *messageQueue) finish(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.finishLocked(err)
}

func (q *messageQueue) finishLocked(err error) {
	if q.err != nil {
		return
	}

	q.err = err
	if err == session.ErrLost { //nolint:errorlint // the sentinel itself
		q.messages = nil
		q.bytes = 0
	}
	q.notifyChange()
}

type pipeEnd struct{ in, out *messageQueue }

func (e *pipeEnd) Send(ctx context.Context, message []byte) error {
	if n := len(message); n == 0 || n > session.MaxMessage {
		return fmt.Errorf("message of %d bytes: %w", n, session.ErrInvalid)
	}

	for {
		e.out.mu.Lock()
		err := e.out.err
		changed := e.out.changed
		if err == nil && (e.out.bytes == 0 || e.out.bytes+len(message) <= pipeCapacity) {
			e.out.messages = append(e.out.messages, append([]byte(nil), message...))
			e.out.bytes += len(message)
			e.out.notifyChange()
			e.out.mu.Unlock()
			return nil
		}
		e.out.mu.Unlock()
		if err != nil {
			return session.ErrLost
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (e *pipeEnd) Receive(ctx context.Context) ([]byte, error) {
	for {
		e.in.mu.Lock()
		err := e.in.err
		changed := e.in.changed
		if len(e.in.messages) > 0 {
			m := e.in.messages[0]
			e.in.messages = e.in.messages[1:]
			e.in.bytes -= len(m)
			e.in.notifyChange()
			e.in.mu.Unlock()
			return m, nil
		}
		e.in.mu.Unlock()
		if err != nil {
			return nil, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (e *pipeEnd) Close() error {
	e.out.finish(io.EOF)
	e.in.finish(io.EOF)
	return nil
}
