package fleet_test

import (
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// Controllers go by this for each alert, so it also holds for a silence that a changed node has signed.
func TestWhoseSilenceHolds(t *testing.T) {
	acme := &fleetv1.CustomerSet{Codes: []string{"acme"}}
	roster := fleet.NewRoster(&fleetv1.Roster{Readers: []*fleetv1.Reader{
		{Node: "1", Name: "verb", Machines: []string{"web"}},
		{Node: "2", Name: "read", All: true, Monitor: &fleetv1.MonitorRights{Read: acme, Observer: true}},
		{Node: "3", Name: "write", Machines: []string{"web"}, Monitor: &fleetv1.MonitorRights{Read: acme, Write: acme, Observer: true}},
		{Node: "4", Name: "mixed", All: true, Monitor: &fleetv1.MonitorRights{Read: acme, Works: acme, Operated: []string{"desk"}}},
	}})
	lasting := func(kind fleetv1.SilenceKind, d time.Duration) *fleetv1.Silence {
		return &fleetv1.Silence{Kind: kind, End: d.Milliseconds()}
	}
	silences := []*fleetv1.Silence{
		lasting(fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT, 0),
		lasting(fleetv1.SilenceKind_SILENCE_KIND_SILENCE, 24*time.Hour),
		lasting(fleetv1.SilenceKind_SILENCE_KIND_SILENCE, 25*time.Hour),
		lasting(fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE, time.Hour),
	}

	for name, want := range map[string][4]bool{"verb": {true, true, true, true}, "read": {}, "write": {true, true}, "mixed": {}} {
		var got [4]bool
		for i, silence := range silences {
			got[i] = roster.ScopeOf(name).MaySilence("web", "acme", silence, 0)
		}
		if got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
