package subnet

import (
	"net/netip"
	"os"
	"testing"
)

func blockedBy(tables ...*table) (firewall string) {
	lan := []netip.Prefix{netip.MustParsePrefix("192.168.1.0/24")}
	for _, t := range tables {
		for _, b := range t.findBlocks(traffic{"warren0", []string{"lan0"}, lan, lan}) {
			firewall += b.Firewall
		}
	}
	return firewall
}

// The files are the forwarding chains of Debian 12's ufw and firewalld, before and
// after the advice was followed.
func TestRecordedFirewalls(t *testing.T) {
	for file, want := range map[string]string{"ufw-closed": "ufw", "ufw-open": "", "firewalld-closed": "firewalld", "firewalld-open": ""} {
		text, err := os.ReadFile("testdata/" + file + ".nft")
		if got := blockedBy(parseNft(string(text))...); err != nil || got != want {
			t.Errorf("%s: blocked by %q (%v), want %q", file, got, err, want)
		}
	}
}

func dropping(family, rules string) string {
	return "table " + family + " t {\nchain c {\ntype filter hook forward priority filter; policy drop;\n" + rules + "\n}\n}\n"
}

func TestOwnFirewalls(t *testing.T) {
	const answers = "ct state established,related accept\n"
	for rules, blocked := range map[string]bool{
		answers:                    true,
		"jump c":                   true,
		`iifname "warren0" accept`: true,
		answers + `iifname "eth1" accept comment "not warren0"`:                              true,
		answers + "log prefix \"a b\" drop\niifname \"warren0\" accept":                      true,
		answers + `iifname { "eth1", "warren*" } oifname "lan0" tcp dport 80 accept`:         false,
		answers + "ip daddr 192.168.1.5 accept":                                              false,
		answers + "iifname @trusted accept":                                                  false,
		answers + `iifname != "wan0" accept`:                                                 false,
		answers + `oifname "lan0" accept`:                                                    false,
		answers + "tcp dport 443 accept":                                                     false,
		"ct state invalid drop\ntcp dport 25 drop\naccept":                                   false,
		"ct state vmap { invalid : drop, established : accept }\niifname \"warren0\" accept": false,
	} {
		if got := blockedBy(parseNft(dropping("inet", rules))...); (got != "") != blocked {
			t.Errorf("blocked by %q:\n%s", got, rules)
		}
	}
	if got := blockedBy(parseNft(dropping("ip6", ""))...); got != "" {
		t.Error("an IPv6 firewall blocks an IPv4 route")
	}
}

func FuzzListing(f *testing.F) {
	f.Add(dropping("ip", `iifname { "a", "b" } ct state new goto c`))
	f.Add(":FORWARD DROP [0:0]\n-A FORWARD ! -i a -s 10.0.0.0/8 -m comment --comment \"x y\" -j FORWARD\n")
	f.Fuzz(func(t *testing.T, text string) {
		blockedBy(parseNft(text)...)
		if got := blockedBy(parseIptables(text + "\n:FORWARD ACCEPT [0:0]\n")); got != "" {
			t.Errorf("an empty chain is blocked by %s", got)
		}
	})
}
