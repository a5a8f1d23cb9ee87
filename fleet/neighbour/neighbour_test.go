package neighbour

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func addresses(text string) (out []netip.Addr) {
	for word := range strings.FieldsSeq(text) {
		out = append(out, netip.MustParseAddr(word))
	}
	return out
}

func member(name, site, own, endpoints string) Machine {
	return Machine{ID: name, Name: name, Site: site, Addresses: addresses(own), Endpoints: addresses(endpoints), Online: true, Allowed: true}
}

func TestOf(t *testing.T) {
	const mac = "02:00:00:00:00:01"
	sleeper := member("pc", "paris", "192.168.1.7", "192.168.1.7 203.0.113.1 100.64.0.9")
	interfaces := []*fleetv1.NetworkInterface{
		{Name: "docker0", Mac: "02:00:00:00:00:02", Addresses: []string{"172.17.0.1/16"}},
		{Name: "eth0", Mac: mac, Addresses: []string{"fe80::1/64", "2001:db8::7/64", "192.168.1.7/24", "192.168.9.9/0", "rubbish"}},
		{Name: "warren0", Addresses: []string{"100.64.0.1/10"}},
	}
	offline, denied := member("off", "paris", "192.168.1.8", ""), member("boss", "paris", "192.168.1.9", "")
	offline.Online, denied.Allowed = false, false
	for _, c := range []struct {
		about   string
		members []Machine
		want    string
	}{
		{"same site", []Machine{offline, denied, member("a", "paris", "192.168.1.2 2001:db8::2", "")}, "a [" + mac + "@192.168.1.7]"},
		{"same public address", []Machine{member("a", "", "192.168.1.2", "203.0.113.1")}, "a [" + mac + "@192.168.1.7]"},
		{"a public subnet", []Machine{member("a", "", "2001:db8::2", "")}, "a [" + mac + "@2001:db8::7]"},
		{"a laptop at home comes last", []Machine{member("a", "paris", "192.168.1.2", "198.51.100.1"), member("b", "paris", "192.168.1.3", "203.0.113.1")}, "b ["},
		{"another site behind one carrier", []Machine{member("a", "lyon", "192.168.1.2", "203.0.113.1")}, "a has an address in the same subnet, but"},
		{"no public address in common", []Machine{member("a", "", "192.168.1.2", "192.168.1.7 100.64.0.9")}, "a has an address in the same subnet, but"},
		{"its own address", []Machine{member("a", "paris", "192.168.1.7", "")}, "no other machine that you may read is in its LAN 192.168.1.0/24"},
		{"bridges and tunnels", []Machine{member("a", "paris", "172.17.0.2 100.64.0.2 fe80::2", "")}, "no other machine"},
		{"offline", []Machine{offline}, "the other machines in its LAN, such as off, are offline too"},
		{"denied", []Machine{offline, denied}, "boss is in its LAN, but you may not"},
	} {
		found, err := Find(sleeper, interfaces, append(c.members, sleeper))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(found[0].Name, " ", found[0].Cards)
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.about, got, c.want)
		}
	}
	if _, err := Find(sleeper, interfaces[2:], nil); err == nil || !strings.Contains(err.Error(), "no network card") {
		t.Errorf("without a card: %v", err)
	}
}
