package trust_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
)

// siteChange drafts a change of sites, each given in protobuf's text format.
func siteChange(t testing.TB, l *trust.Log, sites ...string) *warrenv1.Change {
	t.Helper()
	c := l.DraftChange(noon)
	for _, text := range sites {
		var m warrenv1.SiteChange
		if err := prototext.Unmarshal([]byte(text), &m); err != nil {
			t.Fatal(err)
		}
		m.Site = cmp.Or(m.GetSite(), "Bern")
		c.Sites = append(c.Sites, &m)
	}
	return c
}

func withSites(t testing.TB, l *trust.Log, sites ...string) *trust.Log {
	t.Helper()
	next, err := l.Amend(l, signChange(t, siteChange(t, l, sites...), ann))
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func routeText(prefix, virtual string) string {
	return fmt.Sprintf("routes {prefix: %q virtual: %q} ", prefix, virtual)
}

// branches are Bern, whose gateway is box, and Lyon, with the same LAN.
func branches(t testing.TB) *trust.Log {
	t.Helper()
	return withSites(t, amend(t, office(t), ann, member(box, gateway(true))),
		routeText("192.168.1.0/24", "198.18.0.0/24")+`hosts {name: "printer" address: "192.168.1.20"} exit {}`,
		routeText("192.168.1.0/24", "198.18.1.0/24")+`site: "Lyon" hosts {name: "printer" address: "10.9.0.1"}`)
}

func TestGatewaysServeTheirSite(t *testing.T) {
	l := branches(t)
	check := func(label, want string) {
		t.Helper()
		got := ""
		for _, d := range l.Gateways(label) {
			got += d.Name + fmt.Sprint(d.Routes)
		}
		if got != want {
			t.Errorf("gateways of %s: %s, want %s", label, got, want)
		}
	}
	const bern = "[192.168.1.0/24 198.18.0.0/24]"
	l = add(t, l, device(lab, "a-spare", func(d *warrenDevice) { d.Roles, d.Site = []string{"gateway"}, "BERN" }), ann)
	check("bern", "box"+bern+"a-spare"+bern)
	check("ber", "")
	l = amend(t, l, ann, member(box, func(m *warrenv1.MemberChange) { m.Site = new("Lyon") }))
	check("bern", "a-spare"+bern)
	check("lyon", "box[192.168.1.0/24 198.18.1.0/24]")
	l = revokeNode(t, amend(t, l, ann, member(box, gateway(false))), lab, ann)
	check("bern", "")
	check("lyon", "")
}

func TestSiteRenamedAndEmptied(t *testing.T) {
	first := branches(t)
	before := fmt.Sprint(first.Sites())
	l := withSites(t, first, `rename: "Bern West"`)
	s, _ := l.Site("bern-west")
	h, _ := s.Host("printer")
	r, _ := s.RouteOf(h.Address)
	if _, old := l.Site("bern"); old || r.Name != "bern-lan" || r.Virtual.String() != "198.18.0.0/24" || s.Exit.Name != "bern-exit" || h.VNC != 5900 {
		t.Errorf("renamed: %+v", l.Sites())
	}
	l = withSites(t, l, `site: "Bern West" remove_routes: "192.168.1.0/24" remove_hosts: "printer" remove_exit: true`)
	if len(l.Sites()) != 1 || l.FreeName("bern-lan", true) != "bern-lan" || l.FreeName("printer", true) != "printer-2" {
		t.Errorf("emptied: %+v", l.Sites())
	}
	if free, _ := l.FreeVirtual(s.Label, r.Prefix); free != r.Virtual {
		t.Errorf("the next virtual prefix is %s", free)
	}
	if fmt.Sprint(first.Sites()) != before {
		t.Error("an earlier log has changed")
	}
}

func badSiteChanges(l *trust.Log) map[error][]string {
	return map[error][]string{
		trust.ErrInvalid: {
			routeText("0.0.0.0/0", "0.0.0.0/0"), routeText("::/0", "::/0"), routeText("128.0.0.0/1", "0.0.0.0/1"),
			routeText("10.0.0.0/7", "12.0.0.0/7"), routeText("2000::/3", "4000::/3"), routeText("2001:db8::/31", "fc00::/31"),
			routeText("224.0.0.0/24", "10.1.0.0/24"), routeText("ff02::/64", "fc00::/64"),
			routeText("169.254.7.0/24", "10.1.0.0/24"), routeText("fe80::/64", "fc00::/64"),
			routeText("100.97.3.0/24", "10.1.0.0/24"), routeText("100.64.0.0/10", "11.0.0.0/10"), routeText("10.1.0.0/24", "100.97.3.0/24"),
			routeText(l.Mesh().Prefix().String(), "fc00::/48"), routeText("::ffff:10.0.0.0/120", "fc00::/120"),
			routeText("127.0.0.0/24", "10.1.0.0/24"), routeText("10.1.0.0/24", "127.1.0.0/24"),
			routeText("10.1.0.1/24", "10.2.0.0/24"), routeText("10.1.0.0/24", "10.2.0.0/25"), routeText("10.1.0.0/32", "fc00::/32"), routeText("10.1.0.0/24", ""),
			`routes {prefix: "10.1.0.0/24" virtual: "10.2.0.0/24" probes: "10.3.0.1"}`,
			`hosts {name: "x" address: "100.97.0.20"}`, `hosts {name: "x" address: "169.254.7.1"}`, `hosts {name: "x" address: "fc00::1%eth0"}`,
			`hosts {name: "X" address: "10.1.0.1"}`, `hosts {name: "x" address: "10.1.0.1" ssh_port: 65558}`, `hosts {name: "x" address: "10.1.0.1" mac: "ab"}`,
			`exit {tags: "a b"}`, `remove_routes: "10.1.0.0/24"`, `remove_hosts: "x"`, `site: "Lyon" remove_exit: true`,
			``, `rename: ""`, `site: "Rome" rename: "Roma"`, `site: "a\033" exit {}`,
		},
		trust.ErrOverlap: {
			routeText("192.168.1.128/25", "10.1.0.0/25"), routeText("192.168.0.0/16", "10.1.0.0/16"), routeText("192.168.1.0/24", "10.1.0.0/24"),
			routeText("198.18.1.0/25", "10.1.0.0/25"), routeText("10.1.0.0/16", "198.18.0.0/16"), routeText("10.1.0.0/24", "10.1.0.0/24"),
			routeText("10.1.0.0/24", "192.168.1.0/24"), routeText("10.1.0.0/24", "10.9.0.0/24"), `hosts {name: "x" address: "198.18.1.1"}`,
		},
		trust.ErrDuplicate: {
			`site: "bern" exit {}`, `rename: "LYON"`, `site: "Lyon" exit {name: "bern-exit"}`,
			`exit {name: "cam"}`, `exit {name: "ben"}`, `hosts {name: "lyon-lan" address: "10.1.0.1"}`,
		},
	}
}

// S-12: no signature makes these hold.
func TestBadSiteChanges(t *testing.T) {
	l := branches(t)
	before := fmt.Sprint(l.Sites())
	for want, texts := range badSiteChanges(l) {
		for _, text := range texts {
			next, err := l.Amend(l, signChange(t, siteChange(t, l, text), ann))
			if !errors.Is(err, want) || fmt.Sprint(next.Sites()) != before {
				t.Errorf("%s: %v, want %v", text, err, want)
			}
		}
	}
	if _, err := l.Would(siteChange(t, l, `rename: "Rome"`, `site: "Rome" exit {}`)); !errors.Is(err, trust.ErrInvalid) {
		t.Errorf("one site twice: %v", err)
	}
}

// S-12: neither a gateway nor a controller can announce a route.
func TestSitesNeedTheGatewayThreshold(t *testing.T) {
	l := office(t, func(g *warrenGenesis) { g.Thresholds.Gateway = 2 })
	l = add(t, add(t, l, technician(cat, "cat", false), ann), device(lab, "lab", gatewayRole), ann, ben)
	for _, c := range []*warrenv1.Change{siteChange(t, l, routeText("10.1.0.0/24", "10.2.0.0/24")), l.DraftChange(noon, member(cam, clientOf(lab, 1, 0)))} {
		for _, keys := range [][]byte{{lab}, {hub}, {ann}, {ann, cat}, {ann, lab}} {
			if next, err := l.Amend(l, signChange(t, c, keys...)); !errors.Is(err, trust.ErrUnauthorised) || next != l {
				t.Errorf("signed by %v: %v", keys, err)
			}
		}
		if _, err := l.Amend(l, signChange(t, c, ann, ben)); err != nil {
			t.Error(err)
		}
	}
}

// The log cannot refuse a newcomer the name of a host. The change that named the host
// stays valid, and the newcomer does not get its grants.
func TestNewcomerUnderAHostsName(t *testing.T) {
	l := branches(t)
	if _, err := l.Would(l.DraftChange(noon, member(cam, named("printer")))); !errors.Is(err, trust.ErrDuplicate) {
		t.Errorf("renamed: %v", err)
	}
	l = add(t, add(t, l, device(lab, "printer"), ann), technician(cat, "bern-lan", false), ann)
	if l.Mistaken(nodeID(lab)) == nil || l.MistakenTechnician(public(cat)) == nil || find(t, l, lab).Name == "printer" {
		t.Error("the clash went unnoticed")
	}
	fresh, err := trust.Open(l.Mesh(), l.Entries(0), nil)
	if err != nil {
		t.Fatal(err)
	}
	if fresh, err = fresh.Amend(nil, l.Changes(0)...); err != nil || tell(fresh) != tell(l) {
		t.Errorf("read from the start: %v", err)
	}
}

func TestVirtualPrefixesFit(t *testing.T) {
	for _, overlay := range []string{"100.97.0.0/16", "198.18.0.0/16"} {
		l := found(t, func(g *warrenGenesis) { g.Ipv4Range = overlay })
		lans := slices.Concat([]string{"198.19.0.0/24"}, slices.Repeat([]string{"192.168.1.0/24"}, 600), []string{"172.16.0.0/16", "172.16.0.0/16", "fc00::/48", "fc00::/64"})
		for i, lan := range lans {
			virtual, _ := l.FreeVirtual("new", netip.MustParsePrefix(lan))
			var err error
			if l, err = l.Would(siteChange(t, l, fmt.Sprintf(`site: "s%d" `, i)+routeText(lan, virtual.String()))); err != nil {
				t.Fatalf("LAN %d: %v", i, err)
			}
			if !slices.ContainsFunc(l.VirtualPools(), virtual.Overlaps) {
				t.Fatalf("%s is outside %s", virtual, l.VirtualPools())
			}
		}
		if p, ok := l.FreeVirtual("new", netip.MustParsePrefix("172.16.0.0/12")); ok {
			t.Errorf("%s is said to be free", p)
		}
	}
}

func TestFullPoolsReuseARemovedPrefix(t *testing.T) {
	const lan, pool = "172.16.0.0/12", "10.160.0.0/12"
	l := withSites(t, withSites(t, office(t), routeText(lan, pool)), fmt.Sprintf("remove_routes: %q", lan))
	if p, _ := l.FreeVirtual("lyon", netip.MustParsePrefix(lan)); p.String() != pool {
		t.Errorf("Lyon gets %s", p)
	}
	l = withSites(t, l, `site: "Lyon" `+routeText(lan, pool))
	if p, ok := l.FreeVirtual("bern", netip.MustParsePrefix(lan)); ok {
		t.Errorf("Bern gets %s back from Lyon", p)
	}
}

func TestBoundsOfASite(t *testing.T) {
	l := office(t)
	c := siteChange(t, l, "")
	for i := range trust.MaxSiteHosts {
		c.Sites[0].Hosts = append(c.Sites[0].Hosts, &warrenv1.HostRecord{Name: fmt.Sprint("h", i), Address: "10.1.0.1"})
	}
	for i := range trust.MaxSiteRoutes {
		c.Sites[0].Routes = append(c.Sites[0].Routes, &warrenv1.RouteRecord{Prefix: fmt.Sprintf("fc00:%x::/32", i), Virtual: fmt.Sprintf("fc01:%x::/32", i)})
	}
	l, err := l.Would(c)
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]error{
		`hosts {name: "h0" address: "10.1.0.2"}`: nil, routeText("fc00::/32", "fc01::/32"): nil,
		`hosts {name: "x" address: "10.1.0.2"}`: trust.ErrInvalid, routeText("fc02::/32", "fc03::/32"): trust.ErrInvalid,
	} {
		if _, err := l.Would(siteChange(t, l, text)); !errors.Is(err, want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// Whatever is taken, a virtual prefix overlaps nothing.
func FuzzSiteChange(f *testing.F) {
	l := branches(f)
	f.Add(routeText("10.1.0.0/24", "10.2.0.0/24") + `remove_routes: "192.168.1.0/24"`)
	for _, text := range badSiteChanges(l)[trust.ErrOverlap] {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if prototext.Unmarshal([]byte(text), &warrenv1.SiteChange{}) != nil {
			return
		}
		next, err := l.Would(siteChange(t, l, text))
		if err != nil {
			return
		}
		var routes []trust.Route
		for _, s := range next.Sites() {
			routes = append(routes, s.Routes...)
		}
		for i, a := range routes {
			for j, b := range routes {
				if a.Virtual.Overlaps(b.Prefix) || i != j && a.Virtual.Overlaps(b.Virtual) {
					t.Fatalf("%v and %v", a, b)
				}
			}
		}
	})
}
