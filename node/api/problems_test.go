package api

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/presence"
	"warren/node/problem"
)

func TestProblems(t *testing.T) {
	t.Parallel()
	up := func(d trust.Device) presence.Path { return presence.Path{ID: d.ID, Online: true} }
	down := func(d trust.Device) presence.Path {
		return presence.Path{ID: d.ID, Since: time.Now(), Said: fault.Said{Code: fault.NoPong}}
	}
	roles := func(r ...string) func(*warrenv1.DeviceRecord) {
		return func(d *warrenv1.DeviceRecord) { d.Roles = r }
	}
	private := func(d *warrenv1.DeviceRecord) { d.Ownership = warrenv1.Ownership_OWNERSHIP_BYOD }
	w := newWorld(t)
	kiosk, cam := w.Device("kiosk-1", "kiosk"), w.Device("cam-1", "cam")
	laptop, anna := w.Device("laptop", "laptop", private), w.Device("anna-pc", "anna", roles("technician"))
	second, third := w.Device("ctl-2", "ctl-2", roles("controller")), w.Device("ctl-3", "ctl-3", roles("controller"))
	for _, word := range []string{"ctl-2", "ctl-3"} {
		w.Add(&warrenv1.ControllerRecord{Key: w.Node(word).Public()})
	}
	hub, _ := w.Log().DeviceByName("hub")
	led := func(leader identity.NodeID, reachable ...identity.NodeID) func(context.Context) []Controller {
		return func(context.Context) []Controller {
			var out []Controller
			for _, id := range []identity.NodeID{hub.ID, second.ID, third.ID} {
				c := Controller{ID: id, Voter: true, Leader: id == leader}
				for _, r := range reachable {
					c.Reachable = c.Reachable || r == id
				}
				out = append(out, c)
			}
			return out
		}
	}
	never := presence.Path{ID: cam.ID, Said: fault.Said{Code: fault.NotUp}}
	if found := w.local.listProblems(t.Context()); !slices.ContainsFunc(found, func(p problem.Problem) bool {
		return p.Code == problem.RecoveryKey && p.Severity == problem.Warning && strings.Contains(p.Hint, w.Home.Dir().Recovery())
	}) {
		t.Errorf("the recovery key is on the machine that founded the mesh, and it says %v", found)
	}
	if err := os.Remove(w.Home.Dir().Recovery()); err != nil {
		t.Fatal(err)
	}
	tests := map[string]struct {
		controllers func(context.Context) []Controller
		paths       []presence.Path
		leader      string
		want        []string
	}{
		"all is well": {
			led(second.ID, hub.ID, second.ID, third.ID), []presence.Path{up(kiosk), up(cam), up(laptop), up(anna), up(second), up(third)}, "ctl-2", nil,
		},
		"a device is dead": {
			led(second.ID, hub.ID, second.ID, third.ID),
			[]presence.Path{down(kiosk), up(cam), up(second), up(third)},
			"ctl-2",
			[]string{"warning device-offline kiosk-1"},
		},
		"laptops are shut": {
			led(second.ID, hub.ID, second.ID, third.ID), []presence.Path{up(kiosk), down(laptop), down(anna), up(second), up(third)}, "ctl-2", nil,
		},
		"one has never been up": {
			led(second.ID, hub.ID, second.ID, third.ID),
			[]presence.Path{up(kiosk), never, up(second), up(third)},
			"ctl-2",
			[]string{"info device-never-up cam-1"},
		},
		"one controller is down": {
			led(second.ID, hub.ID, second.ID),
			[]presence.Path{up(kiosk), up(second), down(third)},
			"ctl-2",
			[]string{"warning controller-down ctl-3"},
		},
		"two controllers are down": {
			led(identity.NodeID{}, hub.ID),
			[]presence.Path{up(kiosk), down(second), down(third)},
			"",
			[]string{"critical no-leader ", "warning controller-down ctl-2", "warning controller-down ctl-3"},
		},
		"all controllers are down": {
			led(second.ID),
			[]presence.Path{up(kiosk), down(second), down(third)},
			"",
			[]string{"critical no-controller "},
		},
		"this machine is cut off": {
			led(second.ID),
			[]presence.Path{down(kiosk), down(cam), down(second), down(third)},
			"",
			[]string{"critical alone hub"},
		},
	}
	for name, tt := range tests {
		r := w.member()
		r.Controllers, r.Contact = tt.controllers, func() time.Time { return time.Now().Add(-time.Minute) }
		w.saw(tt.paths...)
		w.local.Joined.Store(r)
		s, err := nodeService{w.local}.Status(t.Context(), &warrenv1.StatusRequest{})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for i, p := range s.GetProblems() {
			if p.GetCode() == string(problem.OneAdmin) || p.GetCode() == string(problem.AdminOnController) {
				continue
			}
			got = append(got, strings.Join([]string{p.GetSeverity(), p.GetCode(), p.GetTarget()}, " "))
			if p.GetSince() == 0 || !strings.HasPrefix(s.GetWarnings()[i], p.GetSummary()) {
				t.Errorf("%s: since %d, and the warning beside %q is %q", name, p.GetSince(), p.GetSummary(), s.GetWarnings()[i])
			}
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
		if s.GetLeader() != tt.leader {
			t.Errorf("%s: %q leads, want %q", name, s.GetLeader(), tt.leader)
		}
	}
}

// TestProblemsOfTheRevoked: a machine whose technician was revoked is told so, and
// one that was revoked itself gets no advice about the mesh.
func TestProblemsOfTheRevoked(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	cam := w.Device("cam-1", "cam")
	key := w.Node("anna").Public()
	w.Add(&warrenv1.TechnicianRecord{Name: "anna", Key: key, Node: cam.ID[:], NotBefore: time.Now().Unix()})
	r := w.member()
	r.Self = cam.ID
	codes := func() (out []string) {
		for _, p := range r.listProblems(t.Context()) {
			out = append(out, string(p.Code)+": "+p.Hint)
		}
		return out
	}
	advice := "one-controller: on an admin's machine: warren invite --role controller, for a second and a third"
	if diff := cmp.Diff([]string{advice}, codes()); diff != "" {
		t.Errorf("at first: %s", diff)
	}
	w.Revoke(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, key)
	if got := codes(); len(got) != 2 || got[0] != advice || !strings.HasPrefix(got[1], "technician-revoked: warren leave") {
		t.Errorf("without its technician: %q", got)
	}
	w.RevokeNode(cam)
	if got := codes(); len(got) != 0 {
		t.Errorf("revoked itself: %q", got)
	}
}

// TestHintsForAdmins: whoever is no admin is told where the advice can be followed.
func TestHintsForAdmins(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	cam := w.Device("cam-1", "cam")
	w.Add(&warrenv1.TechnicianRecord{Name: "ines", Key: w.Node("ines").Public(), Node: cam.ID[:], NotBefore: time.Now().Unix()})
	r := w.member()
	r.Problems = func() []problem.Problem {
		return []problem.Problem{{Code: problem.OneAdmin, Hint: "warren invite"}, {Code: problem.RecordEnds, Hint: "warren doctor"}}
	}
	hints := func(self identity.NodeID) (out []string) {
		r.Self = self
		for _, p := range r.listProblems(t.Context()) {
			if p.Code == problem.OneAdmin || p.Code == problem.RecordEnds {
				out = append(out, p.Hint)
			}
		}
		return out
	}
	hub, _ := w.Log().DeviceByName("hub")
	if diff := cmp.Diff([]string{"warren invite", "warren doctor"}, hints(hub.ID)); diff != "" {
		t.Errorf("an admin: %s", diff)
	}
	if diff := cmp.Diff([]string{"on an admin's machine: warren invite", "warren doctor"}, hints(cam.ID)); diff != "" {
		t.Errorf("a technician: %s", diff)
	}
}

// TestManyOffline: a hundred lines would hide what else there is.
func TestManyOffline(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	r := w.member()
	hub, _ := w.Log().DeviceByName("hub")
	paths := []presence.Path{{ID: hub.ID, Online: true}}
	for i := range maxNamedOffline + 1 {
		name := "cam-" + string(rune('a'+i))
		paths = append(paths, presence.Path{ID: w.Device(name, name).ID})
	}
	w.saw(paths...)
	got := r.peersDown(t.Context())
	if len(got) != 1 || got[0].Summary != "11 machines are offline, including cam-a, cam-b, cam-c" {
		t.Errorf("eleven are offline, and it says %v", got)
	}
}

// saw makes the peers of these paths be met, and answer or not.
func (w *world) saw(paths ...presence.Path) {
	w.Plan.Mesh.Peers, w.Plan.Silent = nil, nil
	for _, p := range paths {
		w.Answers[p.ID] = p.Online
		if p.Said.Code == fault.NotUp {
			w.Plan.Silent = append(w.Plan.Silent, p.ID)
		} else {
			w.Plan.Mesh.Peers = append(w.Plan.Mesh.Peers, mesh.Peer{ID: p.ID})
		}
	}
}
