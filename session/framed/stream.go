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
	frameNote
	frameEnd
)

const (
	headerSize = 3
	// batch is about the most that one system call moves, in bytes.
	batch = 256 << 10
	// beat is how often an idle side makes itself heard.
	beat = 2 * time.Second
	// linger is how long Close waits for the other side.
	linger = 5 * time.Second
)

// Config says how a stream reads what is no message.
type Config struct {
	// Silence is how long Receive waits without any frame before the other side
	// counts as lost; nil is for ever.
	Silence func() time.Duration
	// Ended turns what the other side gave End into the error of Receive. Without
	// it, or without any words, that is io.EOF.
	Ended func(words []byte) error
	// Noted is called by Receive with what the other side gave Note, which it must
	// not keep.
	Noted func(note []byte)
}

// Stream is a session.Stream. Close, End or Drop it.
type Stream struct {
	cfg   Config
	queue *queue
	conn  io.ReadWriter // queue, or TLS on it

	sending chan struct{} // full while somebody sends; guards frames
	frames  []byte
	sent    atomic.Bool // since the last beat

	receiving sync.Mutex // guards the following three
	buffer    []byte
	unread    []byte // of buffer
	rest      []byte // of the message that ReadBytes has begun

	waiting atomic.Bool  // for the other side's bytes
	silent  atomic.Int64 // beats spent so
	ending  atomic.Bool  // nothing more may be sent

	mu    sync.Mutex
	err   error // why nothing more is received
	timer *time.Timer

	lost     chan struct{}
	markLost func()
}

// New makes a stream on a connection that needs no protection.
func New(conn net.Conn, cfg Config) *Stream {
	q := &queue{Conn: conn}
	return start(q, q, cfg)
}

// NewTLS makes a stream on the TLS connection that secure puts on conn, after its
// handshake. Where that fails, conn is closed.
func NewTLS(ctx context.Context, conn net.Conn, secure func(net.Conn) *tls.Conn, cfg Config) (*Stream, tls.ConnectionState, error) {
	q := &queue{Conn: conn}
	c := secure(q)
	if err := c.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, tls.ConnectionState{}, err
	}
	return start(q, c, cfg), c.ConnectionState(), nil
}

func start(q *queue, conn io.ReadWriter, cfg Config) *Stream {
	q.holding = true
	s := &Stream{cfg: cfg, queue: q, conn: conn, sending: make(chan struct{}, 1), lost: make(chan struct{})}
	s.markLost = sync.OnceFunc(func() { close(s.lost) })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timer = time.AfterFunc(beat, s.tick)
	return s
}

// Lost is closed when the other side turns out to have vanished, also while
// nobody receives.
func (s *Stream) Lost() <-chan struct{} { return s.lost }

// tick counts beats instead of reading a clock, so that a process that was
// stopped or starved does not blame its peer.
func (s *Stream) tick() {
	s.mu.Lock()
	over := s.err != nil
	if !over {
		s.timer.Reset(beat)
	}
	s.mu.Unlock()
	switch {
	case over:
	case s.cfg.Silence != nil && s.waiting.Load() && time.Duration(s.silent.Add(1))*beat > s.cfg.Silence():
		session.Reset(s.queue.Conn) // or the kernel would go on retransmitting
		s.Drop()
	case !s.sent.Swap(false):
		s.heartbeat()
	}
}

// Close implements session.Stream.
func (s *Stream) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), linger)
	defer cancel()
	s.End(ctx, nil)
	return nil
}

// End sends the end behind all that was sent, with words for the other side's
// Config.Ended, and waits until that side has read it, is lost, or ctx ends.
// Closing any earlier could reset the connection and lose what is on its way.
func (s *Stream) End(ctx context.Context, words []byte) {
	defer context.AfterFunc(ctx, func() { s.finish(io.EOF) })()
	var told sync.WaitGroup
	if !s.ending.Swap(true) {
		// Beside the reading, as the other side may be blocked in sending too.
		told.Go(func() { _ = s.send(ctx, frameEnd, words[:min(len(words), session.MaxMessage)]) })
	}
	s.discard()
	told.Wait()
}

// Drop closes the connection without an end: to the other side the stream is lost.
func (s *Stream) Drop() { s.finish(session.ErrLost) }

// finish closes the connection; the first reason stays.
func (s *Stream) finish(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return
	}
	if s.ending.Swap(true) {
		err = io.EOF
	}
	s.err = err
	s.timer.Stop()
	_ = s.queue.Close()
	if errors.Is(err, session.ErrLost) {
		s.markLost()
	}
}

func (s *Stream) ended() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// past is a deadline that wakes a blocked call.
func past() time.Time { return time.Unix(1, 0) }
