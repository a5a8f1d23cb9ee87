package sites

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"warren/mesh"
	"warren/mesh/filter"
)

func TestWhichGrantedPortsAreProbed(t *testing.T) {
	here := []netip.Prefix{netip.MustParsePrefix("100.80.0.1/32")}
	other := []netip.Prefix{netip.MustParsePrefix("100.80.0.2/32")}
	neverStarted := []netip.Prefix{netip.MustParsePrefix("100.80.0.3/32")}
	routed := func(a netip.Addr) bool { return a != neverStarted[0].Addr() }
	at := netip.MustParseAddrPort
	listeners := map[string][]netip.AddrPort{
		"tcp": {at("0.0.0.0:22"), at("[::]:80"), at("127.0.0.1:25"), at("100.80.0.1:420")},
		"udp": {at("0.0.0.0:68")},
	}
	grant := func(protocol filter.Protocol, first, last uint16) filter.Rule {
		return filter.Rule{Srcs: slices.Concat(here, neverStarted, other), Dsts: here, Protocol: protocol, Ports: filter.Ports{First: first, Last: last}}
	}

	// Each probe is written as its port, whether a program surely listens, and whether the grant names it.
	for _, c := range []struct {
		rule filter.Rule
		want string
	}{
		{grant(filter.TCP, 5432, 5432), "tcp:5432 false true"},
		{grant(filter.TCP, 20, 30), "tcp:22 true true"},
		{grant(filter.UDP, 60, 70), "udp:68 true true"},
		{grant(filter.Any, 0, 65535), "tcp:22 true false, tcp:80 false false"},
		{grant(filter.UDP, 0, 65535), ""},
		{grant(filter.ICMP, 0, 65535), ""},
		{grant(filter.TCP, mesh.PeerPort, mesh.PeerPort), ""},
		{filter.Rule{Srcs: other, Dsts: other, Protocol: filter.TCP, Ports: filter.Port(22)}, ""},
	} {
		var got []string
		for _, p := range planProbes(mesh.Config{Addresses: here, Filter: &filter.Rules{List: []filter.Rule{c.rule, c.rule}}}, listeners, routed) {
			got = append(got, fmt.Sprintf("%s:%d %t %t", p.protocol, p.to.Port(), p.listening, p.explicit))
			if p.from != other[0].Addr() {
				t.Errorf("%v is probed from %s", c.rule, p.from)
			}
		}
		slices.Sort(got)
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%v: probes %q, want %q", c.rule, got, c.want)
		}
	}
}
