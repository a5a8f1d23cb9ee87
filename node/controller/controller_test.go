package controller

import (
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/state/statetest"
	"warren/mesh/gossip"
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
	r := rosters{self: hq, awaited: map[identity.NodeID]time.Time{}}
	got := r.next(Mesh{View: view.Now{Log: log, Policy: p}, WasUp: func(identity.NodeID) bool { return false }}, identity.NodeID.String, statetest.Epoch)
	if len(got.GetMachines()) != 1 || !got.GetReaders()[0].GetAll() {
		t.Errorf("%v, want the controller alone, and an admin who reads all", got)
	}
}

func TestSilenceAfterAStartIsUnknownAtFirst(t *testing.T) {
	dead, neverUp := identity.NodeID{1}, identity.NodeID{2}
	start := time.Unix(1_800_000_000, 0)
	last := start.Add(-time.Hour)
	m := Mesh{WasUp: func(id identity.NodeID) bool { return id == dead }, LastSeen: func(string) time.Time { return last }}
	r := rosters{awaited: map[identity.NodeID]time.Time{}}
	for _, id := range []identity.NodeID{dead, neverUp} {
		if got, _ := r.presence(id, gossip.Member{}, m, start); got != fleetv1.Presence_PRESENCE_UNSPECIFIED {
			t.Errorf("at the start %s is %s", id.Short(), got)
		}
	}
	if got, since := r.presence(dead, gossip.Member{}, m, start.Add(unheard)); got != fleetv1.Presence_PRESENCE_OFFLINE || since != last.UnixMilli() {
		t.Errorf("the dead machine is %s since %d", got, since)
	}
	if got, _ := r.presence(neverUp, gossip.Member{}, m, start.Add(unheard)); got != fleetv1.Presence_PRESENCE_UNSPECIFIED {
		t.Errorf("a machine that was never up is %s", got)
	}
}
