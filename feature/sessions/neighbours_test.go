package sessions

import (
	"net/netip"
	"strings"
	"testing"
)

func TestMachinesInTheSameOfficeAreAskedFirst(t *testing.T) {
	endpoints := func(addresses string) (out []netip.AddrPort) {
		for a := range strings.FieldsSeq(addresses) {
			out = append(out, netip.AddrPortFrom(netip.MustParseAddr(a), 41820))
		}
		return out
	}
	device := endpoints("192.168.1.20 172.17.0.1 203.0.113.7")

	previous := sharedLANScore(device, endpoints("10.1.1.1 172.17.0.1 198.51.100.1"))
	if previous != 0 {
		t.Error("Docker's bridge counts as a shared LAN")
	}
	for _, nearer := range []string{"192.168.2.9 198.51.100.1", "192.168.2.9 203.0.113.7", "192.168.1.9 198.51.100.1", "192.168.1.9 203.0.113.7"} {
		score := sharedLANScore(device, endpoints(nearer))
		if score <= previous {
			t.Errorf("%s scores %d after %d", nearer, score, previous)
		}
		previous = score
	}
}
