package mesh

import (
	"net/netip"

	"warren/mesh/filter"
	"warren/mesh/identity"
)

// Ports inside the overlay that belong to the mesh itself. Every peer may
// reach them; no policy opens or closes them. They differ from every underlay
// port a node may listen on, which it takes on all addresses, the overlay's
// included; and below 1024 no other user of the machine can take them first.
const (
	// PeerPort is TCP: the API members offer each other.
	PeerPort = 418
	// SessionPort is UDP: the socket of the WebRTC sessions.
	SessionPort = 418
	// GossipPort is UDP and TCP: the pool of package gossip.
	GossipPort = 419
	// MetricsPort is where programs read a machine's metrics, and a controller's
	// Prometheus API. It is closed until an ip grant opens it. Below 1024 no other
	// user can take it first, and no exporter has it.
	MetricsPort = 420
)

// OwnPort reports whether a port inside the overlay belongs to the mesh itself.
// Behind these a peer's overlay address counts as the peer's word.
func OwnPort(port uint16) bool {
	return port == PeerPort || port == SessionPort || port == GossipPort
}

// BypassesFirewall reports whether members reach a port inside the overlay whatever the host's
// firewall says. Those are the ports that the node itself serves.
func BypassesFirewall(port uint16) bool { return OwnPort(port) || port == MetricsPort }

// Config is what the tunnel has to be: the packets' part of a Plan. The zero
// value is a machine that meets nobody.
type Config struct {
	Self identity.NodeID
	Mesh identity.MeshID
	// Addresses are this machine's own: a /128, and a /32 where it has one.
	Addresses []netip.Prefix
	// Routes are the overlay: the mesh's /48, and its IPv4 range, of which only peers' addresses go into the tunnel.
	Routes []netip.Prefix
	// Peers are sorted by ID; no two share an ID or a WireGuard key.
	Peers []Peer
	// Networks are those behind gateways that this machine exchanges packets with.
	// No two overlap.
	Networks []Network
	// Forwarded are the destinations that this machine, a gateway, passes packets on
	// to, as members dial them.
	Forwarded []netip.Prefix
	// Clients are the overlay addresses of the stock WireGuard clients whose tunnels
	// end at this machine.
	Clients []netip.Addr
	// Filter says what peers may begin here; nil allows nothing.
	Filter *filter.Rules
	// Relays are the members that help others to meet, sorted by ID, this
	// machine among them where it is one.
	Relays []Relay
	// Home is where this machine waited for messages last; zero is nowhere.
	Home identity.NodeID
	// Large is set in a mesh of so many machines that idle tunnels and relays have to be spared.
	Large bool
}

// Peer is a member this machine may meet.
type Peer struct {
	ID identity.NodeID
	// WireGuard and Disco are Curve25519 public keys.
	WireGuard, Disco [32]byte
	// Addresses are the peer's overlay addresses, IPv6 first.
	Addresses []netip.Addr
	// AllowedIPs are what WireGuard takes from this peer alone, and sends to it: its
	// own addresses and those of its stock WireGuard clients.
	AllowedIPs []netip.Prefix
	// Endpoints are underlay addresses, as the peer stated them; may be empty.
	Endpoints []netip.AddrPort
	// Home is the relay where the peer waits for messages; zero is none.
	Home identity.NodeID
	// Limited peers get to the peer port and to nothing else, whatever the filter says;
	// those in this machine's pool get to the gossip port too.
	Limited, InPool bool
}

// ExitNetwork is the ID of the Network that is the internet behind an exit.
const ExitNetwork = "exit"

// Network is a LAN of another site, or the internet behind an exit. Packets are
// taken from any of its gateways, and sent to one.
type Network struct {
	// ID is the text of the virtual prefix, or ExitNetwork.
	ID string
	// Prefixes are the virtual prefix and, while no other site has it, the LAN's own;
	// for an exit, all public addresses that belong to no site.
	Prefixes []netip.Prefix
	// Gateways are peers, the first choice first.
	Gateways []identity.NodeID
}

// Relay is a member that carries messages, and packets where nothing else
// does, between members that cannot reach each other.
type Relay struct {
	ID identity.NodeID
	// Name is for people.
	Name string
	// Certificate is the SHA-256 of the certificate at its TLS addresses.
	Certificate [32]byte
	// TLS are its "HOST:PORT" addresses for DERP over TLS, the first choice first.
	TLS []string
	// STUN are the UDP ports on the same hosts that tell callers which address
	// and port they come from.
	STUN []uint16
	// PacketRelay are the UDP addresses its packet relay may have; empty is none.
	PacketRelay []netip.AddrPort
}
