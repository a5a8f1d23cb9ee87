package gateway

import (
	"net/netip"

	"warren/mesh/identity"
)

// Plan is what a gateway serves. The zero value serves nothing.
type Plan struct {
	// Routes are the LANs of its site.
	Routes []Route
	// Overlay are the mesh's own prefixes.
	Overlay []netip.Prefix
	// Virtual are the virtual prefixes of all sites, which no LAN host may send from.
	Virtual []netip.Prefix
	// Exit are the destinations that it serves as an exit; none where it is no exit.
	Exit []netip.Prefix
	// Clients lists the valid clients whose tunnels end here.
	Clients []Client
}

// Route is a LAN. Its two prefixes have the same family and length.
type Route struct {
	Prefix, Virtual netip.Prefix
	// Probes are addresses in Prefix of which one has to answer.
	Probes []netip.Addr
	// Hosts are the addresses in Prefix of adopted hosts.
	Hosts []netip.Addr
}

// Client is a stock WireGuard client.
type Client struct {
	ID        identity.NodeID
	WireGuard [32]byte
	// Addresses are its overlay addresses, IPv6 first.
	Addresses []netip.Addr
}

// Translate returns the address that has a's place in another prefix of a's family.
func Translate(a netip.Addr, to netip.Prefix) netip.Addr {
	out := a.AsSlice()
	base := to.Addr().AsSlice()
	for i := range out {
		host := byte(0xff) >> min(8, max(0, to.Bits()-8*i))
		out[i] = base[i]&^host | out[i]&host
	}
	a, _ = netip.AddrFromSlice(out)
	return a
}

// IsPublic reports whether the internet can send to an address.
func IsPublic(a netip.Addr) bool {
	shared := netip.MustParsePrefix("100.64.0.0/10") // RFC 6598
	return a.IsGlobalUnicast() && !a.IsPrivate() && !shared.Contains(a.Unmap())
}
