package plan

import (
	"cmp"
	"net/netip"
	"slices"

	"go4.org/netipx"

	"warren/consensus/trust"
)

// LANs records which sites' LAN prefixes overlap, and are therefore ambiguous in the mesh.
type LANs struct{ overlapping map[netip.Prefix]bool }

// NewLANs compares the routes of all sites.
func NewLANs(sites []trust.Site) LANs {
	var all []netip.Prefix
	for _, s := range sites {
		for _, r := range s.Routes {
			all = append(all, r.Prefix)
		}
	}

	// Prefixes are either nested or disjoint, so in this order each follows the widest that
	// contains it.
	slices.SortFunc(all, func(a, b netip.Prefix) int { return cmp.Or(a.Addr().Compare(b.Addr()), a.Bits()-b.Bits()) })
	l := LANs{overlapping: map[netip.Prefix]bool{}}
	var widest netip.Prefix
	for _, p := range all {
		if widest.Overlaps(p) {
			l.overlapping[widest] = true
			l.overlapping[p] = true
		} else {
			widest = p
		}
	}
	return l
}

// Routed returns the prefixes under which members reach the LAN r. The first is its virtual prefix,
// an alias that is unique in the mesh. Its real prefix follows, unless that overlaps another LAN's
// or is on loopback.
func (l LANs) Routed(r trust.Route) []netip.Prefix {
	if l.overlapping[r.Prefix] || r.Prefix.Addr().IsLoopback() {
		return []netip.Prefix{r.Virtual}
	}
	return []netip.Prefix{r.Virtual, r.Prefix}
}

// Internet returns the prefixes that are routed to an exit gateway: the public addresses that
// belong neither to the overlay nor to a site. The documentation ranges count as public.
func Internet(log *trust.Log) []netip.Prefix {
	var b netipx.IPSetBuilder
	b.AddPrefix(netip.MustParsePrefix("0.0.0.0/0"))
	b.AddPrefix(netip.MustParsePrefix("2000::/3"))
	for _, special := range []string{ // RFC 6890, and multicast
		"0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12",
		"192.0.0.0/24", "192.168.0.0/16", "198.18.0.0/15", "224.0.0.0/3",
		"2002::/16", // 6to4 embeds any IPv4 address
	} {
		b.RemovePrefix(netip.MustParsePrefix(special))
	}

	b.RemovePrefix(log.IPv4Range())
	for _, s := range log.Sites() {
		for _, r := range s.Routes {
			b.RemovePrefix(r.Prefix)
			b.RemovePrefix(r.Virtual)
		}
		for _, h := range s.Hosts {
			b.Remove(h.Address)
		}
	}

	set, _ := b.IPSet() // it fails for invalid prefixes, which no log holds
	return set.Prefixes()
}
