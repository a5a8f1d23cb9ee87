package jobs

import (
	"fmt"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/search"
)

func TestAControllerCannotPassASensorOffAsAnother(t *testing.T) {
	t.Parallel()
	const id = "0123456789abcdef"
	sources := deviceSetSourcesAmong([]job.Agentless{{HasDeviceSet: true, Record: &fleetv1.DeviceRecord{
		Id: fleet.DeviceID(id, ""), Name: "plant", Tags: []string{"live"}, Agentless: &fleetv1.AgentlessRecord{Source: "plant", Actions: []string{"set"}},
	}}})
	door := fleet.DeviceID(id, "door")
	for _, c := range []struct{ word, id, name, want string }{
		{"tag:live", door, "door.plant", "door.plant [live] [set]"},
		{"Door.plant", door, "door.plant", "door.plant [live] [set]"},
		{"plant", door, "door.plant", "door.plant [live] [set]"},
		{"tag:lab", door, "door.plant", "refused"},
		{"valve.plant", door, "door.plant", "refused"},
		{"true", door, "door.lab", "refused"},
		{"true", fleet.DeviceID(id, ""), "itself.plant", "refused"},
		{"true", fleet.DeviceID("00000000000000ff", "door"), "door.plant", "refused"},
	} {
		claimed := &fleetv1.DeviceRecord{Id: c.id, Name: c.name, Tags: []string{"lab"}, Agentless: &fleetv1.AgentlessRecord{Actions: []string{"off"}}}
		got := "refused"
		if found, err := sources.verifiedTargets([]search.Device{{Record: claimed}}, []string{c.word}, nil, ""); err == nil {
			got = fmt.Sprint(found[0].Record.GetName(), " ", found[0].Record.GetTags(), " ", found[0].Record.GetAgentless().GetActions())
		}
		if got != c.want {
			t.Errorf("%s for %s: %s, want %s", c.name, c.word, got, c.want)
		}
	}
}

func TestShrinkingNeedsAStopWhereGrowingDoesNot(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		option, value, state, model string
		want                        bool
	}{
		{"cpus", "8", "running", "QEMU virtual machine", false},
		{"cpus", "2", "running", "QEMU virtual machine", true},
		{"memory", "1024", "running", "QEMU virtual machine", true},
		{"memory", "2048", "running", "QEMU virtual machine", false},
		{"cpus", "2", "stopped", "QEMU virtual machine", false},
		{"cpus", "2", "running", "LXC container", false},
	} {
		inv := &fleetv1.Inventory{Vm: &fleetv1.VirtualMachine{State: c.state}, Hardware: &fleetv1.Hardware{Model: c.model, Cores: 4, MemoryBytes: 2 << 30}}
		if got := needsStop(&jobv1.Action{Name: job.VMResize, Options: map[string]string{c.option: c.value}}, inv); got != c.want {
			t.Errorf("%v: %t", c, got)
		}
	}
}
