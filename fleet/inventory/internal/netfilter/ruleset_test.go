package netfilter

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"
)

// The package inventory compares the verdicts with those of the kernel.

func uplink() Uplink { return Uplink{"eth0", netip.MustParseAddr("192.0.2.1")} }

func TestAnUndecidedConditionRefusesNothing(t *testing.T) {
	for _, c := range []struct {
		lines   []string
		refuses bool
	}{
		{[]string{":INPUT ACCEPT", "-A INPUT -m future --when 1 -j DROP"}, false},
		{[]string{":INPUT DROP", "-A INPUT -m future ! --when 1 -j ACCEPT"}, false},
		{[]string{":INPUT DROP", "-A INPUT -m future --when 1 -p udp -j ACCEPT"}, true},
		{[]string{":INPUT ACCEPT", "-A INPUT -m future --when 1 -g a", "-A a -j DROP", "-A INPUT -j REJECT"}, true},
		{[]string{":INPUT ACCEPT", "-A INPUT -m future --when 1 -g a", "-A INPUT -j REJECT"}, false},
	} {
		var s Ruleset
		for _, line := range c.lines {
			s.AddIptables("filter", line)
		}
		if s.Refuses(uplink()) != c.refuses {
			t.Errorf("%q: refuses is not %t", c.lines, c.refuses)
		}
	}
}

func TestAChainIsFollowedOnceHoweverOftenItIsCalled(t *testing.T) {
	var s Ruleset
	s.AddIptables("filter", ":INPUT DROP")
	s.AddIptables("filter", "-A INPUT -j 0")
	for i := range 400 {
		s.AddIptables("filter", fmt.Sprint("-A ", i/2, " -j ", i/2+1))
	}
	if !s.Refuses(uplink()) {
		t.Error("the policy does not apply")
	}
}

// FuzzRules checks that no rule opens or closes what an earlier one has decided, and that a condition
// and its negation do not both refuse.
func FuzzRules(f *testing.F) {
	for _, seed := range []string{
		`-p tcp ! --dport 1:2 -m comment --comment "a \" -j" -j INPUT`, "! ! --tcp-flags",
		`{"left":{"concat":[{"meta":{"key":"l4proto"}},{"payload":{"protocol":"th","field":"dport"}}]},"right":{"set":[{"concat":["tcp",{"range":[1,65535]}]}]}}`,
		`{"left":{"&":[]},"right":{"range":[]}}`, `{"left":{"meta":{"key":"mark"}},"right":{"range":[]}}`, `{"left":{"ct":{"key":"state"}},"right":"@a"}`,
		`[{"vmap":{"key":{"ct":{"key":"state"}},"data":{"set":[["new",{"vmap":{"key":{"ct":{"key":"state"}},"data":"@a"}}]]}}}]`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var expr any
		_ = json.Unmarshal([]byte(text), &expr) // other text is for iptables
		refuses := func(rules ...any) bool {
			s := Ruleset{Elements: func(string, string) []any { return asList(expr) }}
			s.AddNftChain("inet t", "in", "input", "accept")
			for _, statements := range rules {
				s.AddNftRule("inet t", "in", statements)
			}
			return s.Refuses(uplink())
		}
		drop := map[string]any{"drop": nil}
		dropIf := func(op string) any {
			return []any{map[string]any{"match": map[string]any{"op": op, "left": jsonField(expr, "left"), "right": jsonField(expr, "right")}}, drop}
		}
		if refuses(map[string]any{"accept": nil}, expr) || !refuses(drop, expr) || refuses(dropIf("==")) && refuses(dropIf("!=")) {
			t.Errorf("%s overrules another rule", text)
		}
		refuses(expr)

		var s Ruleset
		s.AddIptables("filter", ":INPUT ACCEPT")
		s.AddIptables("filter", "-A INPUT "+text)
		s.Refuses(uplink())
	})
}
