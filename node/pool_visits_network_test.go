package node

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"warren/internal/testing/faulttest"
)

// wan stands in for the tunnels of a mesh. A packet takes the latencies of both its ends, and one
// in a hundred is lost. A stream sends that again, and takes three round trips to open: for the
// path, the tunnel's handshake and TCP's. A dial to a machine that is off waits for its context.
type wan struct {
	// sockets and latency are filled before anything is sent.
	sockets map[netip.AddrPort]*socket
	latency map[netip.Addr]time.Duration

	mu     sync.Mutex
	chance *rand.Rand
}

// socket is a net.PacketConn and a net.Listener.
type socket struct {
	net.PacketConn // nil; gossip calls only what is below
	wan            *wan
	at             netip.AddrPort
	packets        chan datagram
	conns          chan net.Conn
	closed         chan struct{}
	close          func()
	// dials counts those that began here.
	dials atomic.Int64
}

type datagram struct {
	data []byte
	from netip.AddrPort
}

func (w *wan) listen(at netip.AddrPort) *socket {
	s := &socket{wan: w, at: at, packets: make(chan datagram, 64), conns: make(chan net.Conn, 32), closed: make(chan struct{})}
	s.close = sync.OnceFunc(func() { close(s.closed) })
	w.sockets[at] = s
	return s
}

func (w *wan) lost() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.chance.IntN(100) == 0
}

func (s *socket) way(to netip.AddrPort) time.Duration {
	return s.wan.latency[s.at.Addr()] + s.wan.latency[to.Addr()]
}

func (s *socket) dial(ctx context.Context, _ string, to netip.AddrPort) (net.Conn, error) {
	s.dials.Add(1)
	delay := func() time.Duration {
		if s.wan.lost() {
			return 3*s.way(to) + 200*time.Millisecond
		}
		return s.way(to)
	}
	var opened <-chan time.Time
	far := s.wan.sockets[to]
	if far != nil {
		opened = time.After(5*s.way(to) + delay())
	}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-opened:
	}
	ours, theirs := faulttest.Stream(delay)
	select {
	case far.conns <- connFrom{theirs, s.at}:
		return ours, nil
	default:
		_ = ours.Close()
		return nil, net.ErrClosed
	}
}

type connFrom struct {
	net.Conn
	from netip.AddrPort
}

func (c connFrom) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.from) }

func (s *socket) WriteTo(b []byte, addr net.Addr) (int, error) {
	to, err := netip.ParseAddrPort(addr.String())
	if far := s.wan.sockets[to]; far != nil && !s.wan.lost() {
		d := datagram{bytes.Clone(b), s.at}
		time.AfterFunc(s.way(to), func() {
			select {
			case far.packets <- d:
			default:
			}
		})
	}
	return len(b), err
}

func (s *socket) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case d := <-s.packets:
		return copy(b, d.data), net.UDPAddrFromAddrPort(d.from), nil
	case <-s.closed:
		return 0, nil, net.ErrClosed
	}
}

func (s *socket) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s *socket) Close() error {
	s.close()
	return nil
}

func (s *socket) Addr() net.Addr                   { return net.TCPAddrFromAddrPort(s.at) }
func (s *socket) SetWriteDeadline(time.Time) error { return nil }
