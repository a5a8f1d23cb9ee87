package fleet

import (
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestASilenceOfARowIsShownToTheReadersOfItsRegister(t *testing.T) {
	r := NewRoster(&fleetv1.Roster{Readers: []*fleetv1.Reader{
		{Node: "a", Name: "author"},
		{Node: "b", Name: "machines", All: true},
		{Node: "c", Name: "acme", Confined: true, Registers: []string{"acme"}},
		{Node: "d", Name: "provider", Registers: []string{""}},
	}})
	for name, want := range map[string]bool{"author": false, "machines": true, "acme": false, "provider": true} {
		if got := r.IsSilenceHidden(r.ScopeOf(name), &fleetv1.Silence{Register: new("acme")}, "author", 0); got != want {
			t.Errorf("hidden from %s: %t", name, got)
		}
	}
}
