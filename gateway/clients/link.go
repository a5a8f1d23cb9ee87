package clients

import (
	"net/netip"
	"os"
	"sync"

	"golang.zx2c4.com/wireguard/tun"
	"gvisor.dev/gvisor/pkg/tcpip/header"
)

// queueSize is how many packets may wait for encryption. Each waits in a small buffer rather than
// in one of wireguard-go's 64 KiB buffers.
const queueSize = 1024

// link is the plaintext side of the WireGuard device: a tun.Device in memory.
type link struct {
	roster   func() *roster
	inbound  *window
	outbound *window
	// receive is called for each decrypted packet.
	receive func(from *client, packet []byte)
	// queue holds the packets for clients until Read takes them.
	queue      chan *[]byte
	bufferPool sync.Pool
	events     chan tun.Event // carries nothing, and is closed with the link
}

func newLink(roster func() *roster, inbound, outbound *window, receive func(*client, []byte)) *link {
	return &link{roster: roster, inbound: inbound, outbound: outbound, receive: receive, queue: make(chan *[]byte, queueSize), events: make(chan tun.Event)}
}

// sendToClient queues a copy of an IP packet for the client that has its destination address. It
// drops the packet if there is no such client, the client has no session, or the queue is full.
func (l *link) sendToClient(packet []byte) {
	_, to := packetAddresses(packet)
	c := l.roster().byAddress[to]
	if c == nil || !c.hasSessionKeys() {
		return
	}

	buffer, ok := l.bufferPool.Get().(*[]byte)
	if !ok {
		buffer = new([]byte)
	}
	*buffer = append((*buffer)[:0], packet...)

	select {
	case l.queue <- buffer:
		c.tx.Add(uint64(len(packet)))
	default:
		l.bufferPool.Put(buffer)
	}
}

// Read implements tun.Device. It gives the device the next packet to encrypt.
func (l *link) Read(bufs [][]byte, sizes []int, offset int) (int, error) {
	select {
	case buffer := <-l.queue:
		l.outbound.acquireSlot(bufs[0])
		sizes[0] = copy(bufs[0][offset:], *buffer)
		l.bufferPool.Put(buffer)
		return 1, nil
	case <-l.events:
		return 0, os.ErrClosed
	}
}

// Write implements tun.Device. It takes decrypted packets from the device, which has already
// checked their source addresses.
func (l *link) Write(bufs [][]byte, offset int) (int, error) {
	for _, buf := range bufs {
		l.inbound.releaseAfter(buf, func() {
			packet := buf[offset:]
			from, _ := packetAddresses(packet)
			if c := l.roster().byAddress[from]; c != nil {
				c.recordPacket()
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

// packetAddresses returns the source and destination of an IP packet, or invalid addresses if the
// data is not an IP packet.
func packetAddresses(packet []byte) (from, to netip.Addr) {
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
