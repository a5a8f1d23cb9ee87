package controller

import (
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/mesh/gossip"
	"warren/mesh/identity"
)

func TestALargeRosterReadsTheChassisOfOnlineMachinesLessOften(t *testing.T) {
	start := time.Unix(1000, 0)
	var builder rosterBuilder
	var machines []*fleetv1.Machine
	var peers []gossip.Member
	for i := range 1000 {
		id := identity.NodeID{1, byte(i >> 8), byte(i)}
		builder.rows = append(builder.rows, row{id: id, index: i})
		machines = append(machines, &fleetv1.Machine{Id: id.String()})
		peers = append(peers, gossip.Member{ID: id, Online: i > 0, Since: start})
	}

	for _, step := range []struct {
		after                time.Duration
		reported, wantOnline string
	}{
		{0, "server", "server"},
		{time.Second, "laptop", "server"},
		{5 * time.Second, "laptop", "laptop"},
	} {
		inputs := Mesh{Heard: func() []gossip.Member { return peers }, Chassis: func(string) string { return step.reported }}
		machines = builder.updatePresence(machines, inputs, nil, start.Add(step.after))

		offline := machines[0].GetChassis()
		online := machines[1].GetChassis()
		if offline != step.reported || online != step.wantOnline {
			t.Errorf("after %s the offline machine is a %q, and the online one a %q", step.after, offline, online)
		}
	}
}
