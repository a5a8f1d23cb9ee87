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
	// maxAllocations is for each side. A browser makes two for each of its network interfaces.
	maxAllocations = 16
	// maxChannels is for each allocation. The library would bind thousands, each with a timer.
	maxChannels = 4 * maxAllocations
	// queueLength holds a key frame of a large screen, in packets.
	queueLength = 256
	// Relayed ports are the dynamic ones, which no browser blocks.
	firstPort = 49152
	portCount = 16384
)

// room is a network of its own between two browsers.
type room struct {
	name      string
	owner     identity.NodeID
	passwords map[string]string // by side
	lapse     *time.Timer

	mu          sync.Mutex
	allocations []*allocation // the oldest first
	made        int
}

// allocate gives a side a new address. At the limit that side's oldest allocation is closed,
// since a page that has lost its network leaves its allocations behind.
func (r *room) allocate(side string, ip net.IP) *allocation {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.allocations = slices.DeleteFunc(r.allocations, (*allocation).isClosed)
	own := slices.DeleteFunc(slices.Clone(r.allocations), func(a *allocation) bool { return a.side != side })
	if len(own) >= maxAllocations {
		_ = own[0].Close()
	}
	a := &allocation{
		room: r, side: side, address: &net.UDPAddr{IP: ip, Port: firstPort + r.made%portCount},
		queue: make(chan packet, queueLength), closed: make(chan struct{}),
	}
	r.made++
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

// countChannel closes an allocation that has bound too many channels.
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

// opposite returns the allocation of the other side that has an address, or nil.
func (r *room) opposite(side string, address *net.UDPAddr) *allocation {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.allocations {
		if a.side != side && a.address.Port == address.Port && a.address.IP.Equal(address.IP) {
			return a
		}
	}
	return nil
}

type packet struct {
	from    net.Addr
	content []byte
}

// allocation is a net.PacketConn in memory.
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

func (a *allocation) WriteTo(content []byte, to net.Addr) (int, error) {
	address, ok := to.(*net.UDPAddr)
	if !ok {
		return 0, errNoPeer
	}
	peer := a.room.opposite(a.side, address)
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
