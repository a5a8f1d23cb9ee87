package engine

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"gvisor.dev/gvisor/pkg/tcpip/header"
	"tailscale.com/net/packet"
	"tailscale.com/types/ipproto"

	"warren/mesh"
	"warren/mesh/filter"
)

// Packets from the tunnel enter the kernel through a TUN device, and then meet the host's firewall.
// A probe tests that firewall locally: it writes a made-up packet to the device, and watches the
// kernel's reaction. The bypass wraps the device, and serves blocked ports of the node from gVisor,
// a userspace IP stack. It is nil if the engine runs without a device.

const (
	// probeTimeout is how long the kernel may take over a probe. It needs microseconds, but its
	// answer waits in the device's queue behind other traffic.
	probeTimeout = time.Second
	// The source ports of probes lie below the ephemeral ports of operating systems and of gVisor.
	firstProbePort = 8192
	probePorts     = 4096
)

// Probe finds out what the host's firewall does with a TCP connection or a UDP datagram that
// comes out of the tunnel. It writes a SYN or an empty datagram with those addresses to the
// device, and takes at most a second. Without a device, no firewall is in the way.
func (e *Engine) Probe(ctx context.Context, protocol filter.Protocol, from netip.Addr, to netip.AddrPort) (mesh.ProbeResult, error) {
	switch {
	case e.bypass == nil:
		return mesh.ProbeAccepted, nil
	case protocol == filter.UDP:
		return e.bypass.probeUDP(ctx, from, to)
	}
	return e.bypass.probeTCP(ctx, from, to), ctx.Err()
}

// OpenTo reports whether the host's firewall lets this node and the member at an overlay
// address connect to each other, so that neither direction needs the bypass through gVisor.
func (e *Engine) OpenTo(ctx context.Context, member netip.Addr) bool {
	b := e.bypass
	if b == nil {
		return true
	}

	localAPI := netip.AddrPortFrom(b.kernel.sourceAddress(member), mesh.PeerPort)
	return localAPI.IsValid() && b.probeTCP(ctx, member, localAPI) == mesh.ProbeAccepted && e.LetsOutTo(ctx, member)
}

// LetsOutTo reports whether the host's firewall lets this node connect to the member at an overlay
// address. It tries a real connection through the kernel.
func (e *Engine) LetsOutTo(ctx context.Context, member netip.Addr) bool {
	b := e.bypass
	if b == nil {
		return true
	}
	if e.openTunnelFor(ctx, member) != nil {
		return false
	}

	conn, err := b.kernel.dial(ctx, "tcp", netip.AddrPortFrom(member, mesh.PeerPort))
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}

// probes are the TCP probes that wait for the kernel's answer.
type probes struct {
	waiting sync.Map      // of probeID to chan mesh.ProbeResult
	count   atomic.Uint32 // rotates the source ports
}

// probeID identifies the answer to a probe.
type probeID struct {
	flow
	ack uint32
}

func (s *probes) nextSource(from netip.Addr) netip.AddrPort {
	return netip.AddrPortFrom(from, uint16(firstProbePort+s.count.Add(1)%probePorts))
}

// consumeResponse reports whether a packet from the kernel responds to a probe, and if so wakes
// that probe. Such a packet must stay out of the tunnel.
func (s *probes) consumeResponse(p *packet.Parsed) bool {
	if p.IPProto != ipproto.TCP || p.TCPFlags&(packet.TCPSyn|packet.TCPRst) == 0 || len(p.Transport()) < header.TCPMinimumSize {
		return false
	}

	found, _ := s.waiting.LoadAndDelete(probeID{flow{p.Dst, p.Src}, header.TCP(p.Transport()).AckNumber()})
	answer, ok := found.(chan mesh.ProbeResult)
	if !ok {
		return false
	}

	if p.TCPFlags&packet.TCPRst != 0 {
		answer <- mesh.ProbeRefused
	} else {
		answer <- mesh.ProbeAccepted
	}
	return true
}

// probeTCP writes a SYN to the kernel and classifies the response. It never completes the
// handshake, so the listening program notices nothing.
func (b *bypass) probeTCP(ctx context.Context, from netip.Addr, to netip.AddrPort) mesh.ProbeResult {
	pending := &b.guard.probes
	source := pending.nextSource(from)
	seq := rand.Uint32()
	id := probeID{flow{source, to}, seq + 1}
	answer := make(chan mesh.ProbeResult, 1)
	pending.waiting.Store(id, answer)
	defer pending.waiting.Delete(id)

	b.writeToKernel(emptySegment(source, to, seq, header.TCPFlagSyn))
	select {
	case result := <-answer:
		if result == mesh.ProbeAccepted {
			b.writeToKernel(resetPacket(source, to, id.ack)) // frees the half-open connection
		}
		return result
	case <-time.After(probeTimeout):
	case <-ctx.Done():
	}
	return mesh.ProbeDropped
}

// probeUDP waits at a raw socket, which gets a copy of each datagram that the firewall has let in.
func (b *bypass) probeUDP(ctx context.Context, from netip.Addr, to netip.AddrPort) (mesh.ProbeResult, error) {
	raw, err := new(net.ListenConfig).ListenPacket(ctx, "ip:udp", to.Addr().String())
	if err != nil {
		return mesh.ProbeDropped, fmt.Errorf("probe udp port %d: %w", to.Port(), err)
	}
	defer raw.Close()
	_ = raw.SetReadDeadline(time.Now().Add(probeTimeout)) // fails only once it is closed

	source := b.guard.probes.nextSource(from)
	b.writeToKernel(udpPacket(source, to, nil, packetSize(to.Addr(), 0)))
	datagram := make([]byte, header.IPv4MaximumHeaderSize+header.UDPMinimumSize)
	for {
		n, _, err := raw.ReadFrom(datagram)
		if err != nil {
			return mesh.ProbeDropped, ctx.Err() // a timeout is the result, not an error
		}
		if n == header.UDPMinimumSize && binary.BigEndian.Uint16(datagram) == source.Port() {
			return mesh.ProbeAccepted, nil
		}
	}
}
