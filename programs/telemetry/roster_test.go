package main

import (
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func TestChangesOfDeviceSetsAddUp(t *testing.T) {
	row := func(key string) *fleetv1.Machine {
		return &fleetv1.Machine{Id: fleet.DeviceID("00000000000000aa", key), Name: key, Polled: &fleetv1.PolledDevice{IsSource: key == ""}}
	}
	s := &rosterService{}
	for _, step := range []struct {
		changes *fleetv1.AgentlessChanges
		want    string
	}{
		{&fleetv1.AgentlessChanges{Devices: []*fleetv1.Machine{row("a"), row("b")}}, "ab"},
		{&fleetv1.AgentlessChanges{Devices: []*fleetv1.Machine{row("c")}, Removed: []string{row("a").GetId()}}, "bc"},
		{&fleetv1.AgentlessChanges{Devices: []*fleetv1.Machine{row("a")}, Clear: true}, "a"},
	} {
		_, _ = s.ApplyAgentless(t.Context(), &fleetv1.AgentlessDevices{Devices: []*fleetv1.Machine{row("")}})
		_, _ = s.ApplyMany(t.Context(), step.changes)
		got := ""
		for _, key := range []string{"a", "b", "c"} {
			got += s.agentless.Device(row(key).GetId()).GetName()
		}
		if got != step.want {
			t.Errorf("devices = %q, want %q", got, step.want)
		}
	}
}
