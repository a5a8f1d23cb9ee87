package policy_test

import (
	"testing"

	"warren/consensus/policy"
	"warren/mesh/identity"
)

func TestAnUnconfirmedMachineIsRestricted(t *testing.T) {
	p, err := policy.Parse([]byte(`{"grants": [
		{"src": ["ann"], "dst": ["customer:acme"], "verbs": ["shell", "run"]},
		{"src": ["ann"], "dst": ["pc"], "verbs": ["files"]},
		{"src": ["ann"], "dst": ["tag:desk"], "verbs": ["view"]},
		{"src": ["*"], "dst": ["nas"], "ip": ["tcp:445"]},
		{"src": ["nas"], "dst": ["pc", "tag:desk"], "ip": ["tcp:22"]},
	]}`))
	if err != nil {
		t.Fatal(err)
	}
	pc, nas := identity.NodeID{1}, identity.NodeID{2}
	for _, confirmed := range []bool{false, true} {
		c := policy.Compile(p, policy.Directory{
			Devices:     []policy.Device{{ID: nas, Name: "nas"}, {ID: pc, Name: "pc", Customer: "acme", Tags: []string{"desk"}, Unconfirmed: !confirmed}},
			Technicians: []policy.Technician{{Name: "ann"}},
		})
		if !c.Verb("ann", pc, policy.Shell, "bob").Allowed || len(c.Readable("ann")) != 1 {
			t.Errorf("confirmed %t: it takes no session, or its readings are hidden", confirmed)
		}
		for what, decision := range map[string]policy.Decision{
			"a job":             c.Verb("ann", pc, policy.Run, "bob"),
			"its name":          c.Verb("ann", pc, policy.Files, "bob"),
			"its tag":           c.Verb("ann", pc, policy.View, ""),
			"a connection":      c.IP(pc, nas, policy.TCP, 445),
			"packets for names": c.IP(nas, pc, policy.TCP, 22),
		} {
			if decision.Allowed != confirmed {
				t.Errorf("confirmed %t, %s: %s", confirmed, what, decision.Reason)
			}
		}
	}
}
