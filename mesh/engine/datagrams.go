package engine

import (
	"encoding/binary"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"gvisor.dev/gvisor/pkg/tcpip"
	"gvisor.dev/gvisor/pkg/tcpip/checksum"
	"gvisor.dev/gvisor/pkg/tcpip/header"
	"tailscale.com/net/packet"
)

// backlog is how many datagrams wait for a reader; more are dropped.
const backlog = 1024

// udpSockets holds this process's UDP sockets on the overlay, in kernel and userspace mode alike.
// They receive packets directly from the tunnel's inbound filter, and hand whole IP packets to the
// tunnel. Neither the operating system's stack nor gVisor is involved, so no other program on the
// machine can take their ports.
type udpSockets struct {
	mtu int
	// inject hands a packet to the tunnel and takes ownership of it.
	inject func(packet []byte) error
	// isSelf reports whether an address belongs to this machine.
	isSelf func(netip.Addr) bool

	mu   sync.RWMutex // guards the following
	open map[netip.AddrPort]*datagramConn
}

// listen opens a socket at a specific address and a non-zero port.
func (s *udpSockets) listen(at netip.AddrPort) (net.PacketConn, error) {
	fail := func(err error) (net.PacketConn, error) {
		return nil, &net.OpError{Op: "listen", Net: "udp", Addr: net.UDPAddrFromAddrPort(at), Err: err}
	}
	if at.Port() == 0 {
		return fail(syscall.EINVAL)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if _, taken := s.open[at]; taken {
		return fail(syscall.EADDRINUSE)
	}

	c := &datagramConn{
		sockets: s, local: at,
		queue: make(chan *datagram, backlog), done: make(chan struct{}),
	}
	c.deadline.wake = make(chan struct{})
	if s.open == nil {
		s.open = make(map[netip.AddrPort]*datagramConn)
	}
	s.open[at] = c
	return c, nil
}

// deliverPacket passes p to the socket at its destination, and reports whether there is one.
func (s *udpSockets) deliverPacket(p *packet.Parsed) bool {
	s.mu.RLock()
	c := s.open[p.Dst]
	s.mu.RUnlock()
	if c == nil {
		return false
	}

	// Bytes 4 and 5 of the UDP header are its length field. A malformed datagram is dropped.
	if segment := p.Transport(); len(segment) >= header.UDPMinimumSize {
		if n := int(binary.BigEndian.Uint16(segment[4:])); n >= header.UDPMinimumSize && n <= len(segment) {
			c.enqueueDatagram(segment[header.UDPMinimumSize:n], p.Src)
		}
	}
	return true
}

// datagram is a received datagram that waits for a reader.
type datagram struct {
	from netip.AddrPort
	n    int
	data []byte
}

// datagramConn is one socket. It has those methods of *net.UDPConn that its callers need.
type datagramConn struct {
	sockets *udpSockets
	local   netip.AddrPort
	free    sync.Pool // of *datagram

	queue  chan *datagram
	closed atomic.Bool
	done   chan struct{}

	deadline deadline
}

// enqueueDatagram queues a copy of payload, or drops it if it is too large or the queue is full.
func (c *datagramConn) enqueueDatagram(payload []byte, from netip.AddrPort) {
	if len(c.queue) == cap(c.queue) || len(payload) > c.sockets.mtu {
		return
	}

	dgram, ok := c.free.Get().(*datagram)
	if !ok {
		dgram = &datagram{data: make([]byte, c.sockets.mtu)}
	}
	dgram.from = from
	dgram.n = copy(dgram.data, payload)

	select {
	case c.queue <- dgram:
	default:
		c.free.Put(dgram)
	}
}

// ReadFromUDPAddrPort waits for a datagram. Bytes that do not fit in b are discarded.
func (c *datagramConn) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	for {
		passed, wake := c.deadline.checkPassed()
		if passed {
			return 0, netip.AddrPort{}, c.opError("read", os.ErrDeadlineExceeded)
		}

		select {
		case <-c.done:
			return 0, netip.AddrPort{}, c.opError("read", net.ErrClosed)
		case <-wake: // check the deadline again
		case dgram := <-c.queue:
			n := copy(b, dgram.data[:dgram.n])
			from := dgram.from
			c.free.Put(dgram)
			return n, from, nil
		}
	}
}

// ReadFrom implements net.PacketConn.
func (c *datagramConn) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := c.ReadFromUDPAddrPort(b)
	if err != nil {
		return 0, nil, err
	}
	return n, net.UDPAddrFromAddrPort(from), nil
}

