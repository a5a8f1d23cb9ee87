package catalog

import (
	"slices"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func TestProgramsMatchWithoutTheirVersions(t *testing.T) {
	for _, c := range []struct {
		name, installed string
		want            bool
	}{
		{"Sample Draw", "sample-draw", true},
		{"Sample Draw", "SAMPLE  Draw 2026 (x64)", true},
		{"Sample Draw", "Sample Draw (64-bit)", true},
		{"Sample Draw", "Sample Draw version 3", true},
		{"Sample Draw", "Sample Draw v3", true},
		{"sample_draw", "sample-draw:i386", true},
		{"Sample Draw", "Sample Draw Viewer", false},
		{"Sample Draw", "Sample Draw2", false},
		{"Sample Draw", "Sample Draw: Templates", false},
		{"Draw", "Sample Draw", false},
		{"Sample *", "Sample Draw Viewer", true},
		{"*draw", "Sample Draw 3", true},
		{"s*dr*w", "Sample Draw", true},
		{"draw*draw", "draw", false},
		{"Sample D.aw", "Sample Draw", false},
		{"", "Sample Draw", false},
	} {
		if got := len(newProgramMatcher([]string{c.name}).findMatches(c.installed)) > 0; got != c.want {
			t.Errorf("%q matches %q: %v", c.name, c.installed, got)
		}
	}
}

func TestInstalledTellsOnlyWhatIsKnownAndMayBeRead(t *testing.T) {
	c := first(t)
	for _, node := range []string{"web", "db"} {
		c.send(node, fleet.Inventory, 1, host(1, node))
		c.send(node, fleet.Packages, 1, entry(1, 0, &fleetv1.PackageList{Packages: []*fleetv1.InstalledPackage{{Name: "vim"}, {Name: "vim:i386"}, {Name: node}}}))
	}
	c.send("db", fleet.Packages, 1, &fleetv1.Entry{Sequence: 2, Body: []byte{0xff}})
	req := &fleetv1.InstalledRequest{Nodes: []string{"web", "db", "laptop", "gone"}, Programs: []string{"emacs", "w*", "vim"}}
	want := []*fleetv1.InstalledOn{{Node: "web", Programs: []uint32{1, 2}}, {Node: "db", Programs: []uint32{2}, Outdated: true}}
	same(t, "for an admin", must(c.as("admin").Installed(t.Context(), req)).GetMachines(), want)
	same(t, "for anna", must(c.as("anna").Installed(t.Context(), req)).GetMachines(), want[:1])

	req.Programs = slices.Repeat([]string{"a*"}, MaxInstalled+1)
	if _, err := c.as("admin").Installed(t.Context(), req); err == nil {
		t.Error("too many stars were taken")
	}
}

func TestInstalledFindsATranslatedApplication(t *testing.T) {
	c := first(t)
	c.send("web", fleet.Inventory, 1, host(1, "web"))
	c.send("web", fleet.Packages, 1, entry(1, 0, &fleetv1.PackageList{Packages: []*fleetv1.InstalledPackage{{Name: "Dessin", Bundle: "Draw"}, {Name: "vim"}}}))
	req := &fleetv1.InstalledRequest{Nodes: []string{"web"}, Programs: []string{"Draw", "", "Dessin"}}
	same(t, "the programs", must(c.as("admin").Installed(t.Context(), req)).GetMachines()[0].GetPrograms(), []uint32{0, 2})
}
