package kind

import (
	"errors"
	"net/netip"
	"testing"

	"warren/fleet/source"
	"warren/internal/destination"
)

// CheckHost compares text, and dials nothing.
func TestTheDialerAllowsOnlyTheSourcesHost(t *testing.T) {
	named, subnet := &Dialer{target: source.Target{Host: "nas.lab"}}, &Dialer{target: source.Target{Subnet: netip.MustParsePrefix("100.100.100.0/24")}}
	for _, c := range []struct {
		dialer  *Dialer
		host    string
		allowed bool
	}{
		{named, "NAS.lab", true},
		{named, "nas.lab.example", false},
		{named, "192.0.2.1", false},
		{named, "", false},
		{subnet, "100.100.100.7", true},
		{subnet, "100.100.101.7", false},
		{subnet, "nas.lab", false},
		{subnet, "", false}, // which package net takes for this machine
	} {
		if err := c.dialer.CheckHost(c.host); (err == nil) != c.allowed {
			t.Errorf("%v and %q: %v", c.dialer.target, c.host, err)
		}
	}
	if err := subnet.CheckHost("100.100.100.200"); !errors.Is(err, destination.ErrMetadata) {
		t.Errorf("a metadata address within the subnet: %v", err)
	}
}
