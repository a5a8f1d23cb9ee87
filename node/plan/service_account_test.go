package plan_test

import (
	"crypto/ed25519"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/node/plan"
	"warren/session"
)

// The broker verifies a session's signature with the keys of the plan, and then asks the plan for its rights.
func TestADeviceRefusesAServiceAccountsSessionUnderAnyPolicy(t *testing.T) {
	w := build(t, "device hub controller\ndevice till\ndevice laptop technician\ndevice server technician\ntechnician ann on laptop")
	keyOf := func(name string) []byte { return personKey(name)[ed25519.SeedSize:] }
	server := w.ids["server"]
	w.append(&warrenv1.TechnicianRecord{Name: "bot", Key: keyOf("bot"), Node: server[:], NotBefore: day0.Unix(), ServiceAccount: true})

	view := w.view([]byte(`{"grants": [{"src": ["*"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]}]}`), day0)
	p, err := plan.For(view, plan.Self{ID: w.ids["till"]})
	if err != nil {
		t.Fatal(err)
	}
	// A grant that a faulty compiler of policies might make does not help either.
	p.Session.Grants = append(p.Session.Grants, session.Grant{Technician: keyOf("bot"), Verbs: []string{session.Any}, Users: []string{"root"}})

	for name, admitted := range map[string]bool{"ann": true, "bot": false} {
		_, verified := p.Session.Technician(keyOf(name))
		_, refusal := p.Session.Authorise(keyOf(name), "", "shell", "root")
		if verified != admitted || (refusal == nil) != admitted {
			t.Errorf("the key of %s is known: %v, and a shell gives %v", name, verified, refusal)
		}
	}
}
