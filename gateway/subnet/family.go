package subnet

import "net/netip"

// family is an IP version as nft spells it.
type family string

const (
	ipv4 family = "ip"
	ipv6 family = "ip6"
)

func families() []family { return []family{ipv4, ipv6} }

func (f family) has(p netip.Prefix) bool { return p.Addr().Is4() == (f == ipv4) }

// of picks the family's prefixes.
func (f family) of(all []netip.Prefix) []netip.Prefix {
	var out []netip.Prefix
	for _, p := range all {
		if f.has(p) {
			out = append(out, p)
		}
	}
	return out
}
