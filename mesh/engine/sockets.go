package engine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"warren/mesh"
)

// Listen accepts TCP connections on one of this machine's overlay addresses. The packet rules
// decide who may connect.
func (e *Engine) Listen(ctx context.Context, at netip.AddrPort) (net.Listener, error) {
	at = unmapAddrPort(at)
	if !e.view.Load().isSelf(at.Addr()) {
		return nil, fmt.Errorf("listen on %s: not an overlay address of this machine", at)
	}
	return e.stack.listen(ctx, at)
}

// ListenPacket opens a UDP socket on one of this machine's overlay addresses. Its LocalAddr is a
// *net.UDPAddr with that address. Each datagram must fit in one packet of the tunnel.
func (e *Engine) ListenPacket(at netip.AddrPort) (net.PacketConn, error) {
	at = unmapAddrPort(at)
	if !e.view.Load().isSelf(at.Addr()) {
		return nil, fmt.Errorf("listen on %s: not an overlay address of this machine", at)
	}
	if e.opts.Mode == ModeKernel && at.Port() == e.Port() {
		// The tunnel's socket has that port on all addresses, including the overlay's.
		return nil, fmt.Errorf("listen on udp %s: the tunnel has this port itself: %w", at, ErrPortTaken)
	}
	return e.guard.udpSockets.listen(at)
}

// Dial connects over "tcp" or "udp" to an address for which Routed returns true. It first opens the
// tunnel to the peer if needed, and returns ErrNoPath if the peer cannot be reached.
func (e *Engine) Dial(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error) {
	to = unmapAddrPort(to)
	if f := e.guard.transit.forwarder.Load(); f != nil && e.view.Load().forwarded.Contains(to.Addr()) {
		return f.Dial(ctx, network, to)
	}

	p, isPeer := e.view.Load().byAddr[to.Addr()]
	needsCheck := isPeer && !e.tunnels.isVerified(p.key)
	if needsCheck && network == "tcp" && e.HasValidKeys(to.Addr()) {
		return e.dialWhileOpening(ctx, p, to)
	}
	if err := e.openTunnelFor(ctx, to.Addr()); err != nil {
		return nil, fmt.Errorf("dial %s: %w", to, err)
	}
	return e.stack.dial(ctx, network, to)
}

// dialWhileOpening does not wait the three round trips that verify a tunnel, since a connection
// verifies it too. If the tunnel opens first, the connection's first packet was lost, and TCP would
// repeat it only after a second. So it then dials again.
func (e *Engine) dialWhileOpening(ctx context.Context, p *peer, to netip.AddrPort) (net.Conn, error) {
	race, endRace := context.WithCancel(ctx)
	defer endRace()
	opened := make(chan error, 1)
	go func() {
		opened <- e.openTunnel(race, p)
		endRace()
	}()

	conn, err := e.stack.dial(race, "tcp", to)
	endRace()
	openErr := <-opened
	if err == nil {
		e.tunnels.markVerified(p.key)
		return conn, nil
	}

	dialFailedFirst := errors.Is(openErr, context.Canceled) && ctx.Err() == nil
	switch {
	case dialFailedFirst:
		return nil, err
	case openErr != nil:
		return nil, fmt.Errorf("dial %s: %w", to, openErr)
	}
	return e.stack.dial(ctx, "tcp", to)
}

// openTunnelFor opens the tunnel that carries packets to an address. If the address has several
// gateways, it leaves that to the packets themselves, because waiting for a dead gateway would miss
// the fail-over.
func (e *Engine) openTunnelFor(ctx context.Context, to netip.Addr) error {
	v := e.view.Load()
	switch p, n := v.peerFor(to); {
	case v.isSelf(to), v.clients[to], n != nil && len(n.gateways) > 1:
		return nil
	case p == nil:
		return mesh.ErrUnknownPeer
	default:
		return e.openTunnel(ctx, p)
	}
}

// unmapAddrPort turns an IPv4-mapped address such as ::ffff:10.0.0.1, which a net.UDPAddr may hold,
// into 10.0.0.1.
func unmapAddrPort(ap netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}
