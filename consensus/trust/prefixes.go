package trust

import (
	"fmt"
	"net/netip"
	"slices"
)

// A route makes a site's LAN reachable from the mesh. Many sites use the same real prefix, such as
// 192.168.1.0/24, so each route also has a "virtual" prefix: an alias of the same length that is
// unique in the mesh. This file checks prefixes, and allocates virtual ones from fixed address
// blocks, the "pools".

// A route's prefix has at least this many bits, which excludes default routes and their halves.
const (
	minRouteBits4 = 8
	minRouteBits6 = 32
)

// prefixSet is an immutable multiset of IP prefixes. Its keys have a byte for each bit, so that two
// prefixes overlap if one key begins with the other.
type prefixSet struct{ tree[prefixUse] }

type prefixUse struct {
	prefix netip.Prefix
	count  int
}

func prefixKey(p netip.Prefix) []byte {
	a := p.Addr().AsSlice()
	key := append(make([]byte, 0, 1+p.Bits()), byte(len(a)))
	for i := range p.Bits() {
		key = append(key, a[i/8]>>(7-i%8)&1)
	}
	return key
}

// add adds n, which may be negative, to the count of p.
func (s *prefixSet) add(p netip.Prefix, n int) {
	key := prefixKey(p)
	if use, _ := s.get(key); use.count+n > 0 {
		s.tree = s.with(key, prefixUse{p, use.count + n})
	} else {
		s.tree = s.without(key)
	}
}

// findOverlap finds a prefix in the set that contains p, or else one that p contains.
func (s *prefixSet) findOverlap(p netip.Prefix) (netip.Prefix, bool) {
	key := prefixKey(p)
	if use, ok := s.records.longestPrefix(key).(prefixUse); ok {
		return use.prefix, true
	}
	for use := range valuesUnder(s.tree, key) {
		return use.prefix, true
	}
	return netip.Prefix{}, false
}

func hostPrefix(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// CheckPrefix checks that a prefix is allowed for a LAN, regardless of existing sites. It returns
// nil, or an ErrInvalid that states the rule.
func (l *Log) CheckPrefix(p netip.Prefix) error {
	widest := minRouteBits6
	if p.Addr().Is4() {
		widest = minRouteBits4
	}
	switch {
	case p != p.Masked():
		return fmt.Errorf("%w: %s has host bits set", ErrInvalid, p)
	case p.Bits() < widest:
		return fmt.Errorf("%w: %s is too wide: a route is at most a /%d", ErrInvalid, p, widest)
	}

	for _, block := range []struct {
		netip.Prefix
		what string
	}{
		{l.ipv4, "the mesh's own range"},
		{l.mesh.Prefix(), "the mesh's own range"},
		{netip.MustParsePrefix("127.0.0.1/32"), "the loopback address"},
		{netip.MustParsePrefix("169.254.0.0/16"), "the link-local range"},
		{netip.MustParsePrefix("fe80::/10"), "the link-local range"},
		{netip.MustParsePrefix("224.0.0.0/4"), "the multicast range"},
		{netip.MustParsePrefix("ff00::/8"), "the multicast range"},
		{netip.MustParsePrefix("0.0.0.0/8"), "the reserved range"},
		{netip.MustParsePrefix("240.0.0.0/4"), "the reserved range"},
		{netip.MustParsePrefix("::/8"), "the reserved range"}, // with IPv4-mapped addresses
	} {
		if p.Overlaps(block.Prefix) {
			return fmt.Errorf("%w: %s overlaps %s %s", ErrInvalid, p, block.what, block.Prefix)
		}
	}
	return nil
}

// allPools returns the pools in order of preference. The first is reserved for benchmarks
// (RFC 2544), so LANs seldom use it.
func (l *Log) allPools() []netip.Prefix {
	v4 := []netip.Prefix{netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("10.160.0.0/12")}
	ula := l.mesh.Prefix().Addr().As16()
	ula[3] ^= 1 // next to the /32 that holds the mesh's own prefix
	return append(slices.DeleteFunc(v4, l.ipv4.Overlaps), netip.PrefixFrom(netip.AddrFrom16(ula), minRouteBits6).Masked())
}

// VirtualPools returns the blocks that FreeVirtual allocates from, IPv4 first. The second IPv4
// block is listed only while it is in use. An admin can sign prefixes outside of them.
func (l *Log) VirtualPools() []netip.Prefix {
	var out []netip.Prefix
	for i, pool := range l.allPools() {
		if _, used := l.sites.virtual.findOverlap(pool); used || i == 0 || pool.Addr().Is6() {
			out = append(out, pool)
		}
	}
	return out
}

// FreeVirtual proposes a virtual prefix for a LAN of the site with that label. It prefers the
// virtual prefix that the LAN had before, and then the lowest free prefix of the pools, which
// leaves the widest blocks whole. The prefixes of other removed routes come last, since bookmarks
// may still point to them.
func (l *Log) FreeVirtual(label string, lan netip.Prefix) (netip.Prefix, bool) {
	sites := l.sites // a copy, so adding the LAN leaves the log as it is
	sites.lans.add(lan, 1)
	inUse := []prefixSet{sites.virtual, sites.lans}
	if former, ok := sites.removed.get(removedKey(label, lan)); ok {
		if p, ok := lowestFree(former.Virtual, lan.Bits(), inUse); ok {
			return p, true
		}
	}

	// The first round also avoids the retired prefixes, which removed routes had.
	for _, avoid := range [][]prefixSet{{sites.virtual, sites.lans, sites.retired}, inUse} {
		for _, pool := range l.allPools() {
			if pool.Addr().Is4() != lan.Addr().Is4() || pool.Bits() > lan.Bits() {
				continue
			}
			if p, ok := lowestFree(pool, lan.Bits(), avoid); ok {
				return p, true
			}
		}
	}
	return netip.Prefix{}, false
}

// lowestFree returns the lowest prefix of the given length within block that overlaps none of the
// sets. It searches the lower half of the block, and then the upper half.
func lowestFree(block netip.Prefix, bits int, avoid []prefixSet) (netip.Prefix, bool) {
	var other netip.Prefix
	var taken bool
	for _, set := range avoid {
		if other, taken = set.findOverlap(block); taken {
			break
		}
	}

	n := block.Bits()
	switch {
	case !taken:
		return netip.PrefixFrom(block.Addr(), bits), true
	case other.Bits() <= n || n == bits: // the whole block is taken, or its halves would be too small
		return netip.Prefix{}, false
	}

	if p, ok := lowestFree(netip.PrefixFrom(block.Addr(), n+1), bits, avoid); ok {
		return p, true
	}

	a := block.Addr().AsSlice()
	a[n/8] |= 0x80 >> (n % 8)
	upper, _ := netip.AddrFromSlice(a)
	return lowestFree(netip.PrefixFrom(upper, n+1), bits, avoid)
}
