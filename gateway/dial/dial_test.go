package dial

import (
	"errors"
	"net"
	"net/netip"
	"testing"

	"warren/gateway"
	"warren/internal/testing/waittest"
)

func served() gateway.Plan {
	route := func(own, virtual string) gateway.Route {
		return gateway.Route{Prefix: netip.MustParsePrefix(own), Virtual: netip.MustParsePrefix(virtual)}
	}
	return gateway.Plan{
		Routes: []gateway.Route{route("192.168.4.0/22", "198.18.8.0/22"), route("fd00:1::/64", "fd99:0:0:7::/64"), route("127.0.0.0/25", "198.18.0.128/25")},
		Exit:   []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24")},
	}
}

func TestTargets(t *testing.T) {
	for _, c := range []struct {
		dialled, want string
		loopback      bool
	}{
		{dialled: "198.18.11.9", want: "192.168.7.9"},
		{dialled: "192.168.7.9", want: "192.168.7.9"},
		{dialled: "fd99:0:0:7::1:2", want: "fd00:1::1:2"},
		{dialled: "203.0.113.7", want: "203.0.113.7"},
		{dialled: "198.18.0.130", want: "127.0.0.2", loopback: true},
		{dialled: "198.18.0.130"},
		{dialled: "192.168.8.1"},
		{dialled: "198.18.11.9", loopback: true},
		{dialled: "203.0.113.7", loopback: true},
	} {
		got, err := Dialer{Plan: served, Loopback: c.loopback}.resolveTarget(netip.MustParseAddr(c.dialled))
		if want, _ := netip.ParseAddr(c.want); got != want || errors.Is(err, ErrNotServed) == want.IsValid() {
			t.Errorf("%+v: %s, %v", c, got, err)
		}
	}
}

func TestAnExitDoesNotLeadToTheGatewayItself(t *testing.T) {
	d := Dialer{Loopback: true, Plan: func() gateway.Plan { return gateway.Plan{Exit: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}} }}
	if _, err := d.resolveTarget(netip.MustParseAddr("127.0.0.1")); !errors.Is(err, ErrNotServed) {
		t.Errorf("its own address: %v", err)
	}
}

func TestDialAndPingByVirtualAddress(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	d, virtual := Dialer{Plan: served, Loopback: true}, netip.MustParseAddr("198.18.0.129")
	c, err := d.Dial(t.Context(), "tcp", netip.AddrPortFrom(virtual, netip.MustParseAddrPort(l.Addr().String()).Port()))
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	if err := d.Ping(waittest.Context(t), virtual); errors.Is(err, ErrNoPing) {
		t.Skip(err)
	} else if err != nil {
		t.Error(err)
	}
}
