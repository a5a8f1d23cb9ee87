package inventory

import (
	"fmt"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func (f *fakeMachine) lastDifference() []string {
	var e fleetv1.Event
	f.newest(fleet.Events, &e)
	equal(f.t, e.GetKind(), "firewall_rules.changed")
	return e.GetDifference()
}

func TestAChangedFirewallTellsItsDifference(t *testing.T) {
	const (
		head = "*filter\n:INPUT DROP [0:0]\n"
		ssh  = "-A INPUT -p tcp --dport 22 -j ACCEPT\n"
		web  = "-A INPUT -p tcp --dport 80 -j ACCEPT\n"
		ban  = "-A INPUT -j f2b-sshd\n-A f2b-sshd -s 192.0.2.1 -j REJECT\n"

		sshGone = "- filter INPUT: -p tcp --dport 22 -j ACCEPT"
		webCame = "+ filter INPUT: -p tcp --dport 80 -j ACCEPT"
	)
	f := newFakeMachine(t)
	f.programs["iptables-save"] = "cat rules"
	f.write("rules", head+ssh)
	f.start()
	f.write("rules", head+ban+ssh+web)
	f.after(time.Minute)
	equal(t, f.lastDifference(), []string{webCame})

	f.write("rules", head+web)
	f.start()
	equal(t, f.lastDifference(), []string{sshGone})
	equal(t, f.inventory().GetFirewall().GetDrift(), []string{sshGone, webCame})

	f.write(AcceptedFirewallFile, f.inventory().GetFirewall().GetDigest())
	f.after(time.Minute)
	equal(t, f.inventory().GetFirewall().GetDrift(), nil)

	f.write(AcceptedFirewallFile, "0123456789ab") // of rules that an older version has seen
	f.after(time.Minute)
	equal(t, f.inventory().GetFirewall().GetDrift(), nil)
}

func TestTheDifferenceOfRealNftablesIsInItsOwnWords(t *testing.T) {
	const table = "nft 'table inet own { chain in { type filter hook input priority 0; policy %s; %s }; }'"
	f, read := withRules(t, "iptables-nft")
	read(fmt.Sprintf(table, "drop", "tcp dport 22 counter accept; udp dport 53 accept;"))
	read(fmt.Sprintf(table, "accept", `tcp dport { 80, 443 } accept comment "# handle 1"; tcp dport 22 counter accept; udp dport 53 accept; drop;`))
	equal(t, f.lastDifference(), []string{
		"- inet own in: policy drop", "+ inet own in: policy accept", `+ inet own in: tcp dport { 80, 443 } accept comment "# handle 1"`, "+ inet own in: drop",
	})
}

func TestADifferenceShowsAnOrderAndIsBounded(t *testing.T) {
	equal(t, diffRules("a\nb\nc\nd\n", "a\nc\nb\nd\n"), []string{"- b", "- c", "+ c", "+ b"})
	equal(t, diffRules("a\n", "a\n"), nil)

	long := diffRules(strings.Repeat("a\n", 100), "b\n")
	equal(t, long[maxDifferenceLines-2:], []string{"- a", "+ b", "… 61"})
}
