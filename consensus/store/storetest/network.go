package storetest

import (
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"warren/mesh/identity"
)

var errUnreachable = errors.New("unreachable")

// Network connects Raft stores in memory, and simulates faults. Its zero value is ready for use.
type Network struct {
	mu     sync.Mutex
	layers map[raft.ServerAddress]*Layer
	cut    map[raft.ServerAddress]bool
	conns  map[net.Conn][2]raft.ServerAddress
	muted  map[[2]raft.ServerAddress]bool
	ends   map[*connEnd]struct{}
	rates  map[raft.ServerAddress]int
}

// Layer returns a new store.StreamLayer for a node. It replaces any earlier layer of that node.
func (n *Network) Layer(node identity.NodeID) *Layer {
	l := &Layer{net: n, self: raft.ServerAddress(node.String()), accept: make(chan net.Conn), done: make(chan struct{})}

	n.mu.Lock()
	defer n.mu.Unlock()
	if n.layers == nil {
		n.layers = map[raft.ServerAddress]*Layer{}
		n.cut = map[raft.ServerAddress]bool{}
		n.conns = map[net.Conn][2]raft.ServerAddress{}
		n.muted = map[[2]raft.ServerAddress]bool{}
		n.ends = map[*connEnd]struct{}{}
	}
	n.layers[l.self] = l
	return l
}

// Cut separates a node from all others, or reconnects it. Either closes the node's connections.
func (n *Network) Cut(node identity.NodeID, off bool) {
	n.mu.Lock()
	defer n.mu.Unlock()

	self := raft.ServerAddress(node.String())
	n.cut[self] = off
	for conn, ends := range n.conns {
		if ends[0] == self || ends[1] == self {
			conn.Close()
			delete(n.conns, conn)
		}
	}
}

// Mute blocks or unblocks the traffic from one node to another, in that direction only. As with
// TCP, connections stay open, blocked data arrives later, and no new connection can be made.
func (n *Network) Mute(from, to identity.NodeID, on bool) {
	direction := [2]raft.ServerAddress{raft.ServerAddress(from.String()), raft.ServerAddress(to.String())}
	n.mu.Lock()
	n.muted[direction] = on
	ends := slices.Collect(maps.Keys(n.ends))
	n.mu.Unlock()

	for _, e := range ends {
		e.mu.Lock()
		e.wake.Broadcast()
		e.mu.Unlock()
	}
}

// Slow limits a node to rate bytes per second in each direction, over all of its connections. A
// rate of 0 removes the limit.
func (n *Network) Slow(node identity.NodeID, rate int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.rates == nil {
		n.rates = map[raft.ServerAddress]int{}
	}
	n.rates[raft.ServerAddress(node.String())] = rate
}

// sharedRate returns one connection's share of the bytes per second in a direction (sender,
// receiver), or 0 if there is no limit.
func (n *Network) sharedRate(direction [2]raft.ServerAddress) int {
	n.mu.Lock()
	defer n.mu.Unlock()

	rate := 0
	for _, node := range direction {
		if r := n.rates[node]; r != 0 && (rate == 0 || r < rate) {
			rate = r
		}
	}
	if rate == 0 {
		return 0
	}

	busy := 0
	for e := range n.ends {
		if e.direction == direction && e.sending.Load() {
			busy++
		}
	}
	return max(1, rate/max(1, busy))
}

func (n *Network) isMuted(direction [2]raft.ServerAddress) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.muted[direction]
}

// connEnd is one side of a connection. Like a socket, it buffers writes and sends them in the
// background.
type connEnd struct {
	net.Conn
	net       *Network
	direction [2]raft.ServerAddress

	mu     sync.Mutex // guards the following
	queue  []byte
	closed bool
	wake   *sync.Cond

	sending atomic.Bool
}

// queueBytes is the size of the send buffer.
const queueBytes = 1 << 20

// newEnd wraps c and starts its sendLoop. The caller holds n.mu.
func (n *Network) newEnd(c net.Conn, from, to raft.ServerAddress) *connEnd {
	e := &connEnd{Conn: c, net: n, direction: [2]raft.ServerAddress{from, to}}
	e.wake = sync.NewCond(&e.mu)
	n.ends[e] = struct{}{}
	go e.sendLoop()
	return e
}

func (e *connEnd) Write(b []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed || len(e.queue) > queueBytes {
		return 0, net.ErrClosed
	}

	e.queue = append(e.queue, b...)
	e.wake.Signal()
	return len(b), nil
}

// sendLoop sends the queued bytes until either side closes the connection.
func (e *connEnd) sendLoop() {
	for {
		e.mu.Lock()
		for !e.closed && (len(e.queue) == 0 || e.net.isMuted(e.direction)) {
			e.wake.Wait()
		}
		b := e.queue
		closed := e.closed
		e.queue = nil
		e.mu.Unlock()

		if closed {
			return
		}
		if err := e.writeThrottled(b); err != nil {
			e.Close()
			return
		}
	}
}

// packetSize is how many bytes are sent at once if the rate is limited.
const packetSize = 1 << 10

func (e *connEnd) writeThrottled(b []byte) error {
	e.sending.Store(true)
	defer e.sending.Store(false)

	for len(b) > 0 {
		next := b
		if rate := e.net.sharedRate(e.direction); rate > 0 {
			next = b[:min(len(b), packetSize)]
			time.Sleep(time.Duration(len(next)) * time.Second / time.Duration(rate))
		}
		if _, err := e.Conn.Write(next); err != nil {
			return err
		}
		b = b[len(next):]
	}
	return nil
}

// Close implements net.Conn.
func (e *connEnd) Close() error {
	e.net.mu.Lock()
	delete(e.net.ends, e)
	e.net.mu.Unlock()

	e.mu.Lock()
	e.closed = true
	e.wake.Broadcast()
	e.mu.Unlock()
	return e.Conn.Close()
}

// Layer is one node's listener and dialler.
type Layer struct {
	net    *Network
	self   raft.ServerAddress
	accept chan net.Conn
	done   chan struct{}
	once   sync.Once
}

// Accept implements net.Listener.
func (l *Layer) Accept() (net.Conn, error) {
	select {
	case c := <-l.accept:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Dial implements store.StreamLayer.
func (l *Layer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	l.net.mu.Lock()
	peer := l.net.layers[to]
	isCut := l.net.cut[l.self] || l.net.cut[to]
	isMuted := l.net.muted[[2]raft.ServerAddress{l.self, to}] || l.net.muted[[2]raft.ServerAddress{to, l.self}]
	l.net.mu.Unlock()
	if peer == nil || isCut || isMuted {
		return nil, errUnreachable
	}

	a, b := net.Pipe()
	l.net.mu.Lock()
	near := l.net.newEnd(a, l.self, to)
	far := l.net.newEnd(b, to, l.self)
	l.net.mu.Unlock()

	select {
	case peer.accept <- far:
		l.net.mu.Lock()
		defer l.net.mu.Unlock()
		l.net.conns[a] = [2]raft.ServerAddress{l.self, to}
		return near, nil
	case <-peer.done:
	case <-time.After(timeout):
	}
	return nil, errors.Join(errUnreachable, near.Close(), far.Close())
}

// Close implements net.Listener.
func (l *Layer) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

// Addr implements net.Listener.
func (l *Layer) Addr() net.Addr { return addr(l.self) }

type addr raft.ServerAddress

func (addr) Network() string  { return "storetest" }
func (a addr) String() string { return string(a) }
