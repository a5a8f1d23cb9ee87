package policy_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
)

// readResource reads one of these. A site's gateway is gw-SITE.
//
//	route SITE NAME PREFIX VIRTUAL [tag:T ...]
//	host SITE NAME ADDRESS [tag:T ...]
//	exit SITE NAME [tag:T ...]
func readResource(dir policy.Directory, w []string) policy.Resource {
	r := policy.Resource{Kind: policy.Exit, Site: w[1], Name: w[2], Gateways: []identity.NodeID{idOf("gw-" + w[1])}}
	for _, word := range w {
		if tag, ok := strings.CutPrefix(word, "tag:"); ok {
			r.Tags = append(r.Tags, tag)
		}
	}
	switch w[0] {
	case "route":
		r.Kind = policy.Route
		r.Route = &trust.Route{Name: r.Name, Tags: r.Tags, Prefix: netip.MustParsePrefix(w[3]), Virtual: netip.MustParsePrefix(w[4])}
	case "host":
		r.Kind, r.Address = policy.Host, netip.MustParseAddr(w[3])
		for _, o := range dir.Resources {
			if o.Kind == policy.Route && o.Site == r.Site && o.Route.Prefix.Contains(r.Address) {
				r.Route = o.Route
			}
		}
	}
	return r
}

const branchMembers = `
laptop technician
gw-a gateway
private byod tag:x
phone via:gw-a tag:y
technician anna on laptop
host a ups 10.9.0.1 tag:x
`

const branchResources = `
route a lan 10.0.0.0/24 198.18.0.0/24 tag:y
host a printer 10.0.0.9 tag:z
exit a out tag:x
`

func (r random) branchGrant() string {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	thing := func() string { return pick("*", "tag:x", "tag:y", "tag:z", "lan", "printer", "out", "phone", "ups") }
	if r.IntN(2) == 0 {
		return fmt.Sprintf(`{"src": [%q], "dst": [%q], "ip": [%q]},`, pick("anna", thing(), thing()), thing(), pick("tcp:80", "*"))
	}
	return fmt.Sprintf(`{"src": ["anna"], "dst": [%q], "verbs": %s},`, thing(), pick(`["shell"]`, `["run"]`, `["*"]`, `["view"], "consent": true`))
}

// branchRights asks pair by pair.
func branchRights(t *testing.T, p *policy.Policy, dir policy.Directory) map[string]bool {
	t.Helper()
	things := map[string]string{"10.0.0.1": "lan (10.0.0.0/24)", "out": "out (internet)"}
	for _, name := range []string{"laptop", "gw-a", "private", "phone", "ups.a", "printer.a"} {
		things[name] = name
	}
	out := map[string]bool{}
	ask := func(src, who, dst, right string) {
		q, err := policy.ParseQuestion(src, dst, right, "")
		if err != nil {
			t.Fatal(err)
		}
		if p.Explain(q, dir).Allowed {
			out[who+" "+right+" "+things[dst]] = true
		}
	}
	for dst := range things {
		for _, verb := range []string{"shell", "run", "view"} {
			ask("anna", "anna", dst, verb)
		}
		for src, who := range things {
			ask(src, who, dst, "tcp:80")
		}
	}
	return out
}

// branchChanges are those of the rights that branchRights asks for.
func branchChanges(changes []policy.Change) map[string]bool {
	out := map[string]bool{}
	for _, c := range changes {
		var rights []string
		for _, v := range c.Verbs {
			if v = strings.TrimSuffix(v, " by consent"); v == "shell" || v == "run" || v == "view" {
				rights = append(rights, v)
			}
		}
		if slices.ContainsFunc(c.IP, func(p policy.Ports) bool {
			return p.Protocol == policy.Any || p.Protocol == policy.TCP && p.First <= 80 && 80 <= p.Last
		}) {
			rights = append(rights, "tcp:80")
		}
		for _, who := range c.Who {
			for _, on := range c.On {
				for _, right := range rights {
					if !c.Later && who != on && (c.IP != nil || !strings.HasPrefix(on, "lan ")) { // verbs are asked of hosts
						out[who+" "+right+" "+on] = true
					}
				}
			}
		}
	}
	return out
}

func TestComparisonsWithResourcesAgreeWithBruteForce(t *testing.T) {
	few, all := readMembers(t, branchMembers), readMembers(t, branchMembers+branchResources)
	widened := 0
	seeds := waittest.Rounds(100, 400)
	for seed := range uint64(seeds) {
		r := random{rand.New(rand.NewPCG(seed, 14))}
		shared := `{"grants": [` + r.branchGrant() + r.branchGrant()
		one, other := shared+r.branchGrant()+"]}", shared+r.branchGrant()+"]}"
		before, after := parse(t, one), parse(t, other)
		now := branchRights(t, after, all)
		check := func(what string, old map[string]bool, got []policy.Change) bool {
			want := map[string]bool{}
			for right := range now {
				if !old[right] {
					want[right] = true
				}
			}
			if diff := cmp.Diff(want, branchChanges(got)); diff != "" {
				t.Fatalf("seed %d, %s (-want +got):\n%s\n%s\n%s", seed, what, diff, one, other)
			}
			return len(want) > 0
		}
		without := branchRights(t, after, few)
		check("resources added", without, policy.CompareMembers(after, few, all).Allowed)
		check("resources removed", without, policy.CompareMembers(after, all, few).Denied)
		if check("another policy", branchRights(t, before, all), policy.Compare(before, after, all).Allowed) {
			widened++
			if len(policy.Compare(before, after, few).Allowed) == 0 {
				t.Fatalf("seed %d: widens for resources that are added later, and does not say so:\n%s\n%s", seed, one, other)
			}
		}
	}
	if widened < seeds/4 {
		t.Errorf("only %d policies widened", widened)
	}
}

func TestRenamingASiteChangesNoAccess(t *testing.T) {
	p := parse(t, `{"grants": [{"src": ["anna"], "dst": ["lan", "out"], "verbs": ["*"], "ip": ["*"]}]}`)
	text := branchMembers + branchResources
	before, after := readMembers(t, text), readMembers(t, strings.ReplaceAll(text, " a ", " b "))
	if diff := policy.CompareMembers(p, before, after); diff.Allowed != nil || diff.Denied != nil {
		t.Errorf("%+v", diff)
	}
}

func TestHostVerbs(t *testing.T) {
	c := policy.Compile(parse(t, `{"grants": [
		{"src": ["anna"], "dst": ["*"], "verbs": ["*"]},
		{"src": ["anna"], "dst": ["tag:y"], "verbs": ["shell", "files", "view"], "consent": true},
	]}`), readMembers(t, branchMembers+branchResources))
	for ask, want := range map[[3]string][]policy.Verb{
		{"anna", "a", "printer"}: {policy.Shell},
		{"anna", "a", "ups"}:     nil,
		{"anna", "a", "lan"}:     nil,
		{"anna", "b", "printer"}: nil,
		{"ben", "a", "printer"}:  nil,
	} {
		if got := c.HostVerbs(ask[0], ask[1], ask[2]); !slices.Equal(got, want) {
			t.Errorf("%v: %v, want %v", ask, got, want)
		}
	}
}
