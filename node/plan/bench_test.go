package plan_test

import (
	"crypto/ed25519"
	"fmt"
	"strings"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy/policytest"
	"warren/node/plan"
)

// fleet is a firm of n machines in 100 sites, 3 controllers, 50 technicians and
// 200 grants.
func fleet(t testing.TB, n int) (*world, plan.View) {
	t.Helper()
	w := found(t, "n-3")
	for i := range n {
		name := fmt.Sprint("n-", i)
		d := &warrenv1.DeviceRecord{Name: name, Roles: []string{"device"}, Tags: []string{fmt.Sprint("site-", i%100), fmt.Sprint("kind-", i%7)}}
		switch {
		case i < 3:
			d.Roles = []string{"controller"}
		case i < 53:
			d.Roles = []string{"technician"}
		}
		w.device(d, false)
		w.state(name, name)
		if i > 3 && i < 53 {
			w.technician(fmt.Sprint("t-", i), name, i < 6, time.Time{})
		}
	}
	var b strings.Builder
	b.WriteString(`{"groups": {`)
	for i := range 20 {
		fmt.Fprintf(&b, `"group:g-%d": ["t-%d", "t-%d"],`, i, i+4, i+25)
	}
	b.WriteString(`}, "grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]},`)
	for i := range 99 {
		fmt.Fprintf(&b, `{"src": ["group:g-%d"], "dst": ["tag:site-%d"], "verbs": ["shell", "view"]},`, i%20, i)
		fmt.Fprintf(&b, `{"src": ["tag:site-%d", "n-%d"], "dst": ["tag:kind-%d"], "ip": ["tcp:443", "icmp"]},`, i, i, i%3)
	}
	b.WriteString(`{"src": ["role:admin"], "dst": ["role:controller"], "ip": ["*"]}]}`)
	return w, w.view([]byte(b.String()), day0.Add(time.Hour))
}

func selves() map[string]string {
	return map[string]string{"controller": "n-0", "admin": "n-3", "technician": "n-20", "device": "n-799"}
}

// BenchmarkFor5000 has a bar: 50 ms.
func BenchmarkFor5000(b *testing.B) {
	_, view := fleet(b, 5000)
	benchmarkFor(b, view)
}

// BenchmarkForProvider has the same bar, with 200 customers and 50 technicians.
func BenchmarkForProvider(b *testing.B) {
	benchmarkFor(b, providerWorld(b).view(policytest.Provider(), day0.Add(time.Hour)))
}

// BenchmarkForManagers has the same bar, with one more technician as the manager of each customer.
func BenchmarkForManagers(b *testing.B) {
	w := providerWorld(b)
	for i := range 200 {
		name := fmt.Sprint("manager-", i)
		customer, site, tags := policytest.Place(i)
		w.device(&warrenv1.DeviceRecord{Name: name, Roles: []string{"technician"}}, false)
		w.state(name, name)
		w.technician(name, name, false, time.Time{})
		w.append(&warrenv1.MandateRecord{Technician: personKey(name)[ed25519.SeedSize:], Customer: customer, Tags: tags, Sites: []string{site}})
	}
	benchmarkFor(b, w.view(policytest.Provider(), day0.Add(time.Hour)))
}

func providerWorld(b *testing.B) *world {
	b.Helper()
	w := found(b, "n-3")
	for i := range 5000 {
		name := fmt.Sprint("n-", i)
		d := &warrenv1.DeviceRecord{Name: name, Roles: []string{"device"}}
		switch {
		case i < 3:
			d.Roles = []string{"controller"}
		case i < 54:
			d.Roles = []string{"technician"}
		default:
			d.Customer, d.Site, d.Tags = policytest.Place(i)
		}
		w.device(d, false)
		w.state(name, name)
		if i > 3 && i < 54 {
			w.technician(fmt.Sprint("t-", i-4), name, i < 6, time.Time{})
		}
	}
	return w
}

func benchmarkFor(b *testing.B, view plan.View) {
	b.Helper()
	for _, kind := range []string{"controller", "admin", "technician", "device"} {
		b.Run(kind, func(b *testing.B) {
			self := plan.Self{ID: nodeKey(b, selves()[kind]).ID()}
			var peers, rules int
			for b.Loop() {
				p, err := plan.For(view, self)
				if err != nil {
					b.Fatal(err)
				}
				peers, rules = len(p.Mesh.Peers), len(p.Mesh.Filter.List)
			}
			b.ReportMetric(float64(peers), "peers")
			b.ReportMetric(float64(rules), "rules")
		})
	}
}

// BenchmarkSites plans for a gateway among 300 sites with 5,100 hosts, all of which
// may reach each other.
func BenchmarkSites(b *testing.B) {
	w := found(b, "s-0")
	for i := range 300 {
		name := fmt.Sprint("s-", i)
		w.device(&warrenv1.DeviceRecord{Name: name, Roles: []string{"gateway"}, Site: name}, false)
		w.state(name, name)
		site := &warrenv1.SiteChange{Site: name, Routes: []*warrenv1.RouteRecord{
			{Name: "lan", Prefix: "192.168.1.0/24", Virtual: fmt.Sprintf("198.%d.%d.0/24", 18+i/256, i%256)},
		}}
		for h := range 17 {
			site.Hosts = append(site.Hosts, &warrenv1.HostRecord{Name: fmt.Sprint("h-", h), Address: fmt.Sprint("192.168.1.", h+1)})
		}
		c := w.log.DraftChange(day0)
		c.Sites = append(c.Sites, site)
		w.amend(c)
	}
	view := w.view([]byte(`{"grants": [{"src": ["owner", "lan"], "dst": ["lan"], "verbs": ["*"], "ip": ["*"]}]}`), day0)
	for b.Loop() {
		if p, err := plan.For(view, plan.Self{ID: w.ids["s-7"]}); err != nil || len(p.Mesh.Networks) != 299 {
			b.Fatal(len(p.Mesh.Networks), err)
		}
	}
}

// TestForLooksUpOnce: asking the policy pair by pair would take seconds in a
// large mesh. Each question to it makes a sentence or a set, so the allocations
// tell: For needs a few for each machine.
func TestForLooksUpOnce(t *testing.T) {
	const size, most = 800, 10 * 800
	w, view := fleet(t, size)
	for kind, name := range selves() {
		var p plan.Plan
		var err error
		n := testing.AllocsPerRun(1, func() { p, err = plan.For(view, plan.Self{ID: w.ids[name]}) })
		if err != nil {
			t.Fatal(err)
		}
		if kind == "controller" && len(p.Mesh.Peers) != size-1 {
			t.Errorf("a controller meets %d of %d", len(p.Mesh.Peers), size-1)
		}
		t.Logf("%s: %.0f allocations", kind, n)
		if n > most {
			t.Errorf("%s: %.0f allocations, want %d at most", kind, n, most)
		}
	}
}
