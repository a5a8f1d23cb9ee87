package framed

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"warren/session"
)

// Send implements session.Stream. After the end it gives session.ErrLost, and
// Receive says why. Where ctx ends, the message may arrive all the same.
func (s *Stream) Send(ctx context.Context, message []byte) error {
	if n := len(message); n == 0 || n > session.MaxMessage {
		return fmt.Errorf("message of %d bytes, want 1 to %d: %w", n, session.MaxMessage, session.ErrInvalid)
	}
	return s.send(ctx, frameMessage, message)
}

// WriteBytes sends p in as many messages as it takes, for session.Bytes.
func (s *Stream) WriteBytes(ctx context.Context, p []byte) (int, error) {
	for n := 0; n < len(p); n += batch {
		if err := s.send(ctx, frameMessage, p[n:min(n+batch, len(p))]); err != nil {
			return n, err
		}
	}
	return len(p), nil
}

// Note sends at most session.MaxMessage bytes to the other side's Config.Noted.
func (s *Stream) Note(ctx context.Context, note []byte) error {
	return s.send(ctx, frameNote, note)
}

func (s *Stream) send(ctx context.Context, kind byte, p []byte) error {
	return s.write(ctx, kind, func() []byte {
		s.frames = s.frames[:0]
		for first := true; first || len(p) > 0; first = false {
			n := min(len(p), session.MaxMessage)
			s.frames = append(append(s.frames, kind, byte(n>>8), byte(n)), p[:n]...)
			p = p[n:]
		}
		return s.frames
	})
}

// write waits for its turn, and sends the whole frames that it is then given.
func (s *Stream) write(ctx context.Context, kind byte, frames func() []byte) error {
	select {
	case s.sending <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-s.sending }()
	if kind != frameEnd && s.ending.Load() {
		return session.ErrLost
	}
	if err := s.queue.flush(ctx); err != nil { // what an interrupted call has left
		return err
	}
	s.sent.Store(true)
	return s.put(ctx, frames())
}

func (s *Stream) put(ctx context.Context, frames []byte) error {
	if _, err := s.conn.Write(frames); err != nil {
		return session.ErrLost
	}
	return s.queue.flush(ctx)
}

// heartbeat is for an idle sender, whose buffers it gives up.
func (s *Stream) heartbeat() {
	select {
	case s.sending <- struct{}{}:
	default:
		return
	}
	defer func() { <-s.sending }()
	if s.ending.Load() {
		return
	}
	if err := s.put(context.Background(), []byte{frameHeartbeat, 0, 0}); err != nil && !s.ending.Load() {
		s.markLost() // what has arrived stays readable
	}
	s.frames = nil
	s.queue.spare = nil
}

// queue holds what is written to a connection until flush. So many TLS records
// leave in one system call, and TLS never sees the timeout after which it would
// refuse to go on.
type queue struct {
	net.Conn
	holding bool // from the end of the handshake

	mu      sync.Mutex // TLS also writes when it reads
	pending []byte

	unsent, spare []byte // belong to whoever sends
}

func (q *queue) Write(p []byte) (int, error) {
	if !q.holding {
		return q.Conn.Write(p)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.pending) > 4*batch { // a peer that asks for new keys and reads none
		return 0, session.ErrLost
	}
	q.pending = append(q.pending, p...)
	return len(p), nil
}

func (q *queue) flush(ctx context.Context) error {
	for q.next() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		stop := context.AfterFunc(ctx, func() { _ = q.SetWriteDeadline(past()) })
		n, err := q.Conn.Write(q.unsent)
		stop()
		q.unsent = q.unsent[n:]
		if errors.Is(err, os.ErrDeadlineExceeded) { // of ctx, or a late one of a call before
			err = q.SetWriteDeadline(time.Time{})
		}
		if err != nil {
			return session.ErrLost
		}
	}
	return nil
}

// next tells whether anything is unsent.
func (q *queue) next() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.unsent) == 0 && len(q.pending) > 0 {
		q.unsent = q.pending
		q.pending, q.spare = q.spare[:0], q.pending
	}
	return len(q.unsent) > 0
}
