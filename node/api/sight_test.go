package api

import (
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/identity"
)

// TestStates: "offline", "no access", "not asked" and "unknown" are four things.
func TestStates(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	r := w.member()
	up, down := w.Device("up", "up"), w.Device("down", "down")
	never, fresh := w.Device("never", "never"), w.Device("fresh", "fresh")
	w.Device("hidden", "hidden")
	gone := w.Device("gone", "gone")
	w.Revoke(warrenv1.RevocationKind_REVOCATION_KIND_NODE, gone.ID[:])
	for _, d := range []trust.Device{up, down, fresh} {
		w.Plan.Mesh.Peers = append(w.Plan.Mesh.Peers, mesh.Peer{ID: d.ID})
	}
	w.Plan.Silent = []identity.NodeID{never.ID}
	since := time.Now().Add(-time.Minute)
	w.Picture = func() []gossip.Member {
		return []gossip.Member{{ID: up.ID, Online: true, Since: since}, {ID: down.ID, Since: since}, {ID: fresh.ID}}
	}
	states := func() map[string]string {
		out, seen := map[string]string{}, r.Peers.Sight()
		for d := range w.Log().Devices() {
			out[d.Name] = r.describeDevice(w.Log().Unfiltered(), d, seen).GetState()
		}
		return out
	}
	check := func(when string, want map[string]string) {
		t.Helper()
		got := states()
		for name, state := range want {
			if got[name] != state {
				t.Errorf("%s: %s is %q, want %q", when, name, got[name], state)
			}
		}
	}
	check("at first", map[string]string{
		"hub": "online", "up": "online", "down": "offline", "never": "offline",
		"hidden": "no-access", "fresh": "not-asked", "gone": "revoked",
	})
	r.Peers.Ask(t.Context(), mesh.Peer{ID: fresh.ID})
	check("asked", map[string]string{"fresh": "offline", "hidden": "no-access"})
	w.Picture = func() []gossip.Member { return []gossip.Member{{ID: up.ID, Since: since}, {ID: down.ID, Since: since}} }
	check("cut off", map[string]string{"hub": "online", "up": "unknown", "down": "unknown", "hidden": "no-access"})
}
