package forward

import (
	"context"
	"net"
	"net/netip"
	"testing"
)

func TestNamesOfTheMesh(t *testing.T) {
	ip := netip.MustParseAddr
	names := map[string][]netip.Addr{"web": {ip("100.97.0.1"), ip("100.97.0.2")}, "printer": {ip("198.18.0.1")}, "ungranted": {ip("127.3.0.1")}}
	var dialled string
	n := Network{
		InOverlay: netip.MustParsePrefix("100.97.0.0/16").Contains, Routed: netip.MustParsePrefix("198.18.0.0/16").Contains, MeshPorts: []uint16{418},
		Resolve: func(name string) ([]netip.Addr, bool) { return names[name], true },
		DialOverlay: func(_ context.Context, _ string, to netip.AddrPort) (net.Conn, error) {
			dialled += to.String() + " "
			return nil, TimedOut
		},
	}
	for _, c := range []struct {
		to      Address
		want    Failure
		dialled string
	}{
		{Address{Host: "web", Port: 80}, TimedOut, "100.97.0.1:80 100.97.0.2:80 "},
		{Address{Host: "web", Port: 418}, Reserved, ""},
		{Address{Host: "printer", Port: 418}, TimedOut, "198.18.0.1:418 "},
		{Address{Host: "ungranted", Port: 80}, Unreachable, ""},
		{Address{Host: "unknown", Port: 80}, UnknownHost, ""},
	} {
		dialled = ""
		if _, err := n.Dial(t.Context(), false, c.to); FailureOf(err) != c.want || dialled != c.dialled {
			t.Errorf("%v: %v, dialled %q", c.to, err, dialled)
		}
	}
}
