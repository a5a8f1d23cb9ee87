package engine

import (
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/jsimonetti/rtnetlink"
	"golang.org/x/sys/unix"
)

// These are the priorities of the policy routing rules ("ip rule") that send traffic for remote
// LANs, and for the internet behind an exit gateway, into the tunnel. They keep out the underlay
// traffic: the encrypted packets, and connections to controllers and relays. They also keep out
// packets from the machine's ordinary addresses, so that replies leave the way the request came.
//
// The rules come after Tailscale's and before the main table. A packet that is not for our tables
// jumps to ruleEnd, and is routed as if they did not exist.
const (
	ruleUnderlay = 5300 + iota // the node's own underlay packets: jump to ruleEnd
	ruleOverlay                // from our address in the tunnel, or no source yet: jump to ruleShared
	ruleReplies                // from another address of the machine: jump to ruleEnd
	ruleShared                 // look up sharedTable, which has remote LANs
	ruleMain                   // look up the main table, without its default routes
	ruleExit                   // look up exitTable, which has the internet behind an exit
	ruleEnd                    // does nothing; only the target of jumps
)

// relayPorts is how many UDP ports a relay uses after the tunnel's: two for STUN and one for
// packets.
const relayPorts = 3

// lastRulePort is the highest port that the kernel accepts in a rule.
const lastRulePort = 65534

// rule is a routing rule. Its priority determines its action, and the other fields select packets.
type rule struct {
	family   uint8
	priority uint32
	from     netip.Prefix
	udpFrom  uint16 // the tunnel's source port; the relay's ports after it match too
	tcpTo    netip.AddrPort
}

func (u rule) String() string { return strconv.Itoa(int(u.priority)) }

// rulesFor returns the rules that routes need, which is none if all routes are in the main table.
// The rules select by port and address, not by mark, so that a strict reverse-path filter agrees
// with them.
func rulesFor(routes []tableRoute, overlayAddrs []netip.Prefix, want remoteConfig) []rule {
	var out []rule
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		tableRoutes := slices.DeleteFunc(slices.Clone(routes), func(t tableRoute) bool {
			return t.table == unix.RT_TABLE_MAIN || familyOf(t.to.Addr()) != family
		})
		if len(tableRoutes) == 0 {
			continue
		}

		add := func(priority uint32, u rule) {
			u.family = family
			u.priority = priority
			out = append(out, u)
		}

		// An empty rule{} selects all packets.
		add(ruleEnd, rule{})
		add(ruleUnderlay, rule{udpFrom: want.port})
		for _, s := range want.servers {
			routed := slices.ContainsFunc(tableRoutes, func(t tableRoute) bool { return t.to.Contains(s.Addr()) })
			if routed && s.Port() > 0 && s.Port() <= lastRulePort {
				add(ruleUnderlay, rule{tcpTo: s})
			}
		}

		for _, p := range overlayAddrs {
			if a := p.Addr(); familyOf(a) == family {
				add(ruleOverlay, rule{from: netip.PrefixFrom(a, a.BitLen())})
			}
		}

		// ruleReplies must not catch a packet whose source is not chosen yet. In IPv4 that source
		// is 0.0.0.0, which gets a rule of its own. In IPv6 it matches no prefix, so the two halves
		// of the address space select all other packets.
		if family == unix.AF_INET {
			add(ruleOverlay, rule{from: netip.MustParsePrefix("0.0.0.0/32")})
			add(ruleReplies, rule{})
		} else {
			add(ruleReplies, rule{from: netip.MustParsePrefix("::/1")})
			add(ruleReplies, rule{from: netip.MustParsePrefix("8000::/1")})
		}

		add(ruleShared, rule{})
		if len(want.exit) > 0 {
			add(ruleMain, rule{})
			add(ruleExit, rule{})
		}
	}
	return out
}

func (u rule) netlinkMessage() *rtnetlink.RuleMessage {
	// "iif lo" selects the packets that originate on this machine.
	a := &rtnetlink.RuleAttributes{Priority: &u.priority, Protocol: new(uint8(routeProtocol)), IIFName: new("lo")}
	m := &rtnetlink.RuleMessage{Family: u.family, Action: unix.FR_ACT_TO_TBL, Attributes: a}

	switch u.priority {
	case ruleUnderlay, ruleReplies:
		m.Action = unix.FR_ACT_GOTO
		a.Goto = new(uint32(ruleEnd))
	case ruleOverlay:
		m.Action = unix.FR_ACT_GOTO
		a.Goto = new(uint32(ruleShared))
	case ruleShared:
		a.Table = new(uint32(sharedTable))
		a.IIFName = nil // also applies to packets from a gateway's LAN
	case ruleMain:
		a.Table = new(uint32(unix.RT_TABLE_MAIN))
		a.SuppressPrefixLen = new(uint32(defaultBits))
	case ruleExit:
		a.Table = new(uint32(exitTable))
	case ruleEnd:
		m.Action = unix.FR_ACT_NOP
	}

	switch {
	case u.from.IsValid():
		m.SrcLength = uint8(u.from.Bits())
		a.Src = new(net.IP(u.from.Addr().AsSlice()))
	case u.udpFrom != 0:
		a.IPProto = new(uint8(unix.IPPROTO_UDP))
		a.SPortRange = &rtnetlink.RulePortRange{Start: u.udpFrom, End: uint16(min(int(u.udpFrom)+relayPorts, lastRulePort))}
	case u.tcpTo.IsValid():
		m.DstLength = uint8(u.tcpTo.Addr().BitLen())
		a.Dst = new(net.IP(u.tcpTo.Addr().AsSlice()))
		a.IPProto = new(uint8(unix.IPPROTO_TCP))
		a.DPortRange = &rtnetlink.RulePortRange{Start: u.tcpTo.Port(), End: u.tcpTo.Port()}
	}
	return m
}

func (r *linkRouter) addRule(u rule) error { return r.nl.Rule.Add(u.netlinkMessage()) }
func (r *linkRouter) delRule(u rule) error { return r.nl.Rule.Delete(u.netlinkMessage()) }

// removeStaleRules removes the rules that a killed process left behind. They did no harm meanwhile,
// because their tables were emptied when its device disappeared.
func (r *linkRouter) removeStaleRules() {
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		for priority := uint32(ruleUnderlay); priority <= ruleEnd; priority++ {
			ours := &rtnetlink.RuleAttributes{Priority: &priority, Protocol: new(uint8(routeProtocol))}
			// Each call deletes one rule of this priority, and fails when none is left.
			for err := error(nil); err == nil; {
				err = r.nl.Rule.Delete(&rtnetlink.RuleMessage{Family: family, Attributes: ours})
			}
		}
	}
}
