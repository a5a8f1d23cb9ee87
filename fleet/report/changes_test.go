package report

import (
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func TestTheChangesReportHasAFirewallsDifferenceAndNoLogins(t *testing.T) {
	f := &fakeFleet{events: []*fleetv1.DeviceEvent{
		{Node: "web", Time: noon.UnixMilli() - 1, Event: &fleetv1.Event{Kind: fleet.LoginSucceeded, Summary: "ann logged in"}},
		{Node: "web", Time: noon.UnixMilli() - 2, Event: &fleetv1.Event{Kind: "firewall_rules.changed", Summary: "the rules changed", Difference: []string{"- a", "+ b"}}},
	}}
	f.add("web")
	if changes := f.text(t, "changes", "csv"); strings.Contains(changes, "logged in") || !strings.Contains(changes, "the rules changed: - a | + b") {
		t.Errorf("got %s", changes)
	}
}
