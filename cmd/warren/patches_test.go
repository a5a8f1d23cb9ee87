package main

import (
	"errors"
	"slices"
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
)

func TestPatchesShowsHeldSecurityUpdates(t *testing.T) {
	held := []string{"nginx", "openssl"}
	r := &jobv1.PendingPatches{Machines: []*jobv1.MachinePatches{{HeldSecurity: held}}}
	var said strings.Builder
	(&app{streams: streams{err: &said}}).sumUpPatches(r)
	if got := said.String(); !strings.Contains(got, "held back on 1 machine") || strings.Contains(got, "No update is waiting") {
		t.Errorf("the summary is %q", got)
	}
	if row := machinePatchRows(r)[0]; !slices.Contains(row, "security updates held back for nginx, openssl") {
		t.Errorf("the row is %q", row)
	}
	if got := patchesOf(r).Machines[0].HeldSecurity; !slices.Equal(got, held) {
		t.Errorf("held_security is %q, want %q", got, held)
	}
}

func TestPatchesListsProgramsAfterTheReleasedColumns(t *testing.T) {
	r := &jobv1.PendingPatches{
		Machines: []*jobv1.MachinePatches{
			{Record: &fleetv1.DeviceRecord{Name: "desk", Customer: "acme"}, Programs: &fleetv1.OutdatedPrograms{Outdated: 2, Pinned: 1}},
			{Record: &fleetv1.DeviceRecord{Name: "till"}, Programs: &fleetv1.OutdatedPrograms{Unknown: "no winget"}},
			{Record: &fleetv1.DeviceRecord{Name: "web"}},
		},
		Programs: []*jobv1.Patch{{Name: "winget:Git.Git", Program: "Git\x1b[2J", Installed: []string{"1"}, Available: "2", Pinned: true, Devices: []string{"desk"}}},
	}
	var out strings.Builder
	a := &app{streams: streams{out: &out, err: &out}}
	view := customerView{column: true}
	if err := errors.Join(a.printPatchesByMachine(view, r), a.printPatchesByUpdate(view, r)); err != nil {
		t.Fatal(err)
	}
	a.sumUpPatches(r)

	for _, want := range []string{
		"NOTE CUSTOMER PROGRAMS desk - 0 0 - - acme 2, 1 pinned till - 0 0 - - - ?, no winget web - 0 0 - - - - ",
		"MACHINES CUSTOMER PROGRAM winget:Git.Git 1 2 - - desk acme Git", "Programs are outdated on 1 machine", "programs of 1 machine are unknown",
	} {
		if got := oneLine(out.String()); !strings.Contains(got, want) || strings.Contains(got, "\x1b") {
			t.Errorf("want %q in:\n%s", want, &out)
		}
	}

	got := patchesOf(r)
	isKnown := *got.Machines[0].Programs.Outdated == 2 && got.Programs[0].Package == "winget:Git.Git"
	if !isKnown || got.Machines[1].Programs.Outdated != nil || got.Machines[2].Programs != nil || len(got.Updates) > 0 {
		t.Errorf("the JSON is %+v", got)
	}
}
