package subnet

import "net/netip"

// family is an IP version as nft spells it.
type family string

const (
	ipv4 family = "ip"
	ipv6 family = "ip6"
)

func allFamilies() []family { return []family{ipv4, ipv6} }

func (f family) includes(p netip.Prefix) bool { return p.Addr().Is4() == (f == ipv4) }

// filterPrefixes returns the prefixes that belong to the family.
func (f family) filterPrefixes(all []netip.Prefix) []netip.Prefix {
	var out []netip.Prefix
	for _, p := range all {
		if f.includes(p) {
			out = append(out, p)
		}
	}
	return out
}
