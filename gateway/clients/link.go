package clients

import (
	"net/netip"
	"os"
	"sync"

	"golang.zx2c4.com/wireguard/tun"
	"gvisor.dev/gvisor/pkg/tcpip/header"
)

// queueSize is how many packets may wait for encryption, in buffers of their own size.
const queueSize = 1024

// link is the plaintext side of the device: a tun.Device in memory.
type link struct {
	roster   func() *roster
	inbound  *window
	outbound *window
	receive  func(from *client, packet []byte)
	queue    chan *[]byte
	spare    sync.Pool
	events   chan tun.Event // carries nothing, and is closed with the link
}

func newLink(roster func() *roster, inbound, outbound *window, receive func(*client, []byte)) *link {
	return &link{roster: roster, inbound: inbound, outbound: outbound, receive: receive, queue: make(chan *[]byte, queueSize), events: make(chan tun.Event)}
}

func (l *link) deliver(packet []byte) {
	_, to := addresses(packet)
	c := l.roster().byAddress[to]
	if c == nil || !c.reachable() {
		return
	}
	held, ok := l.spare.Get().(*[]byte)
	if !ok {
		held = new([]byte)
	}
	*held = append((*held)[:0], packet...)
	select {
	case l.queue <- held:
		c.tx.Add(uint64(len(packet)))
	default:
		l.spare.Put(held)
	}
}

// Read implements tun.Device.
func (l *link) Read(bufs [][]byte, sizes []int, offset int) (int, error) {
	select {
	case held := <-l.queue:
		l.outbound.enter(bufs[0])
		sizes[0] = copy(bufs[0][offset:], *held)
		l.spare.Put(held)
		return 1, nil
	case <-l.events:
		return 0, os.ErrClosed
	}
}

// Write implements tun.Device. WireGuard has checked the source addresses.
func (l *link) Write(bufs [][]byte, offset int) (int, error) {
	for _, buf := range bufs {
		l.inbound.leave(buf, func() {
			packet := buf[offset:]
			from, _ := addresses(packet)
			if c := l.roster().byAddress[from]; c != nil {
				c.heard()
				c.rx.Add(uint64(len(packet)))
				l.receive(c, packet)
			}
		})
	}
	return len(bufs), nil
}

func (l *link) Close() error {
	close(l.events)
	return nil
}
func (l *link) Events() <-chan tun.Event { return l.events }
func (*link) File() *os.File             { return nil }
func (*link) MTU() (int, error)          { return mtu, nil }
func (*link) Name() (string, error)      { return "clients", nil }
func (*link) BatchSize() int             { return 1 }

// addresses returns the source and destination of an IP packet, or invalid addresses for other
// data.
func addresses(packet []byte) (from, to netip.Addr) {
	switch version := header.IPVersion(packet); {
	case version == header.IPv4Version && len(packet) >= header.IPv4MinimumSize:
		from, _ = netip.AddrFromSlice(header.IPv4(packet).SourceAddressSlice())
		to, _ = netip.AddrFromSlice(header.IPv4(packet).DestinationAddressSlice())
	case version == header.IPv6Version && len(packet) >= header.IPv6MinimumSize:
		from, _ = netip.AddrFromSlice(header.IPv6(packet).SourceAddressSlice())
		to, _ = netip.AddrFromSlice(header.IPv6(packet).DestinationAddressSlice())
	}
	return from, to
}
