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

// ToClients names who gets the packets for Config.Clients that the rules let in.
// deliver runs in the packet path: it copies what it keeps, and does not block.
func (e *Engine) ToClients(deliver func(packet []byte)) { e.guard.toClients.Store(&deliver) }

// FromClient takes a packet of one of Config.Clients, which is the caller's again on
// return. It goes to a peer, whose rules judge it, or under this machine's rules to
// this machine, its LANs or another client.
func (e *Engine) FromClient(b []byte) {
	var p packet.Parsed
	p.Decode(b)
	v := e.view.Load()
	switch to := p.Dst.Addr(); {
	case !v.clients[p.Src.Addr()], p.IPProto == ipproto.TSMP, mesh.OwnPort(p.Dst.Port()):
	case v.clients[to] || v.isLocal(to):
		e.guard.within(v, &p)
	default:
		_ = e.tun.InjectOutbound(slices.Clone(b)) // fails only beyond 64 KiB
	}
}

// within passes on a packet from or for a client that takes no tunnel of the
// engine's, and so meets the rules here. It never waits for the tunnel, whose
// reader may be its caller.
func (s *guard) within(v *view, p *packet.Parsed) {
	if from := p.Src.Addr(); !v.clients[from] && !v.isLocal(from) {
		return
	}
	rules := s.dev.GetFilter()
	if rules == nil || rules.RunIn(p, 0) != filter.Accept {
		return
	}
	rules.UpdateOutboundFlowState(p) // lets the answers in
	if s.receive(v, p) == filter.Accept {
		_ = s.dev.InjectInboundCopy(p.Buffer()) // fails only while closing
	}
}

// send takes a packet that the engine has made to where it belongs, past this
// machine's rules.
func (s *guard) send(b []byte) error { return s.route(s.view.Load(), b) }

func (s *guard) route(v *view, b []byte) error {
	var p packet.Parsed
	p.Decode(b)
	switch {
	case v.clients[p.Dst.Addr()]:
		s.toClient(b)
		return nil
	case v.isLocal(p.Dst.Addr()):
		return s.dev.InjectInboundCopy(b)
	case s.bursts != nil && p.IPProto == ipproto.UDP && p.Src.Port() == mesh.SessionPort:
		return s.bursts.send(b)
	}
	return s.dev.InjectOutbound(b)
}

func (s *guard) toClient(b []byte) {
	if deliver := s.toClients.Load(); deliver != nil && *deliver != nil {
		(*deliver)(b)
	}
}

// fromStack takes a packet of gVisor's.
func (s *guard) fromStack(pkt *gstack.PacketBuffer) error {
	v := s.view.Load()
	if len(v.clients) == 0 || !v.clients[destination(pkt.NetworkHeader().Slice())] {
		return s.dev.InjectOutboundPacketBuffer(pkt.IncRef())
	}
	packets, err := split(pkt)
	var p packet.Parsed
	for _, b := range packets {
		p.Decode(b)
		s.within(v, &p)
	}
	return err
}

// split does what gVisor leaves to a network card: it cuts TCP into segments, and
// gives them their checksums.
func split(pkt *gstack.PacketBuffer) ([][]byte, error) {
	whole := slices.Concat(pkt.AsSlices()...)
	gso := pkt.GSOOptions
	if gso.Type == gstack.GSONone {
		return [][]byte{whole}, nil
	}
	how := tun.GSOOptions{
		GSOType: tun.GSOTCPv4, GSOSize: gso.MSS, HdrLen: gso.L3HdrLen + uint16(header.TCP(whole[gso.L3HdrLen:]).DataOffset()),
		NeedsCsum: gso.NeedsCsum, CsumStart: gso.L3HdrLen, CsumOffset: gso.CsumOffset,
	}
	if gso.Type == gstack.GSOTCPv6 {
		how.GSOType = tun.GSOTCPv6
	}
	count := 1
	size := len(whole)
	if data := len(whole) - int(how.HdrLen); gso.MSS > 0 && data > int(gso.MSS) {
		count = data/int(gso.MSS) + 1
		size = int(how.HdrLen) + int(gso.MSS)
	} else {
		how.GSOType = tun.GSONone
	}
	out := slices.Collect(slices.Chunk(make([]byte, count*size), size))
	sizes := make([]int, count)
	n, err := tun.GSOSplit(whole, how, out, sizes, 0)
	for i := range n {
		out[i] = out[i][:sizes[i]]
	}
	return out[:n], err
}
