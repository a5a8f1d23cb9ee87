package framed

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"warren/session"
)

// The types of frames.
const (
	frameMessage byte = iota + 1
	frameHeartbeat
	frameNote // out of band, for Config.Noted
	frameEnd
)

const (
	headerSize = 3
	// batchSize is about the most that one system call moves, in bytes.
	batchSize = 256 << 10
	// heartbeatInterval is how often an idle side sends a heartbeat.
	heartbeatInterval = 2 * time.Second
	// closeTimeout is how long Close waits for the other side.
	closeTimeout = 5 * time.Second
)

// Config says how a stream handles silence, and the frames that are not messages.
type Config struct {
	// Silence returns how long Receive waits without any frame before the other side counts as
	// lost. nil means no limit.
	Silence func() time.Duration
	// Ended converts the reason that the other side passed to End into the error of Receive. If
	// Ended is nil or the reason is empty, the error is io.EOF.
	Ended func(reason []byte) error
	// Noted is called by Receive with each note that the other side passed to Note. It must not
	// keep the slice.
	Noted func(note []byte)
}

// Stream is a session.Stream of length-prefixed frames on a connection. The owner must call Close,
// End or Drop.
type Stream struct {
	cfg   Config
	queue *writeQueue
	conn  io.ReadWriter // queue, or TLS on it

	sendLock      chan struct{} // full during a send; guards frames
	frames        []byte
	sentSinceTick atomic.Bool // something was sent since the last tick

	receiveMu sync.Mutex // guards the following three
	buffer    []byte
	unread    []byte // the unconsumed part of buffer
	rest      []byte // the remainder of the message that ReadBytes has begun

	readWaiting atomic.Bool  // a read is waiting for the other side
	silentTicks atomic.Int64 // ticks spent waiting since data last arrived
	ending      atomic.Bool  // nothing more may be sent

	mu    sync.Mutex
	err   error // why nothing more is received
	timer *time.Timer

	lost     chan struct{}
	markLost func()
}

// New makes a stream on a connection that needs no protection.
func New(conn net.Conn, cfg Config) *Stream {
	q := &writeQueue{Conn: conn}
	return startStream(q, q, cfg)
}

// NewTLS wraps conn in TLS by calling secure, runs the handshake, and returns a stream on the
// result. If the handshake fails, conn is closed.
func NewTLS(ctx context.Context, conn net.Conn, secure func(net.Conn) *tls.Conn, cfg Config) (*Stream, tls.ConnectionState, error) {
	q := &writeQueue{Conn: conn}
	c := secure(q)
	if err := c.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, tls.ConnectionState{}, err
	}
	return startStream(q, c, cfg), c.ConnectionState(), nil
}

func startStream(q *writeQueue, conn io.ReadWriter, cfg Config) *Stream {
	q.buffering = true
	s := &Stream{cfg: cfg, queue: q, conn: conn, sendLock: make(chan struct{}, 1), lost: make(chan struct{})}
	s.markLost = sync.OnceFunc(func() { close(s.lost) })

	s.mu.Lock()
	defer s.mu.Unlock()
	s.timer = time.AfterFunc(heartbeatInterval, s.onTick)
	return s
}

// Lost returns a channel that is closed when the other side turns out to have vanished, even while
// nobody calls Receive.
func (s *Stream) Lost() <-chan struct{} { return s.lost }

// onTick detects a silent peer, and sends heartbeats. It counts ticks instead of reading a clock,
// so that a process that was stopped or starved does not blame its peer.
func (s *Stream) onTick() {
	s.mu.Lock()
	over := s.err != nil
	if !over {
		s.timer.Reset(heartbeatInterval)
	}
	s.mu.Unlock()

	switch {
	case over:
		return
	case s.cfg.Silence != nil && s.readWaiting.Load() && time.Duration(s.silentTicks.Add(1))*heartbeatInterval > s.cfg.Silence():
		session.Reset(s.queue.Conn) // or the kernel would go on retransmitting
		s.Drop()
	case !s.sentSinceTick.Swap(false):
		s.sendHeartbeat()
	}
}

// Close implements session.Stream.
func (s *Stream) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	s.End(ctx, nil)
	return nil
}

// End sends the end frame after all other frames, with a reason for the other side's Config.Ended.
// It waits until that side has read the frame or is lost, or until ctx ends. Closing earlier could
// reset the connection and lose data in flight.
func (s *Stream) End(ctx context.Context, reason []byte) {
	defer context.AfterFunc(ctx, func() { s.closeWithError(io.EOF) })()

	var sender sync.WaitGroup
	if !s.ending.Swap(true) {
		// Send while reading, because the other side may be blocked in a send too.
		sender.Go(func() { _ = s.sendPayload(ctx, frameEnd, reason[:min(len(reason), session.MaxMessage)]) })
	}

	s.discardInput()
	sender.Wait()
}

// Drop closes the connection without an end frame, so the other side sees the stream as lost.
func (s *Stream) Drop() { s.closeWithError(session.ErrLost) }

// closeWithError closes the connection. Only the first error is kept.
func (s *Stream) closeWithError(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return
	}

	if s.ending.Swap(true) { // this side has called End, so any way of closing is orderly
		err = io.EOF
	}
	s.err = err
	s.timer.Stop()
	_ = s.queue.Close()
	if errors.Is(err, session.ErrLost) {
		s.markLost()
	}
}

func (s *Stream) endError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// pastDeadline returns an expired deadline, which wakes a blocked call.
func pastDeadline() time.Time { return time.Unix(1, 0) }
