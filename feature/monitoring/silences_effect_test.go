package monitoring

import (
	"fmt"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func TestSilencesAreListedAsFarAsTheyHaveAnEffect(t *testing.T) {
	roster := fleet.NewRoster(&fleetv1.Roster{
		Machines: []*fleetv1.Machine{
			{Id: "till", Site: "Bern", Customer: "shop", Tags: []string{"pos"}}, {Id: "vault", Site: "Basel", Customer: "bank", Tags: []string{"pos", "safe"}},
		},
		Readers: []*fleetv1.Reader{{Node: "hq", Name: "owner", All: true}, {Node: "laptop", Name: "ann", Machines: []string{"till"}}},
	})
	const window = fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE
	for _, c := range []struct {
		author  string
		silence *fleetv1.Silence
		want    string
	}{
		{"removed", &fleetv1.Silence{Kind: window, Machines: []string{"till"}}, ""},
		{"removed", &fleetv1.Silence{Kind: window, Sites: []string{"Thun"}}, ""},
		{"owner", &fleetv1.Silence{Alert: "of no machine"}, "[] [] [] []"},
		{"ann", &fleetv1.Silence{Alert: "of no machine"}, ""},
		{"ann", &fleetv1.Silence{Machines: []string{"vault"}}, ""},
		{"ann", &fleetv1.Silence{Kind: window}, "[] [] [] []"},
		{"ann", &fleetv1.Silence{Kind: window, Customers: []string{"bank"}}, ""},
		{"ann", &fleetv1.Silence{
			Kind: window, Machines: []string{"till", "vault"}, Tags: []string{"pos", "safe"}, Sites: []string{"Basel", "Bern", "Thun"}, Customers: []string{"bank", "shop"},
		}, "[till] [pos] [Bern Thun] [shop]"},
	} {
		got := ""
		if s, ok := (storedSilence{c.silence, &fleetv1.DocumentVersion{Author: c.author}}).effectivePart(roster); ok {
			got = fmt.Sprint(s.GetMachines(), s.GetTags(), s.GetSites(), s.GetCustomers())
		}
		if got != c.want {
			t.Errorf("%s's {%v} is listed as %q, want %q", c.author, c.silence, got, c.want)
		}
	}
}

func TestASilenceCountsForTheSourcesThatItsAuthorMayRead(t *testing.T) {
	const office, cellar = "0000000000000001", "0000000000000002"
	printer, ups := fleet.DeviceID(office, ""), fleet.DeviceID(cellar, "")
	roster := fleet.NewRoster(&fleetv1.Roster{
		Machines: []*fleetv1.Machine{{Id: "vault", Site: "Bern"}},
		Readers:  []*fleetv1.Reader{{Node: "laptop", Name: "ann"}, {Node: "desk", Name: "bob", All: true}},
	}).WithAgentless(fleet.NewAgentless(&fleetv1.AgentlessDevices{
		Devices: []*fleetv1.Machine{{Id: printer, Site: "Bern"}, {Id: ups}}, Readers: []*fleetv1.Reader{{Name: "ann", Machines: []string{office}}},
	}))
	silence := &fleetv1.Silence{Machines: []string{printer, ups}, Sites: []string{"Bern"}}
	for author, want := range map[string][]string{"ann": {printer}, "bob": {}} {
		s, _ := storedSilence{silence, &fleetv1.DocumentVersion{Author: author}}.effectivePart(roster)
		if got, want := fmt.Sprint(s.GetMachines(), s.GetSites()), fmt.Sprint(want, []string{"Bern"}); got != want {
			t.Errorf("%s's is listed as %s, want %s", author, got, want)
		}
	}
}
