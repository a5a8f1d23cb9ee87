package controller

import (
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/state/statetest"
	"warren/mesh/identity"
	"warren/node/view"
)

func TestWireGuardClientsAreNotMonitored(t *testing.T) {
	m := statetest.New(t, "shop")
	log := m.Log()
	log, err := log.Append(m.Append(log, m.Record(log, m.Invite(log, 1), 1)).GetEntries()...)
	if err != nil {
		t.Fatal(err)
	}
	hq, phone := log.Controllers()[0], m.Machine(1).ID()
	log, err = log.Amend(nil, m.Change(log,
		&warrenv1.MemberChange{Node: hq[:], Gateway: new(true)},
		&warrenv1.MemberChange{Node: phone[:], Client: &warrenv1.ClientRecord{Gateway: hq[:], Wireguard: m.Machine(1).Public()}},
	).GetChanges()...)
	if err != nil {
		t.Fatal(err)
	}
	p, err := policy.Parse([]byte(`{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["view"]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	r := rosterBuilder{self: hq}
	got := r.buildRoster(Mesh{View: view.Now{Log: log, Policy: p}, WasUp: func(identity.NodeID) bool { return false }}, nil, statetest.Epoch)
	if len(got.GetMachines()) != 1 || !got.GetReaders()[0].GetAll() {
		t.Errorf("%v, want the controller alone, and an admin who reads all", got)
	}
}
