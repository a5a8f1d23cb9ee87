package dial

import (
	"net/netip"
	"testing"

	"warren/gateway"
	"warren/internal/testing/netnstest"
)

// As in the kernel: see TestExit in package subnet.
func TestAnExitDoesNotLeadToAttachedNetworks(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	netnstest.Wire(t, "lan0", "lan", "198.51.100.%d/24", "2001:db8:1::%d/64", "2001:db8:2::%d/128")
	netnstest.Wire(t, "wan0", "internet", "203.0.113.%d/25", "2001:db8::%d/64")
	netnstest.Sh(t, "ip route add default via 203.0.113.9")
	d := Dialer{Plan: func() gateway.Plan {
		return gateway.Plan{Exit: []netip.Prefix{netip.MustParsePrefix("192.0.0.0/3"), netip.MustParsePrefix("2000::/3")}}
	}}
	for address, open := range map[string]bool{
		"203.0.113.200": true, "2001:db8:9::9": true,
		"203.0.113.9": true, // the provider's network
		"203.0.113.1": false, "198.51.100.9": false,
		"2001:db8::9": false, "2001:db8:1::9": false, "2001:db8:2::9": false,
	} {
		if _, err := d.resolveTarget(netip.MustParseAddr(address)); (err == nil) != open {
			t.Errorf("%s: %v, want it open: %v", address, err, open)
		}
	}
}
