package plan_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/plan"
)

const adminsOnly = `{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"]}]}`

// sited has a controller, the owner's laptop, and n machines of two customers: half of them at one large
// site with a gateway, the rest at small and tiny sites, at none, or private.
func sited(t *testing.T, n int) (*world, plan.View) {
	t.Helper()
	w := found(t, "laptop")
	add := func(d *warrenv1.DeviceRecord) {
		w.device(d, false)
		w.state(d.GetName(), d.GetName())
	}
	add(&warrenv1.DeviceRecord{Name: "laptop", Roles: []string{"technician"}})
	add(&warrenv1.DeviceRecord{Name: "hq", Roles: []string{"controller"}})
	add(&warrenv1.DeviceRecord{Name: "gate", Roles: []string{"gateway"}, Customer: "acme", Site: "works"})
	for i := range n - 3 {
		d := &warrenv1.DeviceRecord{Name: fmt.Sprint("n-", i), Roles: []string{"device"}, Customer: "acme", Site: "works"}
		switch i % 10 {
		case 5, 6:
			d.Customer, d.Site = "globex", fmt.Sprint("shop-", i/50)
		case 7:
			d.Site = fmt.Sprint("kiosk-", i)
		case 8:
			d.Site = ""
		case 9:
			d.Ownership, d.Owner = warrenv1.Ownership_OWNERSHIP_BYOD, "somebody"
		}
		add(d)
	}
	return w, w.view([]byte(adminsOnly), day0.Add(time.Hour))
}

func plansOf(t *testing.T, w *world, view plan.View) map[identity.NodeID]plan.Plan {
	t.Helper()
	plans := map[identity.NodeID]plan.Plan{}
	for id := range w.names {
		p, err := plan.For(view, plan.Self{ID: id})
		if err != nil {
			t.Fatal(err)
		}
		plans[id] = p
	}
	return plans
}

func TestPoolsAreSmallMutualAndLinked(t *testing.T) {
	w, view := sited(t, 203)
	plans, laptop := plansOf(t, w, view), w.ids["laptop"]
	visited := slices.Concat(plans[laptop].Pool.Others...)
	for id, p := range plans {
		self, _ := w.log.Device(id)
		if n := len(p.Pool.Members); n == 0 || n > 24+2 {
			t.Errorf("%s has %d others in its pool", self.Name, n)
		}
		if device := self.Role() == "device"; device && (!slices.Contains(visited, id) || len(p.Pool.Wanted) != len(p.Pool.Members)+3) {
			t.Errorf("%s is not visited, or wants %d machines", self.Name, len(p.Pool.Wanted))
		}
		for _, other := range p.Pool.Members {
			d, _ := w.log.Device(other)
			tunnel := slices.IndexFunc(p.Tunnels().Peers, func(p mesh.Peer) bool { return p.ID == other })
			if !plans[other].Pool.Has(id) || tunnel < 0 {
				t.Fatalf("%s gossips with %s in vain", self.Name, d.Name)
			}
			if self.Role() != "device" {
				continue
			}
			if peer := p.Tunnels().Peers[tunnel]; !peer.Limited || !peer.InPool || !slices.Contains(p.Pool.Only, other) {
				t.Errorf("%s gets more than gossip of %s", d.Name, self.Name)
			}
			ofASite := self.Site == "works" && self.Ownership == warrenv1.Ownership_OWNERSHIP_MANAGED || self.Customer == "globex"
			if d.Customer != self.Customer || d.Ownership != self.Ownership || ofASite && d.Site != self.Site {
				t.Errorf("%s and %s are in one pool", self.Name, d.Name)
			}
		}
	}
	if core := plans[w.ids["hq"]].Pool; len(core.Members) != 2 || core.Wanted != nil || plans[laptop].Pool.Wanted != nil {
		t.Errorf("the controller's pool: %+v", core)
	}
}

func TestAJoinChangesOnePool(t *testing.T) {
	w, view := sited(t, 150)
	before := plansOf(t, w, view)
	w.device(&warrenv1.DeviceRecord{Name: "new", Roles: []string{"device"}, Customer: "acme", Site: "works"}, false)
	view.Log = w.log
	concerned := 0
	for id, p := range plansOf(t, w, view) {
		if was, ok := before[id]; ok && !was.Pool.Covers(p.Pool) {
			concerned++
		}
	}
	if concerned == 0 || concerned > 24 {
		t.Errorf("%d machines have to ask for more", concerned)
	}
}

func TestWhoKeepsOnePool(t *testing.T) {
	w, view := sited(t, plan.OnePool)
	if p := plansOf(t, w, view)[w.ids["n-0"]]; p.Pool != nil || p.Mesh.Large || len(p.Limited) > 0 {
		t.Errorf("a small mesh has the pool %+v", p.Pool)
	}
	w, view = sited(t, plan.OnePool+1)
	if p := plansOf(t, w, view)[w.ids["n-0"]]; p.Pool == nil || !p.Mesh.Large {
		t.Error("a larger mesh has no pools")
	}
}
