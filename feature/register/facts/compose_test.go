package facts

import (
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestTagsCountForAMachinesKind(t *testing.T) {
	virtual := &fleetv1.Inventory{Hardware: &fleetv1.Hardware{Virtual: true}}
	for _, c := range []struct {
		inventory  *fleetv1.Inventory
		tags, want string
	}{
		{virtual, "", "server"},
		{virtual, "desk", "desktop"},
		{virtual, "desk laptop", "laptop"},
		{virtual, "desk server", "server"},
		{nil, "laptop", "laptop"},
		{&fleetv1.Inventory{Hardware: &fleetv1.Hardware{Chassis: "laptop"}}, "desk", "laptop"},
		{&fleetv1.Inventory{Class: "printer"}, "desk", "printer"},
	} {
		summary := &fleetv1.DeviceSummary{Inventory: c.inventory, Record: &fleetv1.DeviceRecord{Tags: strings.Fields(c.tags)}}
		if got := KindOf(summary); got != c.want {
			t.Errorf("%v with the tags %q is a %s", c.inventory, c.tags, got)
		}
	}
}
