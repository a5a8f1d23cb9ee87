package plan_test

import (
	"maps"
	"reflect"
	"slices"
	"testing"

	"warren/node/plan"
)

func TestLimitedPeersGetATunnelAndNothingElse(t *testing.T) {
	w := build(t, `
		device hub controller
		device left
		device right
		device gone
		device silent
		keys hub
		keys left
		keys right
		keys gone
		revoke device gone`)
	view, self := w.view([]byte(`{"grants": []}`), day0), plan.Self{ID: w.ids["left"]}
	before, err := plan.For(view, self)
	if err != nil {
		t.Fatal(err)
	}
	self.Limited = slices.Collect(maps.Values(w.ids))
	p, err := plan.For(view, self)
	if err != nil {
		t.Fatal(err)
	}
	limited := map[string]bool{}
	for _, peer := range p.Tunnels().Peers {
		limited[w.names[peer.ID]] = peer.Limited && p.IsLimited(peer.ID)
	}
	if !maps.Equal(limited, map[string]bool{"hub": false, "right": true}) || !slices.IsSortedFunc(p.Tunnels().Peers, byID) {
		t.Errorf("the tunnels, and whether they are limited: %v", limited)
	}
	p.Limited = nil
	if !reflect.DeepEqual(p, before) {
		t.Errorf("the rest of the plan has changed:\n%+v\n%+v", p, before)
	}
}
