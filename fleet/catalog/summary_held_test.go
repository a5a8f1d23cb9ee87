package catalog

import (
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/posture"
)

func TestSummaryNamesHeldSecurityUpdates(t *testing.T) {
	for names, want := range map[string]string{"": "", "a b c d e": "a, b, c, d, e", "a b c d e f g": "a, b, c, d, e and more"} {
		var s fleetv1.DeviceSummary
		summariseInventory(&s, &fleetv1.Inventory{Updates: &fleetv1.Updates{HeldSecurity: strings.Fields(names)}}, 1)
		if got := posture.FormatHeldBack(s.GetInventory().GetUpdates().GetHeldSecurity()); got != want {
			t.Errorf("of %q the summary names %q, want %q", names, got, want)
		}
	}
}
