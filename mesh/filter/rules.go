package filter

import (
	"fmt"
	"net/netip"
	"slices"
)

// Protocol selects the IP protocols to which a Rule applies.
type Protocol uint8

const (
	// Any is TCP, UDP and ICMP.
	Any Protocol = iota
	TCP
	UDP
	// ICMP is ICMPv4 and ICMPv6; the ports of such a Rule mean nothing.
	ICMP
)

// String returns the protocol's name as policies write it.
func (p Protocol) String() string {
	switch p {
	case Any:
		return "any"
	case TCP:
		return "tcp"
	case UDP:
		return "udp"
	case ICMP:
		return "icmp"
	}
	return fmt.Sprintf("protocol(%d)", uint8(p))
}

// Ports is an inclusive range. The zero value contains only port 0, which nothing uses, so a
// forgotten range opens no port.
type Ports struct{ First, Last uint16 }

// AllPorts returns the range of all ports.
func AllPorts() Ports { return Ports{0, 65535} }

// Port returns the range that contains only n.
func Port(n uint16) Ports { return Ports{n, n} }

// Contains reports whether n lies in the range.
func (p Ports) Contains(n uint16) bool { return p.First <= n && n <= p.Last }

// Rule allows packets from any of Srcs to any of Dsts.
type Rule struct {
	Srcs, Dsts []netip.Prefix
	Protocol   Protocol
	Ports      Ports
}

// Rules are the packet rules of one machine. The zero value, like a nil pointer,
// allows nothing. Rules are not changed once they are shared.
type Rules struct{ List []Rule }

// Allows reports whether src may open a flow to port on dst. It is the reference implementation:
// slow, but obviously correct. For ICMP the port is ignored, and every Rule between the two
// addresses counts, whatever its protocol.
func (r *Rules) Allows(src, dst netip.Addr, proto Protocol, port uint16) bool {
	if r == nil || src.Is4() != dst.Is4() {
		return false
	}

	for _, rule := range r.List {
		if !containsAddr(rule.Srcs, src) || !containsAddr(rule.Dsts, dst) {
			continue
		}
		if proto == ICMP {
			return true
		}
		if rule.Protocol != proto && rule.Protocol != Any {
			continue
		}
		if rule.Ports.Contains(port) {
			return true
		}
	}
	return false
}

// Equal reports whether r and other have the same rules in the same order.
func (r *Rules) Equal(other *Rules) bool {
	return slices.EqualFunc(r.listOrNil(), other.listOrNil(), Rule.equalsRule)
}

// Covers reports whether each rule of other lies within one rule of r, so that r certainly allows
// everything that other allows. A false result does not prove the opposite.
func (r *Rules) Covers(other *Rules) bool {
	for _, theirs := range other.listOrNil() {
		within := func(mine Rule) bool { return mine.coversRule(theirs) }
		if !slices.ContainsFunc(r.listOrNil(), within) {
			return false
		}
	}
	return true
}

func (r *Rules) listOrNil() []Rule {
	if r == nil {
		return nil
	}
	return r.List
}

func (r Rule) equalsRule(other Rule) bool {
	return r.Protocol == other.Protocol && r.Ports == other.Ports &&
		slices.Equal(r.Srcs, other.Srcs) && slices.Equal(r.Dsts, other.Dsts)
}

func (r Rule) coversRule(other Rule) bool {
	if r.Protocol != Any && r.Protocol != other.Protocol {
		return false
	}

	// ICMP has no ports.
	if other.Protocol != ICMP && (other.Ports.First < r.Ports.First || other.Ports.Last > r.Ports.Last) {
		return false
	}
	return coverPrefixes(r.Srcs, other.Srcs) && coverPrefixes(r.Dsts, other.Dsts)
}

// coverPrefixes reports whether each inner prefix lies within an outer prefix. It looks for equal
// prefixes first, because lists mostly grow by a few entries, and a list of 5,000 peers must not be
// compared pair by pair.
func coverPrefixes(outer, inner []netip.Prefix) bool {
	outerSet := make(map[netip.Prefix]struct{}, len(outer))
	for _, p := range outer {
		outerSet[p.Masked()] = struct{}{}
	}

	for _, p := range inner {
		p = p.Masked()
		covered := false
		for bits := p.Bits(); bits >= 0 && !covered; bits-- {
			_, covered = outerSet[netip.PrefixFrom(p.Addr(), bits).Masked()]
		}
		if !covered {
			return false
		}
	}
	return true
}

func containsAddr(list []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(a) })
}
