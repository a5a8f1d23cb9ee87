package plan_test

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh"
	"warren/mesh/filter"
	"warren/node/plan"
)

// change signs one of these lines, each of which may have tags:
//
//	route SITE PREFIX VIRTUAL
//	host SITE NAME ADDRESS
//	exit SITE
//	client NAME GATEWAY [until:DURATION]
func (w *world) change(kind, name string, words, tags []string, end time.Time) {
	w.t.Helper()
	c, site := w.log.DraftChange(day0), &warrenv1.SiteChange{Site: name}
	c.Sites = []*warrenv1.SiteChange{site}
	switch kind {
	case "route":
		site.Routes = []*warrenv1.RouteRecord{{Prefix: words[0], Virtual: words[1], Tags: tags}}
	case "host":
		site.Hosts = []*warrenv1.HostRecord{{Name: words[0], Address: words[1], Tags: tags}}
	case "exit":
		site.Exit = &warrenv1.ExitRecord{Tags: tags}
	case "client":
		w.device(&warrenv1.DeviceRecord{Name: name, Tags: tags, Roles: []string{"device"}}, false)
		id := w.ids[name]
		gateway := w.ids[words[0]]
		key := sha256.Sum256([]byte(name))
		key[31] &= 0x7f
		c = w.log.DraftChange(day0, &warrenv1.MemberChange{
			Node: id[:], Client: &warrenv1.ClientRecord{Gateway: gateway[:], Wireguard: key[:], Expires: max(0, end.Unix())},
		})
	}
	w.amend(c)
}

func (w *world) amend(c *warrenv1.Change) {
	w.t.Helper()
	s, err := trust.SignChange(c, w.owner)
	if err != nil {
		w.t.Fatal(err)
	}
	if w.log, err = w.log.Amend(nil, s); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) renderSites(p plan.Plan, line func(string, ...any)) {
	for _, n := range p.Mesh.Networks {
		var via []string
		for _, id := range n.Gateways {
			via = append(via, w.names[id])
		}
		line("\tnetwork %s: %s via %v", n.ID, w.words(n.Prefixes), via)
	}
	if p.Mesh.Forwarded != nil {
		line("\tforwards to %s", w.words(p.Mesh.Forwarded))
	}
	for _, r := range p.Gateway.Routes {
		line("\tserves %+v", r)
	}
	for _, c := range p.Gateway.Clients {
		line("\tclient %s", w.names[c.ID])
	}
	for _, h := range p.Session.Hosts {
		line("\thost %s at %s, ports %d %d %d", h, h.Address, h.SSH, h.Web, h.VNC)
	}
}

const branches = `
device ctl controller technician
device a1 gateway site:a
device a2 gateway site:a tag:x
device b1 gateway site:b
device laptop technician
device web tag:x
device private byod tag:y
technician anna on laptop
route a 192.168.1.0/24 198.18.0.0/24
route a 203.0.113.0/24 198.18.2.0/24 tag:x
route b 192.168.1.0/24 198.18.1.0/24 tag:y
host a printer 192.168.1.9 tag:y
host b printer 192.168.1.9
host b ups 198.51.100.1 tag:x
exit a tag:y
client phone a1 tag:x
client tablet b1
client router b1 tag:y
keys ctl
keys a1
keys a2
keys b1
keys laptop
keys web
keys private`

// end is one end of a packet.
type end struct {
	word      string // in a question
	address   netip.Addr
	node      string   // where the packet enters or leaves the overlay
	selectors []string // all that match it
	only      bool     // a destination only
}

func (w *world) ends() []end {
	device := func(name, node string, selectors ...string) end {
		d, _ := w.log.DeviceByName(name)
		return end{name, d.IPv4, node, append(selectors, name, "*"), false}
	}
	lan := func(address, node string, selectors ...string) end {
		return end{address, netip.MustParseAddr(address), node, selectors, address == "203.0.113.8"}
	}
	return []end{
		device("ctl", "ctl"), device("a1", "a1"), device("b1", "b1"), device("laptop", "laptop", "anna"),
		device("web", "web", "tag:x"), device("private", "private", "tag:y"),
		device("phone", "a1", "tag:x"), device("tablet", "b1"), device("router", "b1", "tag:y"),
		lan("198.18.0.7", "a1", "a-lan"), lan("198.18.0.9", "a2", "a-lan", "printer", "tag:y"),
		lan("198.18.2.7", "a2", "a-lan", "tag:x"), lan("203.0.113.8", "a1", "a-lan", "tag:x"),
		lan("198.18.1.7", "b1", "b-lan", "tag:y"), lan("198.18.1.9", "b1", "b-lan", "printer", "tag:y"),
		{"a-exit", netip.MustParseAddr("192.0.2.200"), "a1", []string{"a-exit", "tag:y"}, true},
	}
}

