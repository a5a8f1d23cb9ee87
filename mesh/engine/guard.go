package engine

import (
	"encoding/binary"
	"net/netip"
	"sync/atomic"

	"gvisor.dev/gvisor/pkg/tcpip"
	"gvisor.dev/gvisor/pkg/tcpip/checksum"
	"gvisor.dev/gvisor/pkg/tcpip/header"
	"tailscale.com/net/packet"
	"tailscale.com/net/tstun"
	"tailscale.com/types/ipproto"
	"tailscale.com/wgengine/filter"
	"tailscale.com/wgengine/netstack/gro"

	"warren/mesh"
)

// guard checks and dispatches packets between the packet rules and their local receivers:
//
//	tunnel -> rules -> filterInbound  -> UDP sockets, stock WireGuard clients, gVisor or TUN device
//	tunnel <- rules <- filterOutbound <- TUN device
//
// It adds three checks that the rules in Tailscale's tunnel library lack. It resets connections
// whose rule is gone, and keeps the tunnel's own datagrams out of the tunnel. And it protects the
// mesh's own ports (mesh.OwnPort), whose services trust the source address: only warren nodes may
// send to them, not other programs, stock WireGuard clients or LAN hosts.
type guard struct {
	dev       *tstun.Wrapper
	view      *atomic.Pointer[view] // the current configuration
	toClients atomic.Pointer[func(packet []byte)]

	transit    transit       // forwards to a gateway's LANs in userspace
	echoes     pendingEchoes // this node's pings that await a reply
	flows      flowTable     // admitted TCP connections
	nodeDials  nodeDials     // connections that the node itself is dialling
	probes     probes        // running tests of the host's firewall
	udpSockets udpSockets    // the node's UDP sockets inside the tunnel
	bursts     *burstDevice  // batches the node's packets; nil without a TUN device
	port       func() uint16 // returns the tunnel's UDP port
	// isKernelMode is set in ModeKernel, in which the operating system's stack sends and receives.
	isKernelMode bool
}

func (s *guard) installHooks(dev *tstun.Wrapper) {
	s.dev = dev
	if s.bursts != nil {
		s.bursts.inject = dev.InjectOutbound
	}
	dev.PostFilterPacketInboundFromWireGuard = s.filterInbound
	if s.isKernelMode {
		dev.PreFilterPacketOutboundToWireGuardNetstackIntercept = s.filterOutbound
	}
}

// filterInbound runs on the peer's receiving goroutine.
func (s *guard) filterInbound(p *packet.Parsed, _ *tstun.Wrapper, g *gro.GRO) (filter.Response, *gro.GRO) {
	return s.dispatchInbound(s.view.Load(), p), g
}

// dispatchInbound handles a packet that the rules have admitted. It returns Accept to leave the
// packet to this machine's IP stack, and DropSilently if it has refused the packet or delivered it
// itself.
func (s *guard) dispatchInbound(v *view, p *packet.Parsed) filter.Response {
	// Only peers may use the mesh's own ports, and limited peers may use nothing else.
	if mesh.OwnPort(p.Dst.Port()) && v.byAddr[p.Src.Addr()] == nil {
		return filter.DropSilently
	}
	if from := p.Src.Addr(); v.limited[from] && !allowedFromLimited(v.byAddr[from], p) {
		return filter.DropSilently
	}

	switch p.IPProto {
	case ipproto.TCP:
		f := flow{p.Src, p.Dst}
		if p.IsTCPSyn() {
			s.flows.trackFlow(f)
		} else if s.flows.isDenied(f) {
			s.resetConnection(v, p)
			return filter.DropSilently
		}
	case ipproto.UDP:
		// In kernel mode, the tunnel's own socket also listens on the overlay addresses.
		if s.isKernelMode && p.Dst.Port() == s.port() && !v.clients[p.Dst.Addr()] {
			return filter.DropSilently
		}
		if s.udpSockets.deliverPacket(p) {
			return filter.DropSilently // already delivered
		}
	default:
		// ICMP: take the replies to our own pings, and proxy pings to a gateway's LAN.
		if p.IsEchoResponse() && s.echoes.consumeReply(p) {
			return filter.DropSilently
		}
		if !s.isKernelMode && p.IsEchoRequest() && v.forwarded.Contains(p.Dst.Addr()) {
			s.transit.forwardPing(p, s.sendPacket)
			return filter.DropSilently
		}
	}

	if v.clients[p.Dst.Addr()] {
		s.deliverToClient(p.Buffer())
		return filter.DropSilently
	}
	return filter.Accept
}

// allowedFromLimited reports whether a limited peer, which has a tunnel but no grant in the access
// policy, may send p. It may use the API port between nodes, and also the gossip port if this
// machine gossips with it (InPool).
func allowedFromLimited(sender *peer, p *packet.Parsed) bool {
	if usesTCPPort(p, mesh.PeerPort) {
		return true
	}
	return sender.InPool && isGossip(p)
}

