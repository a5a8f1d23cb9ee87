package inventory

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/internal/testing/needtest"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
)

// TestTheFirewallsVerdictIsTheKernels loads each case of testdata/firewalls.txt, and has a stranger
// connect to a port that no rule names, first over IPv4 alone and then over IPv6 too.
func TestTheFirewallsVerdictIsTheKernels(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "nft", "ipset", "iptables-nft", "iptables-legacy")
	if !netnstest.Enter(t) {
		return
	}
	cases, err := os.ReadFile("testdata/firewalls.txt")
	check(t, err)
	netnstest.Wire(t, "wan0", "stranger", "198.18.0.%d/24")
	netnstest.Sh(t, "ip route add default dev wan0; ip link add lan0 type veth peer lan1; ip link set lan0 up; ip addr add 10.0.0.1/24 dev lan0")
	listener, err := net.Listen("tcp", ":47111")
	check(t, err)
	defer listener.Close()
	connects := func(host string, limit time.Duration) bool {
		c, err := netnstest.In("stranger", func() (net.Conn, error) { return net.DialTimeout("tcp", host+":47111", limit) })
		return err == nil && c.Close() == nil
	}

	f := newFakeMachine(t)
	check(t, os.Symlink("/proc/self/net", f.fullPath("/proc/net")))
	for _, name := range []string{"nft", "iptables-legacy-save", "ip6tables-legacy-save"} {
		f.programs[name] = "exec " + name + ` "$@"`
	}
	f.programs["iptables-save"] = "exec iptables-nft-save"
	f.programs["ip6tables-save"] = "exec ip6tables-nft-save"

	for _, hasIPv6 := range []bool{false, true} {
		if hasIPv6 {
			netnstest.Sh(t, "ip addr add 2001:db8::1/64 dev wan0 nodad; ip -n stranger addr add 2001:db8::9/64 dev eth0 nodad")
		}
		refusing := 0
		for _, commands := range strings.Split(string(cases), "\n\n")[1:] {
			for _, kind := range ifElse(strings.Contains(commands, "ipt"), []string{"nft", "legacy"}, []string{"nft"}) {
				netnstest.Sh(t, fmt.Sprintf(`nft flush ruleset
					for v in ip ip6; do printf '*%%s\n:INPUT ACCEPT\nCOMMIT\n' filter mangle | ${v}tables-legacy-restore; done
					ipt() { iptables-%[1]s "$@"; }; ipt6() { ip6tables-%[1]s "$@"; }; ipt46() { ipt "$@"; ipt6 "$@"; }
					input() { nft "table ${3:-inet} t { chain in { type filter hook input priority 0; policy $1; $2 }; }"; }
					%[2]s`, kind, commands))
				r, err := f.readFirewall(t.Context(), readRequest{})

				// A connection that is expected has time, so that a busy machine fails no test.
				limit := ifElse(r.Part.GetFirewall().GetEnabled(), 100*time.Millisecond, 2*time.Second)
				isOpen := connects("198.18.0.1", limit) || hasIPv6 && connects("[2001:db8::1]", limit)
				refusing += ifElse(isOpen, 0, 1)
				if err != nil || r.Part.GetFirewall().GetEnabled() == isOpen {
					t.Errorf("IPv6 %t, iptables-%s: the stranger connects: %t, but warren reads %v, %v of\n%s", hasIPv6, kind, isOpen, r.Part.GetFirewall(), err, commands)
				}
			}
		}
		if refusing < 20 {
			t.Errorf("only %d rule sets refuse the stranger", refusing)
		}
	}
}

func TestAFirewallThatIsOpenedButForOneAddressIsOff(t *testing.T) {
	f := newFakeMachine(t)
	f.programs["iptables-save"] = "cat rules"
	f.write("rules", "*filter\n:INPUT DROP [0:0]\n"+oneBan)
	f.start()
	f.expectSeries(series.FirewallEnabled, things{"": 1})

	f.write("rules", "*filter\n:INPUT ACCEPT [0:0]\n"+oneBan)
	f.start()
	f.expect("the firewall was turned off", "the firewall's rules changed")
	f.expectSeries(series.FirewallEnabled, things{"": 0})
}

