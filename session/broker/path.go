package broker

import (
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxPacket is the largest packet taken from or given to WebRTC: 1191 bytes
	// of SCTP, 37 of DTLS, and some room.
	maxPacket = 1500
	// maxQueued limits a path's receive queue, in packets. Further packets are dropped, as in a
	// socket's buffer, and SCTP sends them again.
	maxQueued = 512
	// fullPacket is the size from which a packet is part of a long message.
	fullPacket = 1000
)

// path is one session's share of the Hub's UDP socket, as a net.PacketConn for the ICE agent. Every
// packet on the socket begins with a tag, which identifies the receiving path.
type path struct {
	hub    *Hub
	tag    tag
	sender *sender

	incoming  chan packet
	first     atomic.Pointer[packet] // is read before incoming
	done      chan struct{}
	closeOnce sync.Once
	// receivingBulk is set if a full packet has arrived since the last short packet was sent.
	receivingBulk atomic.Bool

	mu              sync.Mutex
	deadline        time.Time
	deadlineChanged chan struct{}  // closed when deadline changes
	remote          tag            // the other side's tag; 0 while unknown
	peer            netip.AddrPort // where the last packet went
	onReset         func()
}

type packet struct {
	data *[]byte
	from netip.AddrPort
}

// newPacket allocates a packet buffer for the Hub's pool.
func newPacket() any {
	b := make([]byte, 0, tagSize+maxPacket)
	return &b
}

func newPath(h *Hub, t tag) *path {
	p := &path{
		hub: h, tag: t, incoming: make(chan packet, maxQueued),
		done: make(chan struct{}), deadlineChanged: make(chan struct{}),
	}
	p.sender = newSender(p.transmitPacket)
	return p
}

// setRemoteTag sets the tag of the other side's path, with which outgoing packets begin.
func (p *path) setRemoteTag(remote tag) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.remote = remote
}

// whenReset registers f to be called once if the other side no longer knows the session. f must not
// block.
func (p *path) whenReset(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.onReset = sync.OnceFunc(f)
}

// handleReset calls onReset if the reset comes from this session's peer and names the peer's tag.
func (p *path) handleReset(unknown tag, from netip.AddrPort) {
	p.mu.Lock()
	ours := unknown == p.remote && from == p.peer
	f := p.onReset
	p.mu.Unlock()

	if ours && f != nil {
		f()
	}
}

// deliverPacket queues a copy of data, or drops it if the queue is full.
func (p *path) deliverPacket(data []byte, from netip.AddrPort) {
	if len(data) >= fullPacket {
		p.receivingBulk.Store(true)
	}

	b, _ := p.hub.packets.Get().(*[]byte)
	*b = append((*b)[:0], data...)
	select {
	case p.incoming <- packet{b, from}:
	default:
		p.hub.packets.Put(b)
	}
}

// deliverFirst puts data ahead of the queued packets. It must be called before the first read.
func (p *path) deliverFirst(data []byte, from netip.AddrPort) {
	p.first.Store(&packet{&data, from})
}

// ReadFromAddrPort blocks for the next packet. It is pion's interface for
// reading without an allocation.
func (p *path) ReadFromAddrPort(b []byte) (int, netip.AddrPort, error) {
	if in := p.first.Swap(nil); in != nil {
		return copy(b, *in.data), in.from, nil
	}

	for {
		p.mu.Lock()
		deadline := p.deadline
		deadlineChanged := p.deadlineChanged
		p.mu.Unlock()

		var timeout <-chan time.Time
		if !deadline.IsZero() {
			left := time.Until(deadline)
			if left <= 0 {
				return 0, netip.AddrPort{}, os.ErrDeadlineExceeded
			}
			timer := time.NewTimer(left)
			defer timer.Stop()
			timeout = timer.C
		}

		select {
		case in := <-p.incoming:
			n := copy(b, *in.data)
			p.hub.packets.Put(in.data)
			return n, in.from, nil
		case <-p.done:
			return 0, netip.AddrPort{}, io.EOF
		case <-timeout:
			return 0, netip.AddrPort{}, os.ErrDeadlineExceeded
		case <-deadlineChanged:
		}
	}
}

