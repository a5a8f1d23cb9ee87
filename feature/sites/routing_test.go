package sites

import (
	"net/netip"
	"testing"

	"warren/gateway/subnet"
	"warren/mesh"
)

func TestOnlyHiddenVirtualPrefixesAreReported(t *testing.T) {
	prefixes := []netip.Prefix{netip.MustParsePrefix("198.18.0.0/24"), netip.MustParsePrefix("192.168.1.0/24")}
	networks := []mesh.Network{{ID: "198.18.0.0/24", Prefixes: prefixes}}
	if got := hiddenRouteProblems(networks, prefixes[1:]); got != nil {
		t.Errorf("at home: %v", got)
	}
	if got := hiddenRouteProblems(networks, prefixes); len(got) != 1 || got[0].Args[0] != "198.18.0.0/24" {
		t.Errorf("both hidden: %v", got)
	}

	host := []netip.Prefix{netip.MustParsePrefix("198.18.0.9/32")}
	if got := hiddenRouteProblems([]mesh.Network{{ID: "198.18.0.0/24", Prefixes: host}}, host); len(got) != 1 || got[0].Args[0] != "198.18.0.9/32" {
		t.Errorf("the one host of a private machine: %v", got)
	}
}

func TestFirewallHintIsOneCommandLine(t *testing.T) {
	ufw := subnet.Block{Firewall: "ufw", Commands: []string{"a", "b"}}
	got := forwardingProblems(subnet.Status{Blocks: []subnet.Block{ufw, {Firewall: "Docker", Commands: []string{"c"}}, ufw}})
	if len(got) != 1 || got[0].Hint != "sudo a && sudo b && sudo c" || got[0].Args[0] != "ufw, Docker" {
		t.Errorf("got %v", got)
	}
}
