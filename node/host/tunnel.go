package host

import (
	"context"
	"net"
	"net/netip"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh"
	"warren/mesh/filter"
	"warren/mesh/identity"
	"warren/mesh/lan"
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
	// HasValidKeys reports whether the tunnel to a member's address needs no handshake.
	HasValidKeys(netip.Addr) bool
	// OpenDetour adds a path to a peer, whose encrypted packets the caller carries.
	OpenDetour(peer identity.NodeID, via string) (net.Conn, error)
}

// LAN finds members in this machine's local networks. Any goroutine may call it.
type LAN interface {
	// OnLink returns those of another member's endpoints that need no router.
	OnLink([]netip.AddrPort) []netip.AddrPort
	// Ask is lan.Beacon.Ask.
	Ask(context.Context, lan.Query) []*warrenv1.Statement
}

// Router is the part of the tunnel that reaches the networks behind gateways. Any goroutine may
// call it.
type Router interface {
	// InKernel reports whether packets pass through the TUN device that Device names.
	InKernel() bool
	Device() string
	// Endpoints returns the addresses to publish to peers, and a channel that is closed on a
	// change.
	Endpoints() ([]netip.AddrPort, <-chan struct{})
	// Unrouted returns the prefixes that are not routed into the tunnel because they overlap a
	// local network, and the error with which the system has rejected other routes.
	Unrouted() (hidden []netip.Prefix, refused error)

	// Ping pings a member, and Echo pings any other host.
	Ping(context.Context, identity.NodeID) (mesh.Pong, error)
	Echo(context.Context, netip.Addr) (time.Duration, error)

	// Prefer sends a network's packets to the given gateway instead of its first one.
	Prefer(network string, gateway identity.NodeID)
	// Used returns the IDs of the networks that were sent a packet since the last call.
	Used() []string
	// FirstUse receives a value when Used has a network to report.
	FirstUse() <-chan struct{}

	// Forward sets how this machine, as a gateway, reaches the destinations that it forwards to.
	Forward(mesh.Forwarder)
	// ToClients sets the receiver of packets for this gateway's stock WireGuard clients.
	ToClients(deliver func(packet []byte))
	// FromClient routes a packet from one of those clients.
	FromClient(packet []byte)
}

// Firewall finds out what the host's firewall does with the tunnel's packets. Any goroutine may
// call it. mesh/engine implements it, and describes each method.
type Firewall interface {
	// Probe tests what happens to a packet with these addresses that comes out of the tunnel.
	Probe(ctx context.Context, protocol filter.Protocol, from netip.Addr, to netip.AddrPort) (mesh.ProbeResult, error)
	// OpenTo reports whether this node and a member can connect in both directions.
	OpenTo(ctx context.Context, member netip.Addr) bool
	// LetsOutTo reports whether this node can connect to a member.
	LetsOutTo(ctx context.Context, member netip.Addr) bool
}
