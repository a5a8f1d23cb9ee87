package patch

import (
	"cmp"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/internal/winpkg"
	"warren/fleet/posture"
)

// countPrograms returns the counts of a machine's outdated programs, without the list of them. It
// returns nil if the machine does not run Windows.
func countPrograms(inv *fleetv1.Inventory, now time.Time) *fleetv1.OutdatedPrograms {
	if inv.GetOs().GetName() != "windows" {
		return nil
	}
	reported := inv.GetPrograms()
	if reported == nil {
		return &fleetv1.OutdatedPrograms{Unknown: "not reported yet; see whether the machine is online"}
	}

	out := &fleetv1.OutdatedPrograms{Outdated: reported.GetOutdated(), Pinned: reported.GetPinned(), Time: reported.GetTime(), Unknown: reported.GetUnknown()}
	if out.GetUnknown() == "" && now.Sub(time.UnixMilli(out.GetTime())) > posture.MaxListAge {
		out.Unknown = "the last check is more than a week old; see whether the machine is online"
	}
	return out
}

func hasOutdatedPrograms(inv *fleetv1.Inventory) bool {
	return inv.GetPrograms().GetOutdated() > 0 || inv.GetPrograms().GetPinned() > 0
}

// programsByVersion returns an entry for each available version of a program, with the machines on
// which the program is outdated. outdated[i] holds the programs of machines[i].
func programsByVersion(machines []*jobv1.MachinePatches, outdated [][]*fleetv1.OutdatedProgram) (out []*jobv1.Patch) {
	type key struct {
		packageSpec
		pinned bool
	}
	byKey := map[key]*jobv1.Patch{}
	for i, programs := range outdated {
		for _, program := range programs {
			k := key{packageSpec{winpkg.PackageName(program), program.GetAvailable()}, program.GetPinned()}
			p := byKey[k]
			if p == nil {
				p = &jobv1.Patch{Name: k.name, Available: k.version, Pinned: k.pinned, Program: program.GetName()}
				byKey[k] = p
				out = append(out, p)
			}
			p.Installed = append(p.Installed, program.GetInstalled())
			p.Devices = append(p.Devices, machines[i].GetRecord().GetName())
		}
	}

	for _, p := range out {
		slices.Sort(p.Installed)
		p.Installed = slices.Compact(p.Installed)
		p.Devices = slices.Compact(p.Devices) // a machine can have several versions side by side
	}
	slices.SortStableFunc(out, func(a, b *jobv1.Patch) int {
		return cmp.Or(cmp.Compare(strings.ToLower(a.GetName()), strings.ToLower(b.GetName())), cmp.Compare(a.GetAvailable(), b.GetAvailable()))
	})
	return out
}
