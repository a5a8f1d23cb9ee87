package inventory

import (
	"cmp"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// otherPrograms are commands that leave rules of the shape that those programs have.
const otherPrograms = `
ipt -N ts-input; ipt -I INPUT -j ts-input; ipt -A ts-input -s 100.64.0.0/10 ! -i tailscale0 -j DROP
ipt -N f2b-sshd; ipt -I INPUT -p tcp -m multiport --dports 22 -j f2b-sshd; ipt -A f2b-sshd -s 192.0.2.1 -j REJECT
ipt -N sshguard; ipt -I INPUT -j sshguard; ipt -A sshguard -s 192.0.2.1 -j DROP
ipset create crowdsec-blacklists hash:net; ipt -I INPUT -m set --match-set crowdsec-blacklists src -j DROP
ipset create f2b-web hash:ip; ipt -I INPUT -p tcp -m set --match-set f2b-web src -j REJECT
ipt -N LIBVIRT_INP; ipt -I INPUT -j LIBVIRT_INP; ipt -I INPUT -i virbr0 -p udp --dport 67 -j ACCEPT
ipt -N KUBE-FIREWALL; ipt -I INPUT -j KUBE-FIREWALL; ipt -A KUBE-FIREWALL -d 127.0.0.0/8 ! -s 127.0.0.0/8 -j DROP
ipt -N DOCKER; ipt -P FORWARD DROP; ipt -A FORWARD -j DOCKER; ipt -A DOCKER -j DROP
nft 'table ip filter { chain ts-input { ip saddr 100.64.0.0/10 drop; }; chain in { type filter hook input priority 0; jump ts-input; }; }'
nft 'table ip sshguard { chain blacklist { type filter hook input priority -10; ip saddr 192.0.2.1 drop; }; }'
nft 'table ip6 crowdsec6 { chain crowdsec6-chain { type filter hook input priority -10; ip6 saddr 2001:db8::1 drop; }; }'
nft 'table inet t { set f2b-sshd { type ipv4_addr; }; chain in { type filter hook input priority 0; ip saddr @f2b-sshd reject; }; }'
`

// withRules returns a function that reads the firewall of a new network namespace, in
// which some commands have run. ipt stands for that iptables.
func withRules(t *testing.T, iptables string) (*fakeMachine, func(commands string) *fleetv1.Firewall) {
	needtest.Programs(t, "nft", "ipset", iptables)
	needtest.Root(t)
	f := newFakeMachine(t)
	const inside = `exec unshare --net sh -ec '. ./rules; exec "$@"' sh `
	f.programs["nft"], f.programs["iptables-save"] = inside+`nft "$@"`, inside+iptables+"-save"
	f.write("rules", "")
	f.start()
	return f, func(commands string) *fleetv1.Firewall {
		t.Helper()
		f.write("rules", "ipt() { "+iptables+` "$@"; }`+"\n"+commands+"\n")
		f.after(time.Minute)
		equal(t, f.unread("firewall"), "")
		return f.inventory().GetFirewall()
	}
}

func TestRulesOfOtherProgramsAreNoFirewallAndNoDrift(t *testing.T) {
	waittest.Long(t)
	for _, c := range []struct{ iptables, own, change string }{
		{"iptables-nft", "ipt -A INPUT -p tcp ! --dport 22 -j DROP", ""},
		{"iptables-legacy", "ipt -P INPUT DROP", ""},
		{"iptables-nft", "nft 'table inet own { chain in { type filter hook input priority 0; policy drop; }; }'", "nft add rule inet own in tcp dport 80 accept"},
	} {
		_, read := withRules(t, c.iptables)
		accepted := read(c.own)
		equal(t, accepted.GetEnabled(), true)
		for other := range strings.Lines(strings.TrimSpace(otherPrograms)) {
			if read(other).GetEnabled() {
				t.Errorf("%s: a firewall is on after %s", c.iptables, other)
			}
			if f := read(c.own + "\n" + other); f.GetDigest() != accepted.GetAcceptedDigest() || f.GetRules() != accepted.GetRules() {
				t.Errorf("%s: %v after %s, accepted %v", c.own, f, other, accepted)
			}
		}
		if f := read(c.own + "\n" + cmp.Or(c.change, "ipt -I INPUT -p tcp --dport 80 -j ACCEPT")); f.GetDigest() == f.GetAcceptedDigest() {
			t.Errorf("%s: an opened port is no drift", c.own)
		}
	}
}

func TestAnOwnListOfAddressesIsAFirewall(t *testing.T) {
	_, read := withRules(t, "iptables-nft")
	equal(t, read("ipset create office hash:net; ipt -A INPUT -m set ! --match-set office src -j DROP").GetEnabled(), true)
}

func TestADigestThatAnOlderVersionHasAcceptedStillCounts(t *testing.T) {
	const (
		rules  = "*filter\n:INPUT DROP [0:0]\n-A INPUT -j ts-input\n-A ts-input -j DROP\n"
		former = "3ac6830ae0c2"
	)
	f := newFakeMachine(t)
	f.programs["iptables-save"] = "cat rules"
	f.write(AcceptedFirewallFile, former+"\n")
	f.write("rules", rules)
	f.start()
	equal(t, f.inventory().GetFirewall().GetDigest(), former)
	f.write("rules", rules+"-A INPUT -j ACCEPT\n")
	f.after(time.Minute)
	equal(t, f.inventory().GetFirewall().GetDigest() == former, false)
}
