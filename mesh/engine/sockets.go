package engine

import (
	"context"
	"fmt"
	"net"
	"net/netip"

	"warren/mesh"
)

// Listen accepts TCP connections on an own overlay address. The packet rules
// decide who gets through to it.
func (e *Engine) Listen(ctx context.Context, at netip.AddrPort) (net.Listener, error) {
	at = unmap(at)
	if !e.view.Load().isSelf(at.Addr()) {
		return nil, fmt.Errorf("listen on %s: not an overlay address of this machine", at)
	}
	return e.stack.listen(ctx, at)
}

// ListenPacket opens UDP on an own overlay address; LocalAddr is a
// *net.UDPAddr with that address. A datagram fits a packet of the tunnel.
func (e *Engine) ListenPacket(at netip.AddrPort) (net.PacketConn, error) {
	at = unmap(at)
	if !e.view.Load().isSelf(at.Addr()) {
		return nil, fmt.Errorf("listen on %s: not an overlay address of this machine", at)
	}
	if e.opts.Mode == ModeKernel && at.Port() == e.Port() {
		// The tunnel's socket has that port on all addresses, these too.
		return nil, fmt.Errorf("listen on udp %s: the tunnel has this port itself: %w", at, ErrPortTaken)
	}
	return e.guard.datagrams.listen(at)
}

// Dial connects over "tcp" or "udp" to an address that is Routed. It opens the
// tunnel to a peer first where it is not open yet, and says ErrNoPath where it
// cannot be.
func (e *Engine) Dial(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error) {
	to = unmap(to)
	if f := e.guard.transit.forwarder.Load(); f != nil && e.view.Load().forwarded.Contains(to.Addr()) {
		return f.Dial(ctx, network, to)
	}
	if err := e.openFor(ctx, to.Addr()); err != nil {
		return nil, fmt.Errorf("dial %s: %w", to, err)
	}
	return e.stack.dial(ctx, network, to)
}

// openFor opens the tunnel that packets for an address take. Where they may take
// one of several, the packets open it: waiting for a dead gateway would miss the
// fail-over.
func (e *Engine) openFor(ctx context.Context, to netip.Addr) error {
	v := e.view.Load()
	switch p, n := v.peerFor(to); {
	case v.isSelf(to), v.clients[to], n != nil && len(n.gateways) > 1:
		return nil
	case p == nil:
		return mesh.ErrUnknownPeer
	default:
		return e.open(ctx, p)
	}
}

// unmap takes ::ffff:10.0.0.1, as net.UDPAddr may hold it, for 10.0.0.1.
func unmap(ap netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}