// usesTCPPort reports whether p goes to the given TCP port on this machine, or is a reply from that
// port on the sender.
func usesTCPPort(p *packet.Parsed, port uint16) bool {
	if p.IPProto != ipproto.TCP {
		return false
	}
	return p.Dst.Port() == port || (p.Src.Port() == port && !p.IsTCPSyn())
}

func isGossip(p *packet.Parsed) bool {
	return usesTCPPort(p, mesh.GossipPort) || (p.IPProto == ipproto.UDP && p.Dst.Port() == mesh.GossipPort)
}

// filterOutbound checks the packets that the operating system sends into the TUN device. It drops
// the tunnel's own datagrams, so an endpoint that is routed back into the tunnel never responds and
// is never chosen. It also drops other programs' packets to the mesh's own ports, because peers
// trust that a packet from this machine's address comes from its node.
func (s *guard) filterOutbound(p *packet.Parsed, _ *tstun.Wrapper, g *gro.GRO) (filter.Response, *gro.GRO) {
	if s.bursts != nil && s.bursts.readingOwn.Load() { // built by this process, not by the kernel
		return filter.Accept, g
	}

	if p.IPProto == ipproto.UDP && p.Src.Port() == s.port() {
		return filter.DropSilently, g
	}
	if s.probes.consumeResponse(p) {
		return filter.DropSilently, g
	}
	if mesh.OwnPort(p.Dst.Port()) && !s.nodeDials.allowsPacket(p) {
		return filter.DropSilently, g
	}

	// A stock client's tunnel ends outside this engine, so hand its packet over directly.
	if v := s.view.Load(); v.clients[p.Dst.Addr()] {
		s.deliverLocally(v, p)
		return filter.DropSilently, g
	}
	return filter.Accept, g
}

// resetConnection ends a denied connection. It sends each end the reset that the other end would
// send if it knew of no such connection (RFC 9293, section 3.5.2).
func (s *guard) resetConnection(v *view, p *packet.Parsed) {
	segment := p.Transport()
	if len(segment) < header.TCPMinimumSize || p.TCPFlags&packet.TCPRst != 0 {
		return
	}

	seq := binary.BigEndian.Uint32(segment[4:])
	ack := binary.BigEndian.Uint32(segment[8:])
	_ = s.routePacket(v, resetPacket(p.Src, p.Dst, seq)) // fails only while closing
	_ = s.routePacket(v, resetPacket(p.Dst, p.Src, ack)) // likewise
}

// resetPacket makes an IP packet with a TCP segment that has only the RST flag.
func resetPacket(from, to netip.AddrPort, seq uint32) []byte {
	return emptySegment(from, to, seq, header.TCPFlagRst)
}

// emptySegment makes an IP packet with a TCP segment that has no data.
func emptySegment(from, to netip.AddrPort, seq uint32, flags header.TCPFlags) []byte {
	src := tcpip.AddrFromSlice(from.Addr().AsSlice())
	dst := tcpip.AddrFromSlice(to.Addr().AsSlice())
	ipLen := header.IPv6MinimumSize
	if to.Addr().Is4() {
		ipLen = header.IPv4MinimumSize
	}
	tcpLen := header.TCPMinimumSize
	if flags == header.TCPFlagSyn { // hardened firewalls drop a SYN without a usual MSS
		tcpLen += header.TCPOptionMSSLength
	}

	b := make([]byte, ipLen+tcpLen)
	if to.Addr().Is4() {
		ip := header.IPv4(b)
		ip.Encode(&header.IPv4Fields{
			TotalLength: uint16(len(b)), TTL: 64,
			Protocol: uint8(header.TCPProtocolNumber), SrcAddr: src, DstAddr: dst,
		})
		ip.SetChecksum(^ip.CalculateChecksum())
	} else {
		header.IPv6(b).Encode(&header.IPv6Fields{
			PayloadLength: uint16(tcpLen), HopLimit: 64,
			TransportProtocol: header.TCPProtocolNumber, SrcAddr: src, DstAddr: dst,
		})
	}

	t := header.TCP(b[ipLen:])
	t.Encode(&header.TCPFields{
		SrcPort: from.Port(), DstPort: to.Port(), SeqNum: seq,
		DataOffset: uint8(tcpLen), Flags: flags,
	})
	if flags == header.TCPFlagSyn {
		header.EncodeMSSOption(defaultMTU-header.IPv6MinimumSize-header.TCPMinimumSize, t.Options())
	}

	sum := header.PseudoHeaderChecksum(header.TCPProtocolNumber, src, dst, uint16(tcpLen))
	t.SetChecksum(^checksum.Checksum(t, sum))
	return b
}
