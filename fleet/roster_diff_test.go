package fleet

import (
	"math/rand/v2"
	"slices"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestOneNewSourceIsOneRowOfTheDifference(t *testing.T) {
	rows := sourceRows(2001).GetDevices()
	before := NewAgentless(&fleetv1.AgentlessDevices{Devices: slices.Concat(rows[:700], rows[701:])})
	if got := NewAgentless(&fleetv1.AgentlessDevices{Devices: rows}).Diff(before).GetDevices(); len(got) != 1 {
		t.Errorf("the difference has %d rows", len(got))
	}
}

func TestADifferenceLeadsFromAnySourcesToAnyOthers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var before *Agentless
	rows := sourceRows(5).GetDevices()
	for range 500 {
		some := slices.DeleteFunc(slices.Clone(rows), func(*fleetv1.Machine) bool { return random.IntN(3) == 0 })
		next := NewAgentless(&fleetv1.AgentlessDevices{Devices: some})
		if got := before.Patch(next.Diff(before)).SourceList().GetDevices(); !slices.Equal(got, some) {
			t.Fatalf("%v became %v, want %v", before.SourceList(), got, some)
		}
		before = next
	}
}