// WriteToAddrPort passes b to the sender.
func (p *path) WriteToAddrPort(b []byte, to netip.AddrPort) (int, error) {
	p.mu.Lock()
	remote := p.remote
	p.peer = netip.AddrPortFrom(to.Addr().Unmap(), to.Port())
	p.mu.Unlock()

	select {
	case <-p.done:
		return 0, net.ErrClosed
	default:
	}
	if remote == 0 || len(b) > maxPacket || !p.hub.cfg.AllowCandidate(to.Addr().Unmap()) {
		return len(b), nil // drop the packet, as the network might
	}

	if err := p.sender.writePacket(b, to); err != nil {
		return 0, err
	}

	// During a bulk transfer a short packet is usually SCTP's acknowledgement. Pausing its writer
	// makes the next acknowledgement cover more packets.
	if p.hub.cfg.AckPause > 0 && len(b) < fullPacket && p.receivingBulk.Swap(false) {
		select {
		case <-time.After(p.hub.cfg.AckPause):
		case <-p.done:
		}
	}
	return len(b), nil
}

// transmitPacket tags b and writes it to the socket.
func (p *path) transmitPacket(b []byte, to netip.AddrPort) error {
	p.mu.Lock()
	remote := p.remote
	p.mu.Unlock()

	out, _ := p.hub.packets.Get().(*[]byte)
	defer p.hub.packets.Put(out)
	*out = append(binary.BigEndian.AppendUint32((*out)[:0], uint32(remote)), b...)
	return p.hub.sendPacket(*out, to)
}

// ReadFrom is ReadFromAddrPort for net.PacketConn.
func (p *path) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := p.ReadFromAddrPort(b)
	if err != nil {
		return n, nil, err
	}
	return n, net.UDPAddrFromAddrPort(from), nil
}

// WriteTo is WriteToAddrPort for net.PacketConn.
func (p *path) WriteTo(b []byte, to net.Addr) (int, error) {
	udp, ok := to.(*net.UDPAddr)
	if !ok {
		return 0, net.InvalidAddrError("not a UDP address")
	}
	return p.WriteToAddrPort(b, udp.AddrPort())
}

// Close removes the path from the hub, which frees its tag.
func (p *path) Close() error {
	p.closeOnce.Do(func() {
		close(p.done)
		p.sender.close()
		p.hub.removePath(p.tag)
	})
	return nil
}

// LocalAddr returns the Hub's address.
func (p *path) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(p.hub.address) }

// SetReadDeadline sets the deadline, also for a read that is already blocked.
func (p *path) SetReadDeadline(t time.Time) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.deadline = t
	close(p.deadlineChanged)
	p.deadlineChanged = make(chan struct{})
	return nil
}

// SetWriteDeadline does nothing: writing to a UDP socket hardly blocks.
func (p *path) SetWriteDeadline(time.Time) error { return nil }

// SetDeadline is SetReadDeadline.
func (p *path) SetDeadline(t time.Time) error { return p.SetReadDeadline(t) }

// pathMux is an ice.UDPMux that hands a path to the single ICE agent that it was made for.
type pathMux struct{ path *path }

// GetConn returns the path, whichever ufrag the agent asks for.
func (m pathMux) GetConn(string, net.Addr) (net.PacketConn, error) { return m.path, nil }

// RemoveConnByUfrag does nothing: the link closes the path.
func (m pathMux) RemoveConnByUfrag(string) {}

// GetListenAddresses returns the only candidate, which is the Hub's address.
func (m pathMux) GetListenAddresses() []net.Addr { return []net.Addr{m.path.LocalAddr()} }

// Close does nothing: the link closes the path.
func (m pathMux) Close() error { return nil }