// WriteToUDPAddrPort sends a datagram, which must fit a packet of the tunnel.
func (c *datagramConn) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	to = unmapAddrPort(to)
	size := packetSize(to.Addr(), len(b))
	switch {
	case c.closed.Load():
		return 0, c.opError("write", net.ErrClosed)
	case !to.IsValid() || to.Addr().Is4() != c.local.Addr().Is4():
		return 0, c.opError("write", syscall.EINVAL)
	case size > c.sockets.mtu:
		return 0, c.opError("write", syscall.EMSGSIZE)
	}

	// A datagram for this machine goes straight to its socket, or is lost if there is none.
	if c.sockets.isSelf(to.Addr()) {
		c.sockets.mu.RLock()
		other := c.sockets.open[to]
		c.sockets.mu.RUnlock()
		if other != nil {
			other.enqueueDatagram(b, c.local)
		}
		return len(b), nil
	}

	if err := c.sockets.inject(udpPacket(c.local, to, b, size)); err != nil {
		return 0, c.opError("write", err)
	}
	return len(b), nil
}

// WriteTo implements net.PacketConn.
func (c *datagramConn) WriteTo(b []byte, to net.Addr) (int, error) {
	u, ok := to.(*net.UDPAddr)
	if !ok || u == nil {
		return 0, c.opError("write", syscall.EINVAL)
	}
	return c.WriteToUDPAddrPort(b, u.AddrPort())
}

// Close frees the port, and wakes blocked readers.
func (c *datagramConn) Close() error {
	if c.closed.Swap(true) {
		return nil
	}

	c.sockets.mu.Lock()
	delete(c.sockets.open, c.local)
	c.sockets.mu.Unlock()
	close(c.done)
	return nil
}

// LocalAddr returns a *net.UDPAddr.
func (c *datagramConn) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(c.local) }

// SetDeadline sets only the read deadline, because writes do not wait.
func (c *datagramConn) SetDeadline(t time.Time) error { return c.SetReadDeadline(t) }

// SetReadDeadline makes reads fail from t on. The zero time means no deadline.
func (c *datagramConn) SetReadDeadline(t time.Time) error {
	c.deadline.set(t)
	return nil
}

// SetWriteDeadline does nothing: see SetDeadline.
func (c *datagramConn) SetWriteDeadline(time.Time) error { return nil }

func (c *datagramConn) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: "udp", Addr: c.LocalAddr(), Err: err}
}

// deadline is a read deadline that can be changed while a reader waits.
type deadline struct {
	mu    sync.Mutex // guards the following
	at    time.Time
	timer *time.Timer
	wake  chan struct{} // closed when the deadline passes or changes
}

// checkPassed reports whether the deadline has passed, and returns a channel that is closed when
// that may have changed.
func (d *deadline) checkPassed() (passed bool, wake <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.at.IsZero() && !time.Now().Before(d.at), d.wake
}

func (d *deadline) set(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}

	close(d.wake)
	d.at = t
	d.wake = make(chan struct{})
	if !t.IsZero() && time.Now().Before(t) {
		wake := d.wake
		d.timer = time.AfterFunc(time.Until(t), func() {
			d.mu.Lock()
			defer d.mu.Unlock()
			if d.wake == wake { // the deadline has not been changed since
				close(d.wake)
				d.wake = make(chan struct{})
			}
		})
	}
}

func packetSize(to netip.Addr, payload int) int {
	if to.Is4() {
		return header.IPv4MinimumSize + header.UDPMinimumSize + payload
	}
	return header.IPv6MinimumSize + header.UDPMinimumSize + payload
}

// udpPacket makes an IP packet with a UDP datagram.
func udpPacket(from, to netip.AddrPort, payload []byte, size int) []byte {
	src := tcpip.AddrFromSlice(from.Addr().AsSlice())
	dst := tcpip.AddrFromSlice(to.Addr().AsSlice())
	b := make([]byte, size)
	length := uint16(header.UDPMinimumSize + len(payload))
	segment := b[size-int(length):]

	if to.Addr().Is4() {
		ip := header.IPv4(b)
		ip.Encode(&header.IPv4Fields{
			TotalLength: uint16(size), TTL: 64,
			Protocol: uint8(header.UDPProtocolNumber), SrcAddr: src, DstAddr: dst,
		})
		ip.SetChecksum(^ip.CalculateChecksum())
	} else {
		header.IPv6(b).Encode(&header.IPv6Fields{
			PayloadLength: length, HopLimit: 64,
			TransportProtocol: header.UDPProtocolNumber, SrcAddr: src, DstAddr: dst,
		})
	}

	udp := header.UDP(segment)
	udp.Encode(&header.UDPFields{SrcPort: from.Port(), DstPort: to.Port(), Length: length})
	copy(segment[header.UDPMinimumSize:], payload)
	sum := header.PseudoHeaderChecksum(header.UDPProtocolNumber, src, dst, length)
	if sum = ^checksum.Checksum(segment, sum); sum == 0 {
		sum = 0xFFFF // zero means "no checksum" (RFC 768)
	}
	udp.SetChecksum(sum)
	return b
}
