package search

import (
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestWhatAPrinterDoesNotTellIsUnknown(t *testing.T) {
	t.Parallel()
	inv := &fleetv1.Inventory{Class: "printer", Equipment: &fleetv1.Equipment{Supplies: []*fleetv1.Supply{{Name: "black", Remaining: new(0.5)}, {Name: "drum"}}}}
	d := Device{Record: &fleetv1.DeviceRecord{Agentless: &fleetv1.AgentlessRecord{Kind: "snmp"}}, Summary: &fleetv1.DeviceSummary{Inventory: inv}, Inventory: inv}
	for text, want := range map[string]Verdict{
		"printer snmp": Yes,
		"device.supplies.exists(s, s.remaining > 0.4)": Yes,
		"device.supplies.exists(s, s.remaining < 0.1)": Undecided,
		"device.listeners.size() == 0":                 Undecided,
		"device.ports.size() == 0":                     Yes,
	} {
		q, err := Compile(text)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := q.Match(t.Context(), d); err != nil || got[0] != want {
			t.Errorf("%s: %v, %v; want %v", text, got, err, want)
		}
	}
	if text, err := NewEncoder(Lists).Encode(&d); !strings.Contains(text, `"name":"drum","remaining":null`) {
		t.Errorf("%s, %v", text, err)
	}
}
