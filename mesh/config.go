package mesh

import (
	"net/netip"

	"warren/mesh/filter"
	"warren/mesh/identity"
)

// These ports inside the overlay (the WireGuard network) belong to the mesh itself. Except for
// MetricsPort, every peer may reach them, and no policy opens or closes them. They differ from
// every port that a node may listen on in the underlay (the physical network), because a node binds
// those on all addresses, including the overlay's. They are below 1024, so that no other user of
// the machine can bind them first.
const (
	// PeerPort is the TCP port of the API that members offer each other.
	PeerPort = 418
	// SessionPort is the UDP port of the WebRTC sessions.
	SessionPort = 418
	// GossipPort is the UDP and TCP port of package gossip.
	GossipPort = 419
	// MetricsPort is where programs read a machine's metrics, and a controller's Prometheus API. It
	// is closed until an "ip" grant in the access policy opens it. No exporter uses this number.
	MetricsPort = 420
)

// OwnPort reports whether a port inside the overlay belongs to the mesh itself.
// The services on these ports authenticate a peer by its overlay address.
func OwnPort(port uint16) bool {
	return port == PeerPort || port == SessionPort || port == GossipPort
}

// BypassesFirewall reports whether members reach a port inside the overlay whatever the host's
// firewall says. Those are the ports that the node itself serves.
func BypassesFirewall(port uint16) bool { return OwnPort(port) || port == MetricsPort }

// Config is the desired state of this machine's tunnels, which the node computes from the
// membership and the access policy. The zero value describes a machine without peers.
type Config struct {
	Self identity.NodeID
	Mesh identity.MeshID
	// Addresses are this machine's overlay addresses: a /128, and a /32 if it has one.
	Addresses []netip.Prefix
	// Routes are the overlay's prefixes: the mesh's /48 and its IPv4 range. Of the IPv4 range, only
	// the addresses of peers are routed into the tunnel.
	Routes []netip.Prefix
	// Peers are sorted by ID; no two share an ID or a WireGuard key.
	Peers []Peer
	// Networks are the networks behind gateways that this machine exchanges packets with.
	// No two overlap.
	Networks []Network
	// Forwarded are the destinations to which this machine forwards packets as a gateway, in the
	// form in which members dial them.
	Forwarded []netip.Prefix
	// Clients are the overlay addresses of the stock WireGuard clients (phones or routers without
	// warren) whose tunnels end at this machine.
	Clients []netip.Addr
	// Filter says which flows peers may open to this machine; nil allows nothing.
	Filter *filter.Rules
	// Relays are the members that help other members to connect, sorted by ID. They include this
	// machine if it is a relay.
	Relays []Relay
	// Home is this machine's last home relay, to which it stays connected so that peers can reach
	// it there. Zero means none.
	Home identity.NodeID
	// Large is set if the mesh has so many machines that idle traffic on tunnels and relays must be
	// kept low.
	Large bool
}

// Peer is a member with which this machine may have a tunnel.
type Peer struct {
	ID identity.NodeID
	// WireGuard is the Curve25519 public key of the peer's tunnels.
	WireGuard [32]byte
	// Disco is its Curve25519 public key for path discovery (NAT traversal).
	Disco [32]byte
	// Addresses are the peer's overlay addresses, IPv6 first.
	Addresses []netip.Addr
	// AllowedIPs are the prefixes that WireGuard accepts only from this peer, and routes to it: the
	// addresses of the peer and of its stock WireGuard clients.
	AllowedIPs []netip.Prefix
	// Endpoints are underlay addresses, as the peer stated them; may be empty.
	Endpoints []netip.AddrPort
	// Home is the peer's home relay; zero means none.
	Home identity.NodeID
	// Limited marks a peer that has a tunnel although the policy grants it nothing. It can reach
	// only PeerPort, whatever the filter says.
	Limited bool
	// InPool marks a Limited peer that this machine gossips with. It can reach GossipPort too.
	InPool bool
}

// ExitNetwork is the ID of the Network that stands for the internet, when this machine reaches it
// through an exit gateway.
const ExitNetwork = "exit"

// Network is a LAN of another site, or the internet behind an exit. Packets are
// accepted from any of its gateways, and sent to one of them.
//
// Sites may use the same LAN addresses, so each LAN also has a virtual prefix that is unique in the
// mesh. Its gateways translate between the two.
type Network struct {
	// ID is the text of the virtual prefix, or ExitNetwork.
	ID string
	// Prefixes are a LAN's virtual prefix and, unless another site uses it too, its real prefix.
	// A private machine may have only single addresses of the virtual prefix. For an exit they are
	// all public addresses that belong to no site.
	Prefixes []netip.Prefix
	// Gateways are the peers that lead to the network, in order of preference.
	Gateways []identity.NodeID
}

// IsVirtual reports whether p lies in the network's virtual prefix.
func (n Network) IsVirtual(p netip.Prefix) bool {
	virtual, err := netip.ParsePrefix(n.ID)
	return err == nil && virtual.Contains(p.Addr())
}

// Relay is a member that carries messages between members that cannot reach each other. It also
// carries their packets if there is no other path.
type Relay struct {
	ID identity.NodeID
	// Name is the relay's display name.
	Name string
	// Certificate is the SHA-256 of the certificate at its TLS addresses.
	Certificate [32]byte
	// TLS are its "HOST:PORT" addresses for DERP (Tailscale's relay protocol), the preferred first.
	TLS []string
	// STUN are the UDP ports on the same hosts that tell callers which address
	// and port they come from.
	STUN []uint16
	// PacketRelay are the possible UDP addresses of its packet relay; empty if it has none.
	PacketRelay []netip.AddrPort
}
