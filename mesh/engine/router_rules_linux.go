package engine

import (
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/jsimonetti/rtnetlink"
	"golang.org/x/sys/unix"
)

// The priorities of the routing rules, after Tailscale's and before the main table.
// What is not for our tables jumps to the end, and goes on as if they were not there.
const (
	ruleUnderlay = 5300 + iota // the node's own packets: to the end
	ruleOverlay                // from an overlay address, or none yet: to the tables
	ruleAnswers                // from another address of the machine: to the end
	ruleShared                 // sharedTable
	ruleHome                   // the main table without its default routes
	ruleExit                   // exitTable
	ruleEnd
)

// relayPorts follow the tunnel's on a relay: two for STUN, one for packets.
const relayPorts = 3

// lastRulePort is the highest port that the kernel takes in a rule.
const lastRulePort = 65534

// rule is a routing rule. Its priority says what it does.
type rule struct {
	family   uint8
	priority uint32
	from     netip.Prefix
	udpFrom  uint16
	tcpTo    netip.AddrPort
}

func (u rule) String() string { return strconv.Itoa(int(u.priority)) }

// rulesFor gives none while all routes are in the main table. They select by port
// and address, not by mark, so that a strict reverse-path filter agrees with them.
func rulesFor(routes []tableRoute, own []netip.Prefix, want remote) []rule {
	var out []rule
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		ours := slices.DeleteFunc(slices.Clone(routes), func(t tableRoute) bool {
			return t.table == unix.RT_TABLE_MAIN || familyOf(t.to.Addr()) != family
		})
		if len(ours) == 0 {
			continue
		}
		add := func(priority uint32, u rule) {
			u.family = family
			u.priority = priority
			out = append(out, u)
		}
		add(ruleEnd, rule{})
		add(ruleUnderlay, rule{udpFrom: want.port})
		for _, s := range want.servers {
			routed := slices.ContainsFunc(ours, func(t tableRoute) bool { return t.to.Contains(s.Addr()) })
			if routed && s.Port() > 0 && s.Port() <= lastRulePort {
				add(ruleUnderlay, rule{tcpTo: s})
			}
		}
		for _, p := range own {
			if a := p.Addr(); familyOf(a) == family {
				add(ruleOverlay, rule{from: netip.PrefixFrom(a, a.BitLen())})
			}
		}
		// A source that is not chosen yet is 0.0.0.0 in IPv4, and matches no prefix in IPv6.
		if family == unix.AF_INET {
			add(ruleOverlay, rule{from: netip.MustParsePrefix("0.0.0.0/32")})
			add(ruleAnswers, rule{})
		} else {
			add(ruleAnswers, rule{from: netip.MustParsePrefix("::/1")})
			add(ruleAnswers, rule{from: netip.MustParsePrefix("8000::/1")})
		}
		add(ruleShared, rule{})
		if len(want.exit) > 0 {
			add(ruleHome, rule{})
			add(ruleExit, rule{})
		}
	}
	return out
}

func (u rule) message() *rtnetlink.RuleMessage {
	// "iif lo" is what the machine sends itself.
	a := &rtnetlink.RuleAttributes{Priority: &u.priority, Protocol: new(uint8(routeProtocol)), IIFName: new("lo")}
	m := &rtnetlink.RuleMessage{Family: u.family, Action: unix.FR_ACT_TO_TBL, Attributes: a}
	switch u.priority {
	case ruleUnderlay, ruleAnswers:
		m.Action = unix.FR_ACT_GOTO
		a.Goto = new(uint32(ruleEnd))
	case ruleOverlay:
		m.Action = unix.FR_ACT_GOTO
		a.Goto = new(uint32(ruleShared))
	case ruleShared:
		a.Table, a.IIFName = new(uint32(sharedTable)), nil // also for a gateway's LAN
	case ruleHome:
		a.Table = new(uint32(unix.RT_TABLE_MAIN))
		a.SuppressPrefixLen = new(uint32(defaultBits))
	case ruleExit:
		a.Table = new(uint32(exitTable))
	case ruleEnd:
		m.Action = unix.FR_ACT_NOP
	}
	switch {
	case u.from.IsValid():
		m.SrcLength, a.Src = uint8(u.from.Bits()), new(net.IP(u.from.Addr().AsSlice()))
	case u.udpFrom != 0:
		a.IPProto = new(uint8(unix.IPPROTO_UDP))
		a.SPortRange = &rtnetlink.RulePortRange{Start: u.udpFrom, End: uint16(min(int(u.udpFrom)+relayPorts, lastRulePort))}
	case u.tcpTo.IsValid():
		m.DstLength, a.Dst = uint8(u.tcpTo.Addr().BitLen()), new(net.IP(u.tcpTo.Addr().AsSlice()))
		a.IPProto = new(uint8(unix.IPPROTO_TCP))
		a.DPortRange = &rtnetlink.RulePortRange{Start: u.tcpTo.Port(), End: u.tcpTo.Port()}
	}
	return m
}

func (r *linkRouter) addRule(u rule) error { return r.nl.Rule.Add(u.message()) }
func (r *linkRouter) delRule(u rule) error { return r.nl.Rule.Delete(u.message()) }

// sweepRules removes the rules of a process that was killed. They did no harm
// meanwhile: their tables were emptied when its device went.
func (r *linkRouter) sweepRules() {
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		for priority := uint32(ruleUnderlay); priority <= ruleEnd; priority++ {
			ours := &rtnetlink.RuleAttributes{Priority: &priority, Protocol: new(uint8(routeProtocol))}
			for err := error(nil); err == nil; {
				err = r.nl.Rule.Delete(&rtnetlink.RuleMessage{Family: family, Attributes: ours})
			}
		}
	}
}