const oneBan = "-A INPUT -s 192.0.2.7/32 -j DROP\n"

// FirewallOff fires when the series turns from 1 to 0 within four weeks.
func TestAStricterVerdictOnTheSameRulesIsNoSwitchingOff(t *testing.T) {
	const rules = "*filter\n:INPUT ACCEPT [0:0]\n" + oneBan
	upgraded := func(rulesNow string) *fakeMachine {
		f := newFakeMachine(t)
		f.programs["iptables-save"] = "cat rules"
		f.write("rules", rules)
		f.start()
		before := f.inventory().GetFirewall()
		older := newReading(&fleetv1.Inventory{Firewall: &fleetv1.Firewall{Enabled: true, Digest: before.GetDigest(), AcceptedDigest: before.GetDigest()}})
		state, err := json.Marshal(state{Readings: map[string]reading{"firewall": older}, Facts: map[string]map[string]string{"firewall": {"": "on"}}})
		check(t, err)
		f.write("state/"+stateFile, string(state))
		f.write("rules", rulesNow)
		f.start()
		return f
	}

	f := upgraded(rules)
	equal(t, f.inventory().GetFirewall().GetEnabled(), false)
	f.expectSeries(series.FirewallEnabled, nil)
	f.write("rules", rules+oneBan)
	f.now = f.now.Add(28 * day)
	f.start()
	f.expect("the firewall's rules changed")
	f.expectSeries(series.FirewallEnabled, nil)
	f.expectSeries(series.SectionUnreadable, nil)
	f.after(2 * day)
	f.expectSeries(series.FirewallEnabled, things{"": 0})

	f = upgraded(rules)
	for i, policy := range []string{"DROP", "ACCEPT"} {
		f.write("rules", strings.Replace(rules, "ACCEPT", policy, 1))
		f.after(time.Minute)
		f.expectSeries(series.FirewallEnabled, things{"": float64(1 - i)})
	}

	f = upgraded(rules + oneBan)
	f.expect("the firewall was turned off")
	f.expectSeries(series.FirewallEnabled, things{"": 0})
}

func TestOnlyAFirstIPv6AddressSwitchesNoFirewallOff(t *testing.T) {
	now := time.Now()
	after := func(last *fleetv1.Firewall, address string, quietSince time.Time) readRequest {
		req := readRequest{now: now, last: newReading(&fleetv1.Inventory{Firewall: last})}
		req.last.SavedValues = map[string]string{uplinksKey: `[{"Address": "` + address + `"}]`}
		req.last.SavedTimes = map[string]time.Time{verdictChangedKey: quietSince}
		return req
	}
	closed := &fleetv1.Firewall{Enabled: true, Digest: "same"}
	openOverIPv6 := &fleetv1.Firewall{OpenOver: "IPv6", Digest: "same"}

	for name, c := range map[string]struct {
		req     readRequest
		now     *fleetv1.Firewall
		isQuiet bool
	}{
		"a first address":         {after(closed, "192.0.2.1", time.Time{}), openOverIPv6, true},
		"the next reading":        {after(openOverIPv6, "2001:db8::1", now), openOverIPv6, true},
		"other rules":             {after(closed, "192.0.2.1", time.Time{}), &fleetv1.Firewall{OpenOver: "IPv6", Digest: "changed"}, false},
		"ip6tables was flushed":   {after(closed, "2001:db8::1", time.Time{}), openOverIPv6, false},
		"IPv4 was opened as well": {after(openOverIPv6, "2001:db8::1", now), &fleetv1.Firewall{OpenOver: "IPv4", Digest: "changed"}, false},
	} {
		if isQuiet := trackVerdictChange(c.now, c.req)[verdictChangedKey].Equal(now); isQuiet != c.isQuiet {
			t.Errorf("%s: it is quiet: %t", name, isQuiet)
		}
	}
}
