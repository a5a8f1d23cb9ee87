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

// guard stands between the packet rules and whoever receives the packets:
//
//	tunnel -> rules -> guard.in -> datagrams, clients, else intake (userspace) or device (kernel)
//	tunnel <- rules <- guard.out <------------------------------------------------- device (kernel)
//
// It does what the library's rules do not: cut connections whose rule is
// gone, keep the tunnel's own datagrams out of the tunnel, and let only nodes
// speak to the mesh's own ports: no other program, client or LAN host.
type guard struct {
	dev       *tstun.Wrapper
	view      *atomic.Pointer[view]
	toClients atomic.Pointer[func(packet []byte)]
	transit   transit
	echoes    echoes
	flows     flows
	own       speakers
	probes    probes
	datagrams datagrams
	bursts    *bursts // nil without a kernel's device
	port      func() uint16
	// kernel is ModeKernel: the system's own stack sends and receives.
	kernel bool
}

func (s *guard) install(dev *tstun.Wrapper) {
	s.dev = dev
	if s.bursts != nil {
		s.bursts.inject = dev.InjectOutbound
	}
	dev.PostFilterPacketInboundFromWireGuard = s.in
	if s.kernel {
		dev.PreFilterPacketOutboundToWireGuardNetstackIntercept = s.out
	}
}

// in runs on the receiving goroutine of the peer.
func (s *guard) in(p *packet.Parsed, _ *tstun.Wrapper, g *gro.GRO) (filter.Response, *gro.GRO) {
	return s.receive(s.view.Load(), p), g
}

// receive takes what the rules have let in, or leaves it to this machine's stack.
func (s *guard) receive(v *view, p *packet.Parsed) filter.Response {
	if mesh.OwnPort(p.Dst.Port()) && v.byAddr[p.Src.Addr()] == nil {
		return filter.DropSilently
	}
	if from := p.Src.Addr(); v.limited[from] && !ofPort(p, mesh.PeerPort) && (!v.byAddr[from].InPool || !ofGossip(p)) {
		return filter.DropSilently
	}
	switch p.IPProto {
	case ipproto.TCP:
		f := flow{p.Src, p.Dst}
		if p.IsTCPSyn() {
			s.flows.began(f)
		} else if s.flows.isCut(f) {
			s.refuse(v, p)
			return filter.DropSilently
		}
	case ipproto.UDP:
		// With the system's stack, our own socket listens here as well.
		if s.kernel && p.Dst.Port() == s.port() && !v.clients[p.Dst.Addr()] {
			return filter.DropSilently
		}
		if s.datagrams.take(p) {
			return filter.DropSilently // it has arrived
		}
	default:
		if p.IsEchoResponse() && s.echoes.take(p) {
			return filter.DropSilently
		}
		if !s.kernel && p.IsEchoRequest() && v.forwarded.Contains(p.Dst.Addr()) {
			s.transit.ping(p, s.send)
			return filter.DropSilently
		}
	}
	if v.clients[p.Dst.Addr()] {
		s.toClient(p.Buffer())
		return filter.DropSilently
	}
	return filter.Accept
}

// ofPort tells whether p goes to a TCP port of this machine, or answers from the sender's.
func ofPort(p *packet.Parsed, port uint16) bool {
	return p.IPProto == ipproto.TCP && (p.Dst.Port() == port || p.Src.Port() == port && !p.IsTCPSyn())
}

func ofGossip(p *packet.Parsed) bool {
	return ofPort(p, mesh.GossipPort) || p.IPProto == ipproto.UDP && p.Dst.Port() == mesh.GossipPort
}

// out sees what the system sends into the device. An endpoint that some route
// leads back into the tunnel gets no answer, and so is never chosen. A peer
// takes this machine's address for its node's word: others do not get there.
func (s *guard) out(p *packet.Parsed, _ *tstun.Wrapper, g *gro.GRO) (filter.Response, *gro.GRO) {
	if s.bursts != nil && s.bursts.own.Load() { // these come from route, not from the kernel
		return filter.Accept, g
	}
	if p.IPProto == ipproto.UDP && p.Src.Port() == s.port() {
		return filter.DropSilently, g
	}
	if s.probes.take(p) {
		return filter.DropSilently, g
	}
	if mesh.OwnPort(p.Dst.Port()) && !s.own.may(p) {
		return filter.DropSilently, g
	}
	if v := s.view.Load(); v.clients[p.Dst.Addr()] {
		s.within(v, p)
		return filter.DropSilently, g
	}
	return filter.Accept, g
}

// refuse ends a cut connection at both ends: to each it says what the other
// would say if it knew of no such connection (RFC 9293, section 3.5.2).
func (s *guard) refuse(v *view, p *packet.Parsed) {
	segment := p.Transport()
	if len(segment) < header.TCPMinimumSize || p.TCPFlags&packet.TCPRst != 0 {
		return
	}
	seq := binary.BigEndian.Uint32(segment[4:])
	ack := binary.BigEndian.Uint32(segment[8:])
	_ = s.route(v, reset(p.Src, p.Dst, seq)) // fails only while closing
	_ = s.route(v, reset(p.Dst, p.Src, ack)) // likewise
}

// reset makes an IP packet with a TCP segment of flag RST alone.
func reset(from, to netip.AddrPort, seq uint32) []byte {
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
