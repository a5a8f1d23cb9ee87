package filter

import (
	"net/netip"

	"go4.org/netipx"
	"tailscale.com/net/ipset"
	"tailscale.com/types/ipproto"
	"tailscale.com/types/logger"
	"tailscale.com/types/views"
	wgfilter "tailscale.com/wgengine/filter"
)

// Compile builds the packet filter that the tunnel runs. The filter considers only packets to
// local, which lists this machine's overlay addresses and the prefixes that it serves.
//
// If previous is the filter that is being replaced, the new filter shares its flow table and keeps
// accepting replies to existing flows. Pass nil if the new rules allow less, because that table
// also holds flows that peers opened. The capabilities say which requests peers may make in path
// discovery; they admit no packets.
func Compile(r *Rules, local []netip.Prefix, previous *wgfilter.Filter, capabilities ...wgfilter.Match) (*wgfilter.Filter, error) {
	var b netipx.IPSetBuilder
	for _, p := range local {
		b.AddPrefix(p)
	}
	set, err := b.IPSet()
	if err != nil {
		return nil, err
	}

	return wgfilter.New(append(Matches(r), capabilities...), nil, set, nil, previous, logger.Discard), nil
}

// Matches translates each rule into one Match of the tunnel library.
func Matches(r *Rules) []wgfilter.Match {
	out := make([]wgfilter.Match, 0, len(r.listOrNil()))
	for _, rule := range r.listOrNil() {
		ports := wgfilter.PortRange(rule.Ports)
		if rule.Protocol == ICMP {
			ports = wgfilter.PortRange{First: 0, Last: 65535}
		}

		m := wgfilter.Match{
			IPProto:      views.SliceOf(rule.Protocol.ipProtocols()),
			Srcs:         rule.Srcs,
			SrcsContains: ipset.NewContainsIPFunc(views.SliceOf(rule.Srcs)),
		}
		for _, d := range rule.Dsts {
			m.Dsts = append(m.Dsts, wgfilter.NetPortRange{Net: d, Ports: ports})
		}
		out = append(out, m)
	}
	return out
}

// ipProtocols returns the IP protocol numbers of p (IANA "Assigned Internet Protocol Numbers").
func (p Protocol) ipProtocols() []ipproto.Proto {
	switch p {
	case Any:
		return []ipproto.Proto{ipproto.TCP, ipproto.UDP, ipproto.ICMPv4, ipproto.ICMPv6}
	case TCP:
		return []ipproto.Proto{ipproto.TCP}
	case UDP:
		return []ipproto.Proto{ipproto.UDP}
	case ICMP:
		return []ipproto.Proto{ipproto.ICMPv4, ipproto.ICMPv6}
	}
	return nil
}
