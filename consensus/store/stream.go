package store

import (
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"warren/mesh/identity"
)

// Address is a NodeID as text: how Raft calls a controller.
type Address = raft.ServerAddress

// StreamLayer carries Raft's connections between controllers: a net.Listener
// whose Addr is this node's NodeID as text, and a Dial to a NodeID as text.
// Who is on the other side must be proven before a connection is handed over.
// Accept and Dial are called from several goroutines. Run closes it.
type StreamLayer interface {
	net.Listener
	Dial(node Address, timeout time.Duration) (net.Conn, error)
}

// layer adds three things to a StreamLayer: it closes the connections it handed
// out, which raft leaves open, it reaches itself, and it gives slow links the
// time that they need.
type layer struct {
	StreamLayer
	self Address

	accepted chan net.Conn
	failed   chan error
	done     chan struct{}

	mu     sync.Mutex
	closed bool
	live   map[*tracked]struct{}
}

func newLayer(under StreamLayer, self identity.NodeID) *layer {
	return &layer{
		StreamLayer: under, self: Address(self.String()),
		accepted: make(chan net.Conn), failed: make(chan error), done: make(chan struct{}),
		live: make(map[*tracked]struct{}),
	}
}

// run accepts from the layer below until it fails after Close.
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
		return l.track(conn)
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
		return l.track(conn)
	}
	near, far := net.Pipe()
	select {
	case l.accepted <- far:
		return l.track(near)
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Addr is the NodeID as text, whatever the layer below says.
func (l *layer) Addr() net.Addr { return addr(l.self) }

// Close closes the layer below and every connection that is still open.
func (l *layer) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	live := make([]*tracked, 0, len(l.live))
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

func (l *layer) track(conn net.Conn) (net.Conn, error) {
	t := &tracked{Conn: conn, layer: l}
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
	// slowest is what a link has to carry, in bytes a second.
	slowest = 8 << 10
	// part is how much is written at a time, and underWay the most that a system
	// may have taken and not yet sent.
	part, underWay = 16 << 10, 1 << 20
)

// tracked is a connection its layer can close. Raft gives each exchange one
// deadline, however much it sends. Here that is renewed with every part that the
// link takes, and the answer has the time that the rest may need. One goroutine
// uses it at a time, but for Close.
type tracked struct {
	net.Conn
	layer *layer

	until time.Time // as Raft sets it; zero for none
	sent  int       // since then
}

// SetDeadline implements net.Conn.
func (t *tracked) SetDeadline(until time.Time) error {
	t.until = until
	t.sent = 0
	return t.Conn.SetDeadline(until)
}

// Write implements net.Conn.
func (t *tracked) Write(b []byte) (n int, err error) {
	if t.until.IsZero() {
		return t.Conn.Write(b)
	}
	for n < len(b) {
		next := b[n:min(len(b), n+part)]
		t.sent = min(t.sent+len(next), underWay)
		need := time.Now().Add(rpcTimeout + time.Duration(t.sent)*time.Second/slowest)
		if need.After(t.until) {
			if err := t.Conn.SetDeadline(need); err != nil {
				return n, err
			}
		}
		wrote, err := t.Conn.Write(next)
		n += wrote
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

func (t *tracked) Close() error {
	t.layer.mu.Lock()
	delete(t.layer.live, t)
	t.layer.mu.Unlock()
	return t.Conn.Close()
}

type addr Address

func (addr) Network() string  { return "warren" }
func (a addr) String() string { return string(a) }