func holds(list []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(a) })
}

// knows tells whether c exchanges the packets of address a with the machine of other.
func knows(c, other mesh.Config, a netip.Addr) bool {
	if holds(c.Addresses, a) || holds(c.Forwarded, a) || slices.Contains(c.Clients, a) {
		return true
	}
	return slices.ContainsFunc(c.Peers, func(p mesh.Peer) bool { return p.ID == other.Self && holds(p.AllowedIPs, a) }) ||
		slices.ContainsFunc(c.Networks, func(n mesh.Network) bool { return slices.Contains(n.Gateways, other.Self) && holds(n.Prefixes, a) })
}

// Under random policies a packet gets through the plans exactly where a plain reading
// of the grants, and Explain, allow it.
func TestPacketsFollowThePolicy(t *testing.T) {
	w := build(t, branches)
	view, ends := w.view(nil, day0), w.ends()
	dir, passed := first(policy.Members(w.log, day0)), 0
	for seed := range uint64(100) {
		text := randomPolicy(rand.New(rand.NewPCG(seed, 14)))
		var err error
		if view.Policy, err = policy.Parse([]byte(text)); err != nil {
			t.Fatal(err)
		}
		configs := w.configs(view)
		for _, from := range ends {
			for _, to := range ends {
				src, dst := configs[from.node], configs[to.node]
				if holds(src.Forwarded, to.address) {
					dst = src // a gateway serves its site itself
				} else if holds(dst.Forwarded, from.address) {
					src = dst
				}
				if from.only || from.word == to.word || holds(dst.Forwarded, from.address) && holds(dst.Forwarded, to.address) && to.word != "a-exit" {
					continue // nothing, or within one site
				}
				// Whatever the sender's plan says, the receiver has to refuse.
				taken := func(proto filter.Protocol) bool {
					return knows(dst, src, from.address) && knows(dst, dst, to.address) && dst.Filter.Allows(from.address, to.address, proto, 80)
				}
				if want := granted(view.Policy, from, to); taken(filter.TCP) != want {
					t.Fatalf("seed %d: %s to %s: granted %v, but not so in the plan\n%s", seed, from.word, to.word, want, text)
				}
				for word, proto := range map[string]filter.Protocol{"tcp:80": filter.TCP, "icmp": filter.ICMP} {
					if a := view.Policy.Explain(first(policy.ParseQuestion(from.word, to.word, word, "")), dir); a.Allowed != taken(proto) {
						t.Fatalf("seed %d: %s to %s, %s: the plan differs from %v\n%s", seed, from.word, to.word, word, a.Reasons, text)
					}
				}
				privateToRealAddress := from.word == "private" && to.word == "203.0.113.8"
				if taken(filter.TCP) && !privateToRealAddress && (to.word != "a-exit" || from.word == from.node) { // a client has no choice of exit
					passed++
					if !knows(src, dst, to.address) {
						t.Fatalf("seed %d: %s has no route to %s\n%s", seed, from.word, to.word, text)
					}
				}
			}
		}
	}
	if passed < 500 {
		t.Errorf("only %d packets passed", passed)
	}
}

func randomPolicy(r *rand.Rand) string {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	thing := func() string {
		return pick("*", "tag:x", "tag:y", "a-lan", "b-lan", "a-exit", "printer", "ups", "phone", "tablet", "web", "b1")
	}
	text := fmt.Sprintf(`{"grants": [{"src": ["anna"], "dst": [%q], "verbs": [%q]},`, thing(), pick("shell", "run", "ping"))
	for range 3 {
		text += fmt.Sprintf(`{"src": [%q], "dst": [%q], "ip": [%q]},`, pick("anna", thing(), thing()), thing(), pick("*", "tcp:80", "tcp:80", "udp:80", "icmp"))
	}
	return text + "]}"
}

func (w *world) configs(view plan.View) map[string]mesh.Config {
	w.t.Helper()
	out := map[string]mesh.Config{}
	for name, id := range w.ids {
		p, _ := plan.For(view, plan.Self{ID: id, Exit: "a-exit"}) // clients have none
		out[name] = p.Mesh
		all := slices.Concat(p.Mesh.Routes, p.Mesh.Forwarded)
		for _, n := range p.Mesh.Networks {
			all = append(all, n.Prefixes...)
		}
		for i, one := range all {
			if slices.ContainsFunc(all[:i], one.Overlaps) || one.Contains(netip.MustParseAddr("192.168.1.9")) {
				w.t.Fatalf("%s is ambiguous on %s", one, name)
			}
		}
		if p.Silent != nil {
			w.t.Fatalf("%s waits for the keys of a client", name)
		}
	}
	return out
}

