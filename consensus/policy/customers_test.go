package policy_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/consensus/policy"
	"warren/consensus/state/statetest"
	"warren/consensus/trust"
)

func TestCrossings(t *testing.T) {
	p := parse(t, `{"grants": [
		{"src": ["tag:web"], "dst": ["tag:db"], "ip": ["*"]},
		{"src": ["*"], "dst": ["backup"], "ip": ["*"]},
		{"src": ["customer:acme"], "dst": ["customer:bolt"], "ip": ["*"]},
		{"src": ["*"], "dst": ["*"], "ip": ["*"], "across": true},
		{"src": ["*"], "dst": ["*"], "ip": ["*"], "within": "each"},
		{"src": ["*"], "dst": ["*"], "ip": ["*"], "until": "2025-01-01"},
		{"src": ["*"], "dst": ["*"], "verbs": ["*"]},
		{"src": ["web"], "dst": ["lan"], "ip": ["*"]},
	]}`)
	dir := readMembers(t, `
		web tag:web customer:ACME
		db tag:db customer:bolt
		backup tag:db
		gw-x gateway customer:cove
		route x lan 10.0.0.0/24 198.18.0.0/24`)
	if got, want := fmt.Sprint(p.Crossings(dir)), "[{0 2 [acme bolt]} {7 9 [acme cove]}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A client behind another customer's gateway would make that gateway a peer of its own customer's machines.
func TestWhatCustomersShareReachesNone(t *testing.T) {
	p := parse(t, `{"customers": {}, "grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}]}`)
	c := policy.Compile(p, readMembers(t, `
		backup
		web customer:acme
		gw gateway customer:bolt
		phone via:gw customer:acme`))
	if got := names(slices.Collect(c.Peers(idOf("web")))); got != "backup" {
		t.Errorf("web meets %s", got)
	}
	if !c.IP(idOf("phone"), idOf("backup"), policy.TCP, 80).Allowed {
		t.Error("the phone does not reach what is neutral")
	}
}

func TestWhoSeesAndReadsWhichCustomer(t *testing.T) {
	p := parse(t, `{"customers": {"acme": {"technicians": ["anna"]}, "bolt": {}, "coming": {"technicians": ["anna"]}}, "grants": [
		{"src": ["*"], "dst": ["*"], "verbs": ["view"], "within": "each"},
		{"src": ["ben"], "dst": ["site:hq"], "verbs": ["shell"]},
		{"src": ["ben"], "dst": ["*"], "verbs": ["view"], "from": "2030-01-01"},
	]}`)
	c := policy.Compile(p, readMembers(t, `
		laptop technician
		tablet technician
		home byod inventory customer:acme
		db customer:bolt site:bolt/HQ
		flat byod inventory customer:bolt site:bolt/HQ
		technician anna on laptop
		technician ben on tablet`))
	for name, want := range map[string]string{"anna": "false [acme coming] home", "ben": "false [bolt] db"} {
		v := c.VisibleTo(name)
		if got := fmt.Sprint(v.All, v.Customers, " ", names(c.Readable(name))); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestAGrantEndsOnTimeAndStaysEnded(t *testing.T) {
	m := statetest.New(t, "acme")
	log, signed := m.Log(), statetest.Epoch
	timed := func(from, until time.Duration) *policy.Policy {
		return parse(t, fmt.Sprintf(`{"grants": [{"src": ["*"], "dst": ["*", "ups"], "verbs": ["view"], "from": %q, "until": %q}]}`,
			policy.FormatTime(signed.Add(from)), policy.FormatTime(signed.Add(until))))
	}
	const h = time.Hour
	for name, c := range map[string]struct {
		from, until, now time.Duration
		allowed          bool
		next             time.Duration // 0 is never
	}{
		"before":                       {h, 2 * h, h - 1, false, h},
		"at the start":                 {h, 2 * h, h, true, 2 * h},
		"at the last moment":           {h, 2 * h, 2*h - 1, true, 2 * h},
		"at the end":                   {h, 2 * h, 2 * h, false, 0},
		"with a clock set back":        {-h, -time.Minute, -2 * time.Minute, false, 0},
		"with a signer that was ahead": {-time.Minute, h, -2 * time.Minute, false, -time.Minute},
	} {
		p := timed(c.from, c.until)
		now := signed.Add(c.now)
		owner := log.Technicians()[0]
		owner.Admin = false
		dir, until := p.Members(log, now)
		dir.Technicians = []policy.Technician{{Name: owner.Name}}
		if got := policy.Compile(p, dir).Verb(owner.Name, owner.Node, policy.View, ""); got.Allowed != c.allowed {
			t.Errorf("%s: %s", name, got.Reason)
		}
		if got := p.OnSource(log, owner, &agentlessv1.Source{Name: "ups"}, now); (got != nil) != c.allowed {
			t.Errorf("%s: %v on a source", name, got)
		}
		next := p.NextChange(log, now)
		if next.IsZero() != (c.next == 0) || c.next != 0 && (!next.Equal(signed.Add(c.next)) || until.IsZero() || until.After(next)) {
			t.Errorf("%s: the next change is at %v, and answers hold until %v", name, next, until)
		}
	}
}

func TestWhatSelectsASource(t *testing.T) {
	p := parse(t, `{"customers": {"acme": {"technicians": ["fred"]}, "bolt": {"technicians": ["cleo"]}}, "grants": [
		{"src": ["*"], "dst": ["*", "role:device"], "verbs": ["shell"]},
		{"src": ["anna"], "dst": ["ups"], "verbs": ["run"]},
		{"src": ["ben"], "dst": ["tag:power"], "verbs": ["view"]},
		{"src": ["dora"], "dst": ["customer:acme"], "verbs": ["files"]},
		{"src": ["emil"], "dst": ["site:main-office"], "verbs": ["control"]},
		{"src": ["*"], "dst": ["tag:power"], "verbs": ["forward"], "within": "each"}]}`)
	ups := &agentlessv1.Source{Name: "ups", Tags: []string{"power"}, Customer: "ACME", Site: "acme/Main Office"}
	log := statetest.New(t, "acme").Log()
	for name, want := range map[string]string{"anna": "[run]", "ben": "[view]", "cleo": "[]", "dora": "[files]", "emil": "[control]", "fred": "[forward]"} {
		if got := fmt.Sprint(p.OnSource(log, trust.Technician{Name: name}, ups, statetest.Epoch)); got != want {
			t.Errorf("%s has %s, want %s", name, got, want)
		}
	}
	if without, with := p.Warnings(policy.Directory{}), p.Warnings(policy.Directory{}, ups); len(without)-len(with) != 4 {
		t.Errorf("the warnings are %v without the source, and %v with it", without, with)
	}
}
