package main

import (
	"fmt"
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
)

// machineProgramsJSON has null for a count that is unknown.
type machineProgramsJSON struct {
	// Outdated leaves out the `pinned` programs, and is null if `unknown` has a reason.
	Outdated *uint32 `json:"outdated"`
	Pinned   uint32  `json:"pinned"`
	Unknown  string  `json:"unknown"`
	Checked  string  `json:"checked"`
}

type programJSON struct {
	// Package is `winget:ID` or `choco:NAME`.
	Package   string   `json:"package"`
	Name      string   `json:"name"`
	Available string   `json:"available"`
	Pinned    bool     `json:"pinned"`
	Installed []string `json:"installed"`
	Devices   []string `json:"devices"`
	// Customers has the codes of the customers on whose machines the update waits.
	Customers []string `json:"customers,omitempty"`
}

// machineProgramsOf returns nil for a machine that does not run Windows.
func machineProgramsOf(p *fleetv1.OutdatedPrograms) *machineProgramsJSON {
	if p == nil {
		return nil
	}

	out := &machineProgramsJSON{Pinned: p.GetPinned(), Unknown: p.GetUnknown(), Checked: stamp(millis(p.GetTime()))}
	if p.GetUnknown() == "" {
		out.Outdated = new(p.GetOutdated())
	}
	return out
}

func programsOf(r *jobv1.PendingPatches) []programJSON {
	out := []programJSON{}
	customers := customersByUpdate(r, r.GetPrograms())
	for i, p := range r.GetPrograms() {
		out = append(out, programJSON{
			Package: p.GetName(), Name: p.GetProgram(), Available: p.GetAvailable(), Pinned: p.GetPinned(),
			Installed: nonNil(p.GetInstalled()), Devices: nonNil(p.GetDevices()), Customers: customers[i],
		})
	}
	return out
}

// printPatchesByMachine has the column PROGRAMS only if a machine runs Windows.
func (a *app) printPatchesByMachine(view customerView, r *jobv1.PendingPatches) error {
	table := view.withCustomers([]string{"NAME", "STATE", "SECURITY", "OTHER", "CHECKED", "NOTE"}, dashed(machinePatchRows(r)), customersByMachine(r))
	programs := mapped(r.GetMachines(), func(m *jobv1.MachinePatches) string { return programsCell(m.GetPrograms()) })
	return a.tableWithLastColumn(table, "PROGRAMS", programs)
}

// printPatchesByUpdate lists the programs below the updates, with their names in the column PROGRAM.
func (a *app) printPatchesByUpdate(view customerView, r *jobv1.PendingPatches) error {
	all := slices.Concat(r.GetUpdates(), r.GetPrograms())
	table := view.withCustomers([]string{"PACKAGE", "INSTALLED", "AVAILABLE", "SECURITY", "URGENCY", "MACHINES"}, dashed(patchRows(all)), customersByUpdate(r, all))
	names := mapped(all, func(p *jobv1.Patch) string { return commas(p.GetProgram(), onlyIf(p.GetPinned(), "pinned")) })
	return a.tableWithLastColumn(table, "PROGRAM", names)
}

// tableWithLastColumn prints a table, which begins with its heading, and adds a column unless all
// its cells are empty.
func (a *app) tableWithLastColumn(table [][]string, heading string, cells []string) error {
	if slices.ContainsFunc(cells, func(cell string) bool { return cell != "" }) {
		for i, cell := range slices.Concat([]string{heading}, cells) {
			table[i] = append(slices.Clip(table[i]), dash(cell))
		}
	}
	return a.table(table[0], table[1:])
}

// programsCell is "3, 1 pinned, checked TIME", or begins with ? and ends with the reason.
func programsCell(p *fleetv1.OutdatedPrograms) string {
	if p == nil {
		return ""
	}

	outdated := fmt.Sprint(p.GetOutdated())
	if p.GetUnknown() != "" {
		outdated = commas("?", onlyIf(p.GetOutdated() > 0, "at least "+outdated))
	}
	pinned := onlyIf(p.GetPinned() > 0, fmt.Sprint(p.GetPinned(), " pinned"))
	checked := onlyIf(p.GetTime() > 0, "checked "+clock(millis(p.GetTime())))
	return commas(outdated, pinned, checked, p.GetUnknown())
}
