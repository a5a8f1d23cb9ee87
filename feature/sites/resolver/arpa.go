package resolver

import (
	"encoding/hex"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"warren/consensus/trust"
)

// The domains of reverse look-ups (RFC 1035 section 3.5, RFC 3596 section 2.5).
const (
	arpa4 = ".in-addr.arpa"
	arpa6 = ".ip6.arpa"
)

// meshPrefixes returns the prefixes from which the mesh assigns addresses.
func meshPrefixes(log trust.Shown) []netip.Prefix {
	return append([]netip.Prefix{log.Mesh().Prefix(), log.IPv4Range()}, log.VirtualPools()...)
}

// parseReverseName returns the address that a reverse look-up asks about. The name must be in
// canonical form.
func parseReverseName(name string) (netip.Addr, bool) {
	if rest, ok := strings.CutSuffix(name, arpa4); ok {
		labels := strings.Split(rest, ".")
		slices.Reverse(labels)
		a, _ := netip.ParseAddr(strings.Join(labels, "."))
		return a, a.Is4()
	}

	rest, ok := strings.CutSuffix(name, arpa6)
	labels := strings.Split(rest, ".")
	slices.Reverse(labels)
	raw, err := hex.DecodeString(strings.Join(labels, ""))
	a, _ := netip.AddrFromSlice(raw)
	isComplete := ok && err == nil && len(labels) == 32
	return a, isComplete && a.Is6()
}

// reverseZones returns the reverse zones that cover exactly the prefix p. A label stands for 8 bits
// of an IPv4 address or 4 bits of an IPv6 address, so a prefix that ends inside a label needs
// several zones.
func reverseZones(p netip.Prefix) (zones []string) {
	labelBits := 8
	base := 10
	parent := arpa4
	digits := p.Masked().Addr().AsSlice()
	if p.Addr().Is6() {
		labelBits = 4
		base = 16
		parent = arpa6
		digits = nil
		for _, b := range p.Masked().Addr().As16() {
			digits = append(digits, b>>4, b&0xf)
		}
	}

	// The labels before the last are fixed. The last label takes every value that the prefix's
	// remaining bits allow, and each value is one zone.
	lastLabel := (p.Bits() - 1) / labelBits
	for _, d := range digits[:lastLabel] {
		parent = "." + strconv.FormatInt(int64(d), base) + parent
	}
	for i := range int64(1) << ((lastLabel+1)*labelBits - p.Bits()) {
		zones = append(zones, strconv.FormatInt(int64(digits[lastLabel])+i, base)+parent)
	}
	return zones
}
