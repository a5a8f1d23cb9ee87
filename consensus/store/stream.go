package store

import (
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"warren/mesh/identity"
)

// Address is a controller's address in Raft: its NodeID as text.
type Address = raft.ServerAddress

// StreamLayer carries Raft's connections between controllers. Its Addr and the argument of Dial are
// NodeIDs as text. It must authenticate the peer before it returns a connection. Accept and Dial
// are called from several goroutines. Store.Run closes it.
type StreamLayer interface {
	net.Listener
	Dial(node Address, timeout time.Duration) (net.Conn, error)
}

// layer adds three things to a StreamLayer: it closes the connections that Raft leaves open, it
// lets a node dial itself, and it extends deadlines on slow links.
type layer struct {
	StreamLayer
	self Address

	accepted chan net.Conn
	failed   chan error
	done     chan struct{}

	mu     sync.Mutex
	closed bool
	live   map[*trackedConn]struct{}
}

func newLayer(inner StreamLayer, self identity.NodeID) *layer {
	return &layer{
		StreamLayer: inner, self: Address(self.String()),
		accepted: make(chan net.Conn), failed: make(chan error), done: make(chan struct{}),
		live: make(map[*trackedConn]struct{}),
	}
}

// run passes the connections and errors of the underlying listener to Accept, until Close.
func (l *layer) run() {
	for {
		conn, err := l.StreamLayer.Accept()
		if err != nil {
			select {
			case l.failed <- err:
				continue
			case <-l.done:
				return
			}
		}

		select {
		case l.accepted <- conn:
		case <-l.done:
			conn.Close()
		}
	}
}

// Accept implements net.Listener for raft's transport.
func (l *layer) Accept() (net.Conn, error) {
	select {
	case conn := <-l.accepted:
		return l.trackConn(conn)
	case err := <-l.failed:
		return nil, err
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Dial connects to a peer, or through a pipe to this node's own Accept.
func (l *layer) Dial(to Address, timeout time.Duration) (net.Conn, error) {
	if to != l.self {
		conn, err := l.StreamLayer.Dial(to, timeout)
		if err != nil {
			return nil, err
		}
		return l.trackConn(conn)
	}

	near, far := net.Pipe()
	select {
	case l.accepted <- far:
		return l.trackConn(near)
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Addr returns the NodeID as text, regardless of the underlying listener's address.
func (l *layer) Addr() net.Addr { return addr(l.self) }

// Close closes the underlying listener and every connection that is still open.
func (l *layer) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	live := make([]*trackedConn, 0, len(l.live))
	for c := range l.live {
		live = append(live, c)
	}
	l.mu.Unlock()

	close(l.done)
	err := l.StreamLayer.Close()
	for _, c := range live {
		c.Close()
	}
	return err
}

func (l *layer) trackConn(conn net.Conn) (net.Conn, error) {
	t := &trackedConn{Conn: conn, layer: l}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		conn.Close()
		return nil, net.ErrClosed
	}
	l.live[t] = struct{}{}
	return t, nil
}

const (
	// minLinkRate is the lowest supported speed of a link, in bytes per second.
	minLinkRate = 8 << 10
	// writeChunk is how many bytes are written at a time.
	writeChunk = 16 << 10
	// maxBuffered is the most bytes that the system may have accepted but not yet sent.
	maxBuffered = 1 << 20
)

// trackedConn is a connection that its layer can close. Raft sets one deadline for each exchange,
// however large it is. Write extends that deadline with every chunk, and leaves time for the
// buffered bytes to be sent before the response. Only Close may be called concurrently.
type trackedConn struct {
	net.Conn
	layer *layer

	deadline time.Time // as Raft sets it; zero for none
	sent     int       // bytes written since then, up to maxBuffered
}

// SetDeadline implements net.Conn.
func (t *trackedConn) SetDeadline(deadline time.Time) error {
	t.deadline = deadline
	t.sent = 0
	return t.Conn.SetDeadline(deadline)
}

// Write implements net.Conn.
func (t *trackedConn) Write(b []byte) (n int, err error) {
	if t.deadline.IsZero() {
		return t.Conn.Write(b)
	}

	for n < len(b) {
		chunk := b[n:min(len(b), n+writeChunk)]
		t.sent = min(t.sent+len(chunk), maxBuffered)
		extended := time.Now().Add(rpcTimeout + time.Duration(t.sent)*time.Second/minLinkRate)
		if extended.After(t.deadline) {
			if err := t.Conn.SetDeadline(extended); err != nil {
				return n, err
			}
		}

		wrote, err := t.Conn.Write(chunk)
		n += wrote
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

func (t *trackedConn) Close() error {
	t.layer.mu.Lock()
	delete(t.layer.live, t)
	t.layer.mu.Unlock()
	return t.Conn.Close()
}

type addr Address

func (addr) Network() string  { return "warren" }
func (a addr) String() string { return string(a) }
