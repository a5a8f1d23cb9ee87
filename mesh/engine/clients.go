package engine

import (
	"slices"

	"github.com/tailscale/wireguard-go/tun"
	"gvisor.dev/gvisor/pkg/tcpip/header"
	gstack "gvisor.dev/gvisor/pkg/tcpip/stack"
	"tailscale.com/net/packet"
	"tailscale.com/types/ipproto"
	"tailscale.com/wgengine/filter"

	"warren/mesh"
)

// A client is a phone or router that runs stock WireGuard instead of warren. Its tunnel ends at a
// gateway, outside this engine, and its decrypted packets pass through FromClient and ToClients.
// The guard, which is the engine's packet dispatcher, routes them by the view, a snapshot of the
// configuration. "Inbound" leads to this machine's IP stack, and "outbound" into a peer's tunnel.

// ToClients sets the function that receives the admitted packets for clients. deliver runs in the
// packet path, so it must not block, and must copy any bytes that it keeps.
func (e *Engine) ToClients(deliver func(packet []byte)) { e.guard.toClients.Store(&deliver) }

// FromClient routes a packet from one of Config.Clients. The caller may reuse b afterwards. A
// packet for a peer is checked by that peer's rules. A packet for this machine, its LANs or another
// client is checked by this machine's rules.
func (e *Engine) FromClient(b []byte) {
	var p packet.Parsed
	p.Decode(b)

	v := e.view.Load()
	switch to := p.Dst.Addr(); {
	case !v.clients[p.Src.Addr()], p.IPProto == ipproto.TSMP, mesh.OwnPort(p.Dst.Port()):
		// Drop a packet with a foreign source address. A client may also use neither Tailscale's
		// control protocol (TSMP) nor the ports that are reserved for warren nodes.
		return
	case v.clients[to] || v.isLocal(to):
		e.guard.deliverLocally(v, &p)
	default:
		_ = e.tun.InjectOutbound(slices.Clone(b)) // fails only beyond 64 KiB
	}
}

// deliverLocally filters and delivers a packet from or to a client that passes through none of the
// engine's tunnels, and so would not meet the packet rules otherwise. It never waits for the
// tunnel, because the tunnel's reader may be its caller.
func (s *guard) deliverLocally(v *view, p *packet.Parsed) {
	if from := p.Src.Addr(); !v.clients[from] && !v.isLocal(from) {
		return
	}

	rules := s.dev.GetFilter()
	if rules == nil || rules.RunIn(p, 0) != filter.Accept {
		return
	}

	rules.UpdateOutboundFlowState(p) // admits the replies
	// dispatchInbound delivers to clients itself. Accept leaves the packet to this machine's stack.
	if s.dispatchInbound(v, p) == filter.Accept {
		_ = s.dev.InjectInboundCopy(p.Buffer()) // fails only while closing
	}
}

// sendPacket routes a packet that the engine has built, bypassing this machine's rules.
func (s *guard) sendPacket(b []byte) error { return s.routePacket(s.view.Load(), b) }

// routePacket passes a packet to a client, to this machine's IP stack or into a tunnel.
func (s *guard) routePacket(v *view, b []byte) error {
	var p packet.Parsed
	p.Decode(b)

	switch {
	case v.clients[p.Dst.Addr()]:
		s.deliverToClient(b)
		return nil
	case v.isLocal(p.Dst.Addr()):
		return s.dev.InjectInboundCopy(b)
	case s.bursts != nil && p.IPProto == ipproto.UDP && p.Src.Port() == mesh.SessionPort:
		return s.bursts.sendPacket(b) // WebRTC traffic enters the tunnel in batches
	}
	return s.dev.InjectOutbound(b)
}

func (s *guard) deliverToClient(b []byte) {
	if deliver := s.toClients.Load(); deliver != nil && *deliver != nil {
		(*deliver)(b)
	}
}

// routeFromStack routes a packet that gVisor, the userspace stack, sends. The tunnel splits an
// oversized TCP packet by itself, but a packet for a client has to be split here.
func (s *guard) routeFromStack(pkt *gstack.PacketBuffer) error {
	v := s.view.Load()
	if len(v.clients) == 0 || !v.clients[destinationAddr(pkt.NetworkHeader().Slice())] {
		return s.dev.InjectOutboundPacketBuffer(pkt.IncRef())
	}

	packets, err := splitSegments(pkt)
	var p packet.Parsed
	for _, b := range packets {
		p.Decode(b)
		s.deliverLocally(v, &p)
	}
	return err
}

// splitSegments does the work that gVisor offloads to a network card: it splits a large TCP packet
// into segments, and computes their checksums.
func splitSegments(pkt *gstack.PacketBuffer) ([][]byte, error) {
	whole := slices.Concat(pkt.AsSlices()...)
	gso := pkt.GSOOptions
	if gso.Type == gstack.GSONone {
		return [][]byte{whole}, nil
	}

	options := tun.GSOOptions{
		GSOType: tun.GSOTCPv4, GSOSize: gso.MSS, HdrLen: gso.L3HdrLen + uint16(header.TCP(whole[gso.L3HdrLen:]).DataOffset()),
		NeedsCsum: gso.NeedsCsum, CsumStart: gso.L3HdrLen, CsumOffset: gso.CsumOffset,
	}
	if gso.Type == gstack.GSOTCPv6 {
		options.GSOType = tun.GSOTCPv6
	}

	count := 1
	size := len(whole)
	if data := len(whole) - int(options.HdrLen); gso.MSS > 0 && data > int(gso.MSS) {
		count = data/int(gso.MSS) + 1
		size = int(options.HdrLen) + int(gso.MSS)
	} else {
		options.GSOType = tun.GSONone
	}

	out := slices.Collect(slices.Chunk(make([]byte, count*size), size))
	sizes := make([]int, count)
	n, err := tun.GSOSplit(whole, options, out, sizes, 0)
	for i := range n {
		out[i] = out[i][:sizes[i]]
	}
	return out[:n], err
}
