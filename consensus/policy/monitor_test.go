package policy_test

import (
	"fmt"
	"slices"
	"testing"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// monitorMembers has a machine of acme, one of bolt, and four technicians, of whom bot is a service account.
func monitorMembers() policy.Directory {
	var dir policy.Directory
	for i, name := range []string{"web", "db", "ann", "bot", "cleo", "dora"} {
		d := policy.Device{ID: identity.NodeID{byte(i + 1)}, Name: name + "-pc", Roles: []string{trust.RoleDevice}}
		if i < 2 {
			d.Customer = []string{"acme", "bolt"}[i]
		} else {
			dir.Technicians = append(dir.Technicians, policy.Technician{Name: name, Node: d.ID, ServiceAccount: name == "bot"})
		}
		dir.Devices = append(dir.Devices, d)
	}
	return dir
}

func TestMonitorRights(t *testing.T) {
	p := parse(t, `{"customers": {"acme": {}, "bolt": {}}, "grants": [
		{"src": ["ann", "cleo"], "dst": ["customer:acme"], "monitor": "read"},
		{"src": ["bot"], "dst": ["*"], "monitor": "write"},
		{"src": ["ann"], "dst": ["web-pc"], "verbs": ["ping"]},
		{"src": ["cleo", "dora"], "dst": ["db-pc"], "verbs": ["view"]}]}`)
	c := policy.Compile(p, monitorMembers())
	for name, want := range map[string]string{
		"ann":  "{{false [acme]} {false []} {false []} true}",
		"bot":  "{{true []} {true []} {false []} true}",
		"cleo": "{{false [acme]} {false []} {false [bolt]} false}",
		"dora": "{{false []} {false []} {false []} false}",
	} {
		if got := fmt.Sprint(c.MonitorRights(name)); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}

	if cleo := c.MonitorRights("cleo"); !cleo.OnlyWatches("acme") || cleo.OnlyWatches("bolt") {
		t.Errorf("cleo has %v", cleo)
	}
	if seen := c.VisibleTo("cleo").Customers; !slices.Equal(seen, []string{"acme", "bolt"}) {
		t.Errorf("cleo sees %v", seen)
	}
	if c.IP(identity.NodeID{4}, identity.NodeID{1}, policy.ICMP, 0).Allowed {
		t.Error("monitor connects machines")
	}

	changes := policy.Compare(nil, p, monitorMembers()).Allowed
	if !slices.ContainsFunc(changes, func(c policy.Change) bool { return c.OfMonitor() && c.Right() == "monitor:write" && c.Who[0] == "bot" }) {
		t.Errorf("the comparison has %v", changes)
	}
}

func TestNoSelectorGivesAServiceAccountAVerb(t *testing.T) {
	for _, src := range []string{"*", "bot", "group:all", "customer:acme"} {
		p := parse(t, `{"customers": {"acme": {"technicians": ["bot", "ann"]}}, "groups": {"group:all": ["bot", "ann"]},
			"grants": [{"src": ["ann", "`+src+`"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]}]}`)
		c := policy.Compile(p, monitorMembers())

		sessions := c.Sessions(identity.NodeID{1})
		has := func(name string) bool {
			return slices.ContainsFunc(sessions, func(g policy.SessionGrant) bool { return g.Technician.Name == name })
		}
		if !has("ann") || has("bot") || len(c.Readable("bot")) > 0 {
			t.Errorf("%s gives %v", src, sessions)
		}
		if grants := p.GrantsOnSource(nil, trust.Technician{Name: "bot", ServiceAccount: true}, nil, year(2030)); len(grants) > 0 {
			t.Errorf("%s gives %v on a source", src, grants)
		}
	}
}
