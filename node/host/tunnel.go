package host

import (
	"context"
	"net"
	"net/netip"
	"time"

	"warren/mesh"
	"warren/mesh/filter"
	"warren/mesh/identity"
)

// Tunnel opens sockets inside the overlay. Any goroutine may call it.
//
// mesh/engine implements Tunnel and Router, and describes each method. They are interfaces because
// a package that names the engine's own type compiles the tunnel library's generic types again.
type Tunnel interface {
	Dial(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error)
	Listen(ctx context.Context, at netip.AddrPort) (net.Listener, error)
	ListenPacket(at netip.AddrPort) (net.PacketConn, error)
	// Routed reports whether an address is reached with Dial, rather than through the system's
	// network.
	Routed(netip.Addr) bool
}

// Router is the part of the tunnel that reaches the networks behind gateways. Any goroutine may
// call it.
type Router interface {
	// InKernel reports whether packets pass through the TUN device that Device names.
	InKernel() bool
	Device() string
	Endpoints() ([]netip.AddrPort, <-chan struct{})
	Unrouted() (hidden []netip.Prefix, refused error)

	// Ping pings a member, and Echo pings any other host.
	Ping(context.Context, identity.NodeID) (mesh.Pong, error)
	Echo(context.Context, netip.Addr) (time.Duration, error)

	// These choose among the gateways of a network.
	Prefer(network string, gateway identity.NodeID)
	Used() []string
	FirstUse() <-chan struct{}

	// These carry the packets that this machine forwards as a gateway.
	Forward(mesh.Forwarder)
	ToClients(deliver func(packet []byte))
	FromClient(packet []byte)
}

// Firewall finds out what the host's firewall does with the tunnel's packets. Any goroutine may
// call it. mesh/engine implements it, and describes each method.
type Firewall interface {
	Probe(ctx context.Context, protocol filter.Protocol, from netip.Addr, to netip.AddrPort) (mesh.ProbeResult, error)
	OpenTo(ctx context.Context, member netip.Addr) bool
	LetsOutTo(ctx context.Context, member netip.Addr) bool
}
