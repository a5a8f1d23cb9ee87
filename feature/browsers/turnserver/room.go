package turnserver

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"warren/mesh/identity"
)

const (
	// maxAllocations is the limit for each side of a room. A browser makes two allocations for each
	// of its network interfaces.
	maxAllocations = 16
	// maxChannels is the limit for each allocation. The TURN library would bind thousands of
	// channels, each with a timer.
	maxChannels = 4 * maxAllocations
	// queueLength is an allocation's queue size in packets. It is enough for a key frame of a large
	// screen.
	queueLength = 256
	// Relayed addresses use the dynamic port range, which no browser blocks.
	firstPort = 49152
	portCount = 16384
)

// room is a private network in memory between two browsers.
type room struct {
	name      string
	owner     identity.NodeID
	passwords map[string]string // by side: Guest or Technician
	// expiry removes the room unless Hold renews it.
	expiry *time.Timer

	mu          sync.Mutex
	allocations []*allocation // the oldest first
	// totalAllocated counts all allocations ever made in the room, and determines the next port.
	totalAllocated int
}

// newAllocation gives one side a new relayed address. If that side is at its limit, its oldest
// allocation is closed, because a page that has lost its network leaves its allocations behind.
func (r *room) newAllocation(side string, ip net.IP) *allocation {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.allocations = slices.DeleteFunc(r.allocations, (*allocation).isClosed)
	sameSide := slices.DeleteFunc(slices.Clone(r.allocations), func(a *allocation) bool { return a.side != side })
	if len(sameSide) >= maxAllocations {
		_ = sameSide[0].Close()
	}

	a := &allocation{
		room: r, side: side, address: &net.UDPAddr{IP: ip, Port: firstPort + r.totalAllocated%portCount},
		queue: make(chan packet, queueLength), closed: make(chan struct{}),
	}
	r.totalAllocated++
	r.allocations = append(r.allocations, a)
	return a
}

func (r *room) closeAllocations() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.allocations {
		_ = a.Close()
	}
}

// countChannel counts a new channel for the allocation at the relayed address. It closes an
// allocation that has bound too many channels.
func (r *room) countChannel(relayed net.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.allocations {
		if a.address.String() == relayed.String() {
			a.channels++
		}
		if a.channels > maxChannels {
			_ = a.Close()
		}
	}
}

// findPeer returns the allocation that has the given address and belongs to the side opposite
// senderSide. It returns nil if there is none.
func (r *room) findPeer(senderSide string, address *net.UDPAddr) *allocation {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.allocations {
		if a.side != senderSide && a.address.Port == address.Port && a.address.IP.Equal(address.IP) {
			return a
		}
	}
	return nil
}

type packet struct {
	from    net.Addr
	content []byte
}

// allocation is the relayed end of a TURN allocation. It implements net.PacketConn in memory.
type allocation struct {
	room      *room
	side      string
	address   *net.UDPAddr
	channels  int // guarded by room.mu
	queue     chan packet
	closed    chan struct{}
	closeOnce sync.Once
}

func (a *allocation) ReadFrom(buffer []byte) (int, net.Addr, error) {
	select {
	case p := <-a.queue:
		return copy(buffer, p.content), p.from, nil
	case <-a.closed:
		return 0, nil, net.ErrClosed
	}
}

var errNoPeer = errors.New("the other side of the room does not have that address")

// WriteTo queues a packet for the other side of the room. It drops the packet if the queue is full.
func (a *allocation) WriteTo(content []byte, to net.Addr) (int, error) {
	address, ok := to.(*net.UDPAddr)
	if !ok {
		return 0, errNoPeer
	}
	peer := a.room.findPeer(a.side, address)
	if peer == nil {
		return 0, errNoPeer
	}

	select {
	case peer.queue <- packet{a.address, bytes.Clone(content)}:
	default:
	}
	return len(content), nil
}

func (a *allocation) isClosed() bool {
	select {
	case <-a.closed:
		return true
	default:
		return false
	}
}

func (a *allocation) Close() error {
	a.closeOnce.Do(func() { close(a.closed) })
	return nil
}

func (a *allocation) LocalAddr() net.Addr            { return a.address }
func (*allocation) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (*allocation) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (*allocation) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }
