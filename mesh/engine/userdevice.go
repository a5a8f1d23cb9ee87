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

// userDevice is the device that the tunnel writes to in ModeUserspace. It passes admitted packets
// to gVisor, the userspace IP stack. Nothing is read from it; outgoing packets use
// link.WritePackets.
type userDevice struct {
	tun.Device // a fake that does nothing
	ownStack   atomic.Pointer[userStack]
	guard      *guard
}

func newUserDevice(g *guard) *userDevice { return &userDevice{Device: tstun.NewFake(), guard: g} }

// IsFakeTun tells the tunnel library that the operating system has no such device.
func (*userDevice) IsFakeTun() bool { return true }

// Write runs on a peer's receiving goroutine, with the packets that were decrypted together. Their
// memory is reused, so gVisor gets copies. Each run of consecutive TCP segments is merged into one
// copy, as a network card with receive offload would do.
func (d *userDevice) Write(packets [][]byte, offset int) (int, error) {
	for rest := packets; len(rest) > 0; {
		to := d.stackFor(rest[0][offset:])
		r := gatherRun(rest, offset)
		rest = rest[r.count:]
		r.deliverTo(to)
	}

	forgetBuffers(packets)
	return len(packets), nil
}

// deliverTo hands a copy of the run to a stack, which may be nil.
func (r packetRun) deliverTo(to gstack.NetworkDispatcher) {
	if protocol, ok := r.networkProtocol(); ok && to != nil {
		pkt := gstack.NewPacketBuffer(gstack.PacketBufferOptions{Payload: buffer.MakeWithView(r.mergedPacket())})
		to.DeliverNetworkPacket(protocol, pkt)
		pkt.DecRef()
	}
}

// forgetBuffers empties the slice in which WireGuard has passed a peer's packets to a device. Each
// peer keeps its slice for the next batch, which would hold up to 128 buffers of 64 KiB for as long
// as the peer exists. With some dozen busy peers those fill Go's memory limit, and the collector
// then runs all the time. The packet filter shortens the slice, so its whole capacity is cleared.
func forgetBuffers(packets [][]byte) { clear(packets[:cap(packets)]) }

// stackFor returns the gateway's forwarding stack for a packet to a forwarded destination, and
// otherwise this machine's own stack. It returns nil while the engine starts or stops.
func (d *userDevice) stackFor(packet []byte) gstack.NetworkDispatcher {
	s := d.guard.transit.stack.Load()
	if s == nil || !d.guard.view.Load().forwarded.Contains(destinationAddr(packet)) {
		s = d.ownStack.Load()
	}
	if s == nil {
		return nil
	}
	return s.link.currentDispatcher()
}

// destinationAddr returns the destination in an IP header, or an invalid address if b is not one.
func destinationAddr(b []byte) netip.Addr {
	switch version := header.IPVersion(b); {
	case version == header.IPv4Version && len(b) >= header.IPv4MinimumSize:
		return netip.AddrFrom4([4]byte(header.IPv4(b).DestinationAddressSlice()))
	case version == header.IPv6Version && len(b) >= header.IPv6MinimumSize:
		return netip.AddrFrom16([16]byte(header.IPv6(b).DestinationAddressSlice()))
	}
	return netip.Addr{}
}
