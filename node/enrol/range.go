package enrol

import (
	"net"
	"net/netip"

	"warren/mesh/cgnat"
	"warren/node/fault"
	"warren/node/platform"
)

// freeRange picks a new mesh's IPv4 range: the first of a few private /16 networks that overlaps no
// address or route of this machine. The candidates avoid the ranges that homes, hotels, clouds and
// other overlay networks (100.64.0.0/10) commonly use.
func freeRange() (netip.Prefix, error) {
	taken, err := takenPrefixes()
	if err != nil {
		return netip.Prefix{}, err
	}

	for _, text := range []string{"10.87.0.0/16", "10.213.0.0/16", "172.27.0.0/16", "10.149.0.0/16", "198.18.0.0/16"} {
		p := netip.MustParsePrefix(text)
		if !overlapsAny(p, taken) {
			return p, nil
		}
	}
	return netip.Prefix{}, fault.New(fault.Conflict, "all common private IPv4 ranges are in use on this machine").Try("--range CIDR")
}

// CheckRange returns an error if p is not an IPv4 network of a useful size, or if this machine
// already routes it elsewhere.
func CheckRange(p netip.Prefix) error {
	hasUsefulSize := p.Bits() >= 8 && p.Bits() <= 24
	if !p.Addr().Is4() || !hasUsefulSize || p != p.Masked() {
		return fault.New(fault.Invalid, "range %s is not an IPv4 network between /8 and /24", p).Try("--range 10.77.0.0/16")
	}

	taken, err := takenPrefixes()
	if err != nil {
		return err
	}
	if cgnat.TailscaleDrops(p) {
		return fault.New(fault.Conflict, "range %s overlaps 100.64.0.0/10, and Tailscale on this machine drops packets from there that are not its own", p).
			Try("--range 10.77.0.0/16")
	}
	if overlapsAny(p, taken) {
		return fault.New(fault.Conflict, "range %s overlaps a network that this machine already uses", p).Try("another --range CIDR")
	}
	return nil
}

// overlapsAny reports whether p overlaps a prefix in taken, ignoring default routes.
func overlapsAny(p netip.Prefix, taken []netip.Prefix) bool {
	for _, t := range taken {
		if t.Bits() > 0 && t.Overlaps(p) {
			return true
		}
	}
	return false
}

// takenPrefixes returns this machine's routes and the networks of its interfaces.
func takenPrefixes() ([]netip.Prefix, error) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil, fault.New(fault.Internal, "cannot list this machine's addresses: %w", err)
	}

	taken := platform.Routes()
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			taken = append(taken, p.Masked())
		}
	}
	return taken, nil
}