// granted reads the policy for tcp:80.
func granted(p *policy.Policy, from, to end) bool {
	if to.word == "a-exit" && (from.word == "private" || !slices.Contains(from.selectors, "*")) {
		return false
	}
	if to.word == "private" { // only its name opens its ports
		to.selectors = []string{to.word}
	}
	return slices.ContainsFunc(p.Grants, func(g policy.Grant) bool {
		return g.IP != nil && (g.IP[0].Protocol == policy.Any || g.IP[0].Protocol == policy.TCP) &&
			slices.Contains(from.selectors, g.Src[0].String()) && slices.Contains(to.selectors, g.Dst[0].String())
	})
}

func TestAPrivateMachineRoutesOnlyGrantedVirtualAddresses(t *testing.T) {
	w := build(t, branches+`
route a 10.10.0.0/24 198.18.3.0/24 tag:office
host a intranet 10.10.0.5 tag:served
host a wiki 10.10.0.6 tag:served
host a www 10.10.0.5 tag:served
host a files 10.10.0.7`)
	view := w.view(nil, day0)
	for dst, want := range map[string]string{
		"intranet":   "[198.18.3.5/32]",
		"tag:served": "[198.18.3.5/32 198.18.3.6/32]",
		"printer":    "[198.18.0.9/32 198.18.1.9/32]",
		"tag:office": "[198.18.3.0/24]",
		"a-lan":      "[198.18.0.0/24 198.18.2.0/24 198.18.3.0/24]",
		"site:a":     "[198.18.0.0/24 198.18.2.0/24 198.18.3.0/24]",
		"a-exit":     "[]",
		"*":          "[]",
	} {
		var err error
		if view.Policy, err = policy.Parse(fmt.Appendf(nil, `{"grants": [{"src": ["private", "web"], "dst": [%q], "ip": ["tcp:80"]}]}`, dst)); err != nil {
			t.Fatal(err)
		}
		routed := func(self plan.Self) (all []netip.Prefix) {
			for _, n := range first(plan.For(view, self)).Mesh.Networks {
				all = append(all, n.Prefixes...)
			}
			slices.SortFunc(all, netip.Prefix.Compare)
			return all
		}

		if got := fmt.Sprint(routed(plan.Self{ID: w.ids["private"], Exit: "a-exit"})); got != want {
			t.Errorf("with a grant on %s the private machine routes %s, want %s", dst, got, want)
		}
		if got := routed(plan.Self{ID: w.ids["web"]}); dst == "intranet" && fmt.Sprint(got) != "[10.10.0.0/24 198.18.3.0/24]" {
			t.Errorf("a managed machine routes %s", got)
		}
	}
}

func TestInternetIsPublicSpaceOnly(t *testing.T) {
	w := build(t, branches)
	internet := plan.Internet(w.log)
	for want, all := range map[bool][]string{
		true: {"1.0.0.1", "192.0.2.1", "198.51.100.2", "223.255.255.255", "2001:db8::1"},
		false: {
			"0.0.0.0", "10.0.0.1", "100.64.0.1", "127.0.0.1", "169.254.0.1", "172.31.0.1", "192.168.7.1", "198.19.0.1",
			"224.0.0.251", "255.255.255.255", "203.0.113.7", "198.51.100.1",
			"::1", "fe80::1", "fd00::1", "ff02::1", "::ffff:10.0.0.1", "64:ff9b::a00:1", "2002:a00:1::1", w.log.Mesh().Address(w.ids["web"]).String(),
		},
	} {
		for _, a := range all {
			if holds(internet, netip.MustParseAddr(a)) != want {
				t.Errorf("%s behind an exit: want %v", a, want)
			}
		}
	}
}

func TestOwnPrefixIsRoutedWhileUnambiguous(t *testing.T) {
	own := map[string]bool{
		"10.0.0.0/16": false, "10.0.0.0/24": false, "10.0.9.0/24": false, "10.1.0.0/24": true,
		"fd00:1::/48": false, "fd00:1:0:1::/64": false, "fd00:2::/64": true, "127.9.0.0/24": false,
	}
	var sites []trust.Site
	for p := range own {
		sites = append(sites, trust.Site{Routes: []trust.Route{{Prefix: netip.MustParsePrefix(p)}}})
	}
	for _, s := range sites {
		r := s.Routes[0]
		if got := slices.Contains(plan.NewLANs(sites).Routed(r), r.Prefix); got != own[r.Prefix.String()] {
			t.Errorf("%s routed: %v", r.Prefix, got)
		}
	}
}
