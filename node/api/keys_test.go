package api

import (
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/mesh/identity"
	"warren/node/problem"
)

func TestStatusNamesOlderMachinesThatHoldKeys(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	laptop := w.Device("laptop", "laptop")
	desk := w.Device("desk", "desk")
	w.Add(&warrenv1.TechnicianRecord{Name: "jo", Key: w.Node("jo").Public(), Node: laptop.ID[:]})
	w.Add(&warrenv1.TechnicianRecord{Name: "kim", Key: w.Node("kim").Public(), Node: desk.ID[:]})
	expect := func(names string, severity problem.Severity) {
		t.Helper()
		found := w.member().unprotectedKeyProblems()
		if len(found) != 1 || found[0].Args[0] != names || found[0].Severity != severity {
			t.Errorf("want %s as %v, got %+v", names, severity, found)
		}
	}

	w.View.Heard(w.Device("till", "till").ID, command.NamedKeyHoldersSince-1, time.Now())
	if found := w.member().unprotectedKeyProblems(); found != nil {
		t.Errorf("a machine without keys is named, or one that no grant selects: %+v", found)
	}

	w.View.Heard(laptop.ID, command.NamedKeyHoldersSince-1, time.Now())
	expect("laptop", problem.Info)

	// desk has not reported its version.
	w.policy([]byte(`{"grants": [{"src": ["*"], "dst": ["*"], "verbs": ["shell"]}]}`))
	expect("desk, laptop", problem.Warning)

	w.View.Heard(laptop.ID, command.NamedKeyHoldersSince, time.Now().Add(time.Second))
	w.View.Heard(desk.ID, command.NamedKeyHoldersSince, time.Now())
	if found := w.member().unprotectedKeyProblems(); found != nil {
		t.Errorf("upgraded machines are named: %+v", found)
	}

	m := w.member()
	m.Devices.BackupStores = func() []identity.NodeID { return []identity.NodeID{w.Node("till").ID()} }
	if found := m.unprotectedKeyProblems(); len(found) != 1 || found[0].Args[0] != "till" {
		t.Errorf("an older store is not named: %+v", found)
	}
}
