package engine

import (
	"net"
	"net/netip"
	"slices"

	"warren/mesh/cgnat"
)

// tunnelOverhead is how many bytes the tunnel adds to an overlay packet on an IPv6 underlay: 40 for
// IPv6, 8 for UDP and 32 for WireGuard's data message.
const tunnelOverhead = 80

// dropLowMTUEndpoints removes the endpoints on interfaces whose MTU is too small for a full overlay
// packet, such as other tunnels. Small packets pass there, so the path looks good, but the kernel
// refuses batches of full packets (UDP_SEGMENT does not fragment). If no endpoint would remain, all
// are kept.
func dropLowMTUEndpoints(eps []netip.AddrPort, mtu int) []netip.AddrPort {
	hasLowMTU := addressesBelowMTU(mtu + tunnelOverhead)
	kept := slices.DeleteFunc(slices.Clone(eps), func(ep netip.AddrPort) bool { return hasLowMTU[ep.Addr()] })
	if len(kept) == 0 {
		return eps
	}
	return kept
}

// addressesBelowMTU returns the addresses of the interfaces whose MTU is less than mtu.
func addressesBelowMTU(mtu int) map[netip.Addr]bool {
	ifcs, err := net.Interfaces()
	if err != nil {
		return nil
	}

	found := make(map[netip.Addr]bool)
	for _, ifc := range ifcs {
		if ifc.MTU >= mtu {
			continue
		}
		for _, a := range cgnat.InterfaceAddresses(ifc) {
			found[a] = true
		}
	}
	return found
}
