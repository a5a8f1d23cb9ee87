package engine

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"tailscale.com/net/packet"
	"tailscale.com/types/ipproto"
)

// pendingEchoes holds the calls of Echo that are waiting for an ICMP echo reply.
type pendingEchoes struct {
	waiting sync.Map // of echoID to chan struct{}
}

type echoID struct {
	to     netip.Addr
	number uint32
}

// consumeReply wakes the call that waits for the echo reply p, and reports whether there was one.
func (s *pendingEchoes) consumeReply(p *packet.Parsed) bool {
	found, _ := s.waiting.LoadAndDelete(echoID{p.Src.Addr(), p.EchoIDSeq()})
	answered, ok := found.(chan struct{})
	if ok {
		close(answered)
	}
	return ok
}

// Echo sends one ICMP echo request to a stock WireGuard client or a host behind a gateway, waits
// for the reply until ctx ends, and returns the round-trip time. For members use Ping, which also
// reports the path.
func (e *Engine) Echo(ctx context.Context, to netip.Addr) (time.Duration, error) {
	to = to.Unmap()
	v := e.view.Load()
	if f := e.guard.transit.forwarder.Load(); f != nil && v.forwarded.Contains(to) {
		began := time.Now()
		err := f.Ping(ctx, to)
		return time.Since(began), err
	}

	sourceIndex := slices.IndexFunc(v.cfg.Addresses, func(p netip.Prefix) bool { return p.Addr().Is4() == to.Is4() })
	if sourceIndex < 0 {
		return 0, fmt.Errorf("ping %s: this machine has no overlay address of that family", to)
	}
	if err := e.openTunnelFor(ctx, to); err != nil {
		return 0, fmt.Errorf("ping %s: %w", to, err)
	}

	number, payload := packet.ICMPEchoPayload(nil)
	id := echoID{to, number}
	answered := make(chan struct{})
	e.guard.echoes.waiting.Store(id, answered)
	defer e.guard.echoes.waiting.Delete(id)

	began := time.Now()
	if err := e.guard.sendPacket(echoRequest(v.cfg.Addresses[sourceIndex].Addr(), to, payload)); err != nil {
		return 0, fmt.Errorf("ping %s: %w", to, err)
	}
	select {
	case <-answered:
		return time.Since(began), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("ping %s: %w", to, ctx.Err())
	}
}

func echoRequest(from, to netip.Addr, payload []byte) []byte {
	if to.Is4() {
		ip := packet.IP4Header{IPProto: ipproto.ICMPv4, Src: from, Dst: to}
		return packet.Generate(packet.ICMP4Header{IP4Header: ip, Type: packet.ICMP4EchoRequest}, payload)
	}
	ip := packet.IP6Header{IPProto: ipproto.ICMPv6, Src: from, Dst: to}
	return packet.Generate(packet.ICMP6Header{IP6Header: ip, Type: packet.ICMP6EchoRequest}, payload)
}

func echoReply(request *packet.Parsed) []byte {
	if request.IPVersion == 4 {
		h := request.ICMP4Header()
		h.ToResponse()
		return packet.Generate(h, request.Payload())
	}

	h := request.ICMP6Header()
	h.ToResponse()
	return packet.Generate(h, request.Payload())
}
