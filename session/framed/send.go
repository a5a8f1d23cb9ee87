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

// Send implements session.Stream. Once the stream has ended it returns session.ErrLost, and Receive
// returns the reason. If ctx ends, the message may still arrive.
func (s *Stream) Send(ctx context.Context, message []byte) error {
	if n := len(message); n == 0 || n > session.MaxMessage {
		return fmt.Errorf("message of %d bytes, want 1 to %d: %w", n, session.MaxMessage, session.ErrInvalid)
	}
	return s.sendPayload(ctx, frameMessage, message)
}

// WriteBytes sends p in as many messages as it takes, for session.Bytes.
func (s *Stream) WriteBytes(ctx context.Context, p []byte) (int, error) {
	for n := 0; n < len(p); n += batchSize {
		if err := s.sendPayload(ctx, frameMessage, p[n:min(n+batchSize, len(p))]); err != nil {
			return n, err
		}
	}
	return len(p), nil
}

// Note sends at most session.MaxMessage bytes out of band: the other side passes them to its
// callback Config.Noted, and not to the caller of Receive.
func (s *Stream) Note(ctx context.Context, note []byte) error {
	return s.sendPayload(ctx, frameNote, note)
}

// sendPayload sends p in frames, each a type byte, a 16-bit length and a body. An empty p makes one
// empty frame.
func (s *Stream) sendPayload(ctx context.Context, kind byte, p []byte) error {
	return s.writeFrames(ctx, kind, func() []byte {
		s.frames = s.frames[:0]
		for first := true; first || len(p) > 0; first = false {
			n := min(len(p), session.MaxMessage)
			s.frames = append(append(s.frames, kind, byte(n>>8), byte(n)), p[:n]...)
			p = p[n:]
		}
		return s.frames
	})
}

// writeFrames takes the send lock, calls frames for the encoded frames, and sends them.
func (s *Stream) writeFrames(ctx context.Context, kind byte, frames func() []byte) error {
	select {
	case s.sendLock <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-s.sendLock }()

	if kind != frameEnd && s.ending.Load() {
		return session.ErrLost
	}
	if err := s.queue.flush(ctx); err != nil { // the remainder of an interrupted call
		return err
	}

	s.sentSinceTick.Store(true) // so no heartbeat is needed
	return s.writeAndFlush(ctx, frames())
}

func (s *Stream) writeAndFlush(ctx context.Context, frames []byte) error {
	if _, err := s.conn.Write(frames); err != nil {
		return session.ErrLost
	}
	return s.queue.flush(ctx)
}

// sendHeartbeat sends a heartbeat unless a send is in progress, and frees the idle send buffers.
func (s *Stream) sendHeartbeat() {
	select {
	case s.sendLock <- struct{}{}:
	default:
		return
	}
	defer func() { <-s.sendLock }()

	if s.ending.Load() {
		return
	}
	if err := s.writeAndFlush(context.Background(), []byte{frameHeartbeat, 0, 0}); err != nil && !s.ending.Load() {
		s.markLost() // data that has already arrived stays readable
	}

	s.frames = nil
	s.queue.spare = nil
}

// writeQueue buffers the writes to a connection until flush. Many TLS records then leave in one
// system call, and TLS never sees a write timeout, after which it would refuse to continue.
type writeQueue struct {
	net.Conn
	buffering bool // set once the handshake is over

	mu      sync.Mutex // TLS also writes when it reads
	pending []byte

	// These are guarded by the stream's send lock.
	unsent []byte // the bytes that flush is writing
	spare  []byte // the buffer behind unsent, which becomes the next pending
}

func (q *writeQueue) Write(p []byte) (int, error) {
	if !q.buffering {
		return q.Conn.Write(p)
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.pending) > 4*batchSize { // the peer requests new TLS keys, but reads no replies
		return 0, session.ErrLost
	}
	q.pending = append(q.pending, p...)
	return len(p), nil
}

func (q *writeQueue) flush(ctx context.Context) error {
	for q.refillUnsent() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}

		stop := context.AfterFunc(ctx, func() { _ = q.SetWriteDeadline(pastDeadline()) })
		n, err := q.Conn.Write(q.unsent)
		stop()

		q.unsent = q.unsent[n:]
		if errors.Is(err, os.ErrDeadlineExceeded) { // interrupted by ctx, or by an earlier call's context
			err = q.SetWriteDeadline(time.Time{})
		}
		if err != nil {
			return session.ErrLost
		}
	}
	return nil
}

// refillUnsent moves the pending bytes to unsent if that is empty, and reports whether there is
// anything to send.
func (q *writeQueue) refillUnsent() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.unsent) == 0 && len(q.pending) > 0 {
		q.unsent = q.pending
		q.pending, q.spare = q.spare[:0], q.pending
	}
	return len(q.unsent) > 0
}
