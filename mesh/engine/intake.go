package engine

import (
	"net/netip"
	"sync/atomic"

	"github.com/tailscale/wireguard-go/tun"
	"gvisor.dev/gvisor/pkg/buffer"
	"gvisor.dev/gvisor/pkg/tcpip/header"
	gstack "gvisor.dev/gvisor/pkg/tcpip/stack"
	"tailscale.com/net/tstun"
)

// intake is the device that the tunnel writes to in ModeUserspace: what the
// rules let in goes to gVisor. There is nothing to read; see link.WritePackets.
type intake struct {
	tun.Device // one that does nothing
	own        atomic.Pointer[userStack]
	guard      *guard
}

func newIntake(g *guard) *intake { return &intake{Device: tstun.NewFake(), guard: g} }

// IsFakeTun tells the library that the system knows of no device.
func (*intake) IsFakeTun() bool { return true }

// Write runs on the receiving goroutine of a peer, with the packets that were
// decrypted together. Their memory is used again, so gVisor gets copies: one of
// each run of segments, as a network card would that gathers them.
func (i *intake) Write(packets [][]byte, offset int) (int, error) {
	for rest := packets; len(rest) > 0; {
		to := i.stackFor(rest[0][offset:])
		r := gather(rest, offset)
		rest = rest[r.count:]
		r.deliver(to)
	}
	forgetBuffers(packets)
	return len(packets), nil
}

// deliver hands a copy of the run to a stack, which may be nil.
func (r run) deliver(to gstack.NetworkDispatcher) {
	if protocol, ok := r.protocol(); ok && to != nil {
		pkt := gstack.NewPacketBuffer(gstack.PacketBufferOptions{Payload: buffer.MakeWithView(r.view())})
		to.DeliverNetworkPacket(protocol, pkt)
		pkt.DecRef()
	}
}

// forgetBuffers empties the slice in which WireGuard has passed a peer's packets to a device. Each
// peer keeps its slice for the next batch, which would hold up to 128 buffers of 64 KiB for as long
// as the peer exists. With some dozen busy peers those fill Go's memory limit, and the collector
// then runs all the time. The packet filter shortens the slice, so its whole capacity is cleared.
func forgetBuffers(packets [][]byte) { clear(packets[:cap(packets)]) }

// stackFor is nil while the engine starts or ends.
func (i *intake) stackFor(packet []byte) gstack.NetworkDispatcher {
	s := i.guard.transit.stack.Load()
	if s == nil || !i.guard.view.Load().forwarded.Contains(destination(packet)) {
		s = i.own.Load()
	}
	if s == nil {
		return nil
	}
	return s.link.attached()
}

// destination is that of an IP header, and invalid for anything else.
func destination(b []byte) netip.Addr {
	switch version := header.IPVersion(b); {
	case version == header.IPv4Version && len(b) >= header.IPv4MinimumSize:
		return netip.AddrFrom4([4]byte(header.IPv4(b).DestinationAddressSlice()))
	case version == header.IPv6Version && len(b) >= header.IPv6MinimumSize:
		return netip.AddrFrom16([16]byte(header.IPv6(b).DestinationAddressSlice()))
	}
	return netip.Addr{}
}
