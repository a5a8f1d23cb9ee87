package gateway

import (
	"net/netip"

	"warren/mesh/identity"
)

// Plan lists everything that a gateway serves. The zero value serves nothing.
type Plan struct {
	// Routes are the LANs of the gateway's site.
	Routes []Route
	// Overlay are the mesh's own prefixes.
	Overlay []netip.Prefix
	// Virtual are the virtual prefixes of all sites, which no LAN host may send from.
	Virtual []netip.Prefix
	// Exit holds the destinations that the gateway serves as an exit. It is empty if the gateway is
	// not an exit.
	Exit []netip.Prefix
	// Clients lists the valid clients whose tunnels end here.
	Clients []Client
}

// Route is a LAN behind the gateway.
type Route struct {
	// Prefix is the LAN's real prefix, and Virtual is an alias for it that is unique in the mesh.
	// Both have the same family and length.
	Prefix, Virtual netip.Prefix
	// Probes are addresses in Prefix. At least one of them has to answer for the LAN to count as
	// reachable.
	Probes []netip.Addr
	// Hosts are the addresses of the adopted hosts in Prefix.
	Hosts []netip.Addr
}

// Client is a stock WireGuard client.
type Client struct {
	ID identity.NodeID
	// WireGuard is the client's public key.
	WireGuard [32]byte
	// Addresses are the client's overlay addresses, IPv6 first.
	Addresses []netip.Addr
}

// Translate returns the address in the prefix to that has the same host bits as a. The prefix and
// the address must be of the same family.
func Translate(a netip.Addr, to netip.Prefix) netip.Addr {
	out := a.AsSlice()
	base := to.Addr().AsSlice()
	for i := range out {
		// hostMask has the bits of byte i that lie beyond the prefix's length.
		hostMask := byte(0xff) >> min(8, max(0, to.Bits()-8*i))
		out[i] = base[i]&^hostMask | out[i]&hostMask
	}
	a, _ = netip.AddrFromSlice(out)
	return a
}

// IsPublic reports whether a can be reached from the internet.
func IsPublic(a netip.Addr) bool {
	carrierNAT := netip.MustParsePrefix("100.64.0.0/10") // RFC 6598
	return a.IsGlobalUnicast() && !a.IsPrivate() && !carrierNAT.Contains(a.Unmap())
}
