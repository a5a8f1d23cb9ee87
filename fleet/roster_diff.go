package fleet

import (
	"cmp"
	"iter"
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
)

// SameRecord reports whether two rows agree in all the fields that come from a machine's signed
// record.
func SameRecord(a, b *fleetv1.Machine) bool {
	return a == b || a.GetId() == b.GetId() && a.GetName() == b.GetName() && a.GetRole() == b.GetRole() && a.GetSite() == b.GetSite() &&
		a.GetCustomer() == b.GetCustomer() && a.GetPrivate() == b.GetPrivate() && slices.Equal(a.GetTags(), b.GetTags()) &&
		len(a.GetMoves()) == len(b.GetMoves())
}

// SameRecords reports whether r descends from before, and the signed records of its machines are
// unchanged. Presence and addresses may differ. before may be nil.
func (r *Roster) SameRecords(before *Roster) bool { return before != nil && r.index == before.index }

// Changes compares the machines with those of an earlier roster, by pointer, and yields the old and
// the new row of each machine that differs. The old row is nil for a new machine, and the new row
// is nil for a removed machine.
func (r *Roster) Changes(before *Roster) iter.Seq2[*fleetv1.Machine, *fleetv1.Machine] {
	return func(yield func(oldRow, newRow *fleetv1.Machine) bool) {
		oldRows := before.GetMachines()
		added := 0
		for i, newRow := range r.GetMachines() {
			if i < len(oldRows) && oldRows[i] == newRow {
				continue
			}
			oldRow := before.findMember(newRow.GetId())
			if oldRow == nil {
				added++
			}
			if oldRow != newRow && !yield(oldRow, newRow) {
				return
			}
		}

		// The counts show whether any machine was removed.
		if len(oldRows)+added == len(r.GetMachines()) {
			return
		}
		for _, oldRow := range oldRows {
			if r.findMember(oldRow.GetId()) == nil && !yield(oldRow, nil) {
				return
			}
		}
	}
}

// Diff returns the changes with which Patch turns before into r.
func (r *Roster) Diff(before *Roster) *fleetv1.RosterChanges {
	out := &fleetv1.RosterChanges{
		Roster: withoutLists(r.Roster), SameReaders: slices.Equal(r.GetReaders(), before.GetReaders()),
		SameDocuments: slices.Equal(r.GetDocuments(), before.GetDocuments()),
	}
	if !out.GetSameReaders() {
		out.Roster.Readers = r.GetReaders()
	}
	if !out.GetSameDocuments() {
		out.Roster.Documents = r.GetDocuments()
	}

	for oldRow, newRow := range r.Changes(before) {
		if newRow == nil {
			out.Removed = append(out.Removed, oldRow.GetId())
		} else {
			out.Roster.Machines = append(out.Roster.Machines, newRow)
		}
	}
	return out
}

// Patch returns a new roster, which is r with the changes from Diff applied. It keeps the machines
// sorted by name.
func (r *Roster) Patch(changes *fleetv1.RosterChanges) *Roster {
	next := withoutLists(changes.GetRoster())
	needsSort := false
	next.Machines = slices.Clone(r.GetMachines())
	next.Readers = changes.GetRoster().GetReaders()
	next.Documents = changes.GetRoster().GetDocuments()
	if changes.GetSameReaders() {
		next.Readers = r.GetReaders()
	}
	if changes.GetSameDocuments() {
		next.Documents = r.GetDocuments()
	}

	for _, m := range changes.GetRoster().GetMachines() {
		if i, known := r.index.positions[m.GetId()]; known {
			next.Machines[i] = m
			needsSort = needsSort || m.GetName() != r.GetMachines()[i].GetName()
		} else {
			next.Machines = append(next.Machines, m)
			needsSort = true
		}
	}

	for _, id := range changes.GetRemoved() {
		if i, known := r.index.positions[id]; known {
			next.Machines[i] = nil
		}
	}
	next.Machines = slices.DeleteFunc(next.Machines, func(m *fleetv1.Machine) bool { return m == nil })

	if needsSort {
		slices.SortStableFunc(next.Machines, func(a, b *fleetv1.Machine) int { return cmp.Compare(a.GetName(), b.GetName()) })
	}
	return r.Next(next)
}

// withoutLists returns a copy of r without its machines, readers and documents.
func withoutLists(r *fleetv1.Roster) *fleetv1.Roster {
	return &fleetv1.Roster{Mesh: r.GetMesh(), Self: r.GetSelf(), Leader: r.GetLeader(), Controllers: r.GetControllers(), Overloaded: r.GetOverloaded()}
}

// Diff returns the changes with which Patch turns the source list of before into that of a. It
// counts the unchanged rows at the start and at the end, and includes only the rows between them.
func (a *Agentless) Diff(before *Agentless) *fleetv1.AgentlessDevices {
	out := &fleetv1.AgentlessDevices{Readers: a.SourceList().GetReaders()}
	oldRows := before.SourceList().GetDevices()
	newRows := a.SourceList().GetDevices()

	for len(oldRows) > 0 && len(newRows) > 0 && oldRows[0] == newRows[0] {
		oldRows = oldRows[1:]
		newRows = newRows[1:]
		out.SameFirst++
	}
	for len(oldRows) > 0 && len(newRows) > 0 && oldRows[len(oldRows)-1] == newRows[len(newRows)-1] {
		oldRows = oldRows[:len(oldRows)-1]
		newRows = newRows[:len(newRows)-1]
		out.SameLast++
	}

	out.Devices = newRows
	return out
}

// Patch returns a new table, which is a with the changes from Diff applied.
func (a *Agentless) Patch(changes *fleetv1.AgentlessDevices) *Agentless {
	oldRows := a.SourceList().GetDevices()
	rows := slices.Concat(oldRows[:changes.GetSameFirst()], changes.GetDevices(), oldRows[len(oldRows)-int(changes.GetSameLast()):])
	return a.Next(&fleetv1.AgentlessDevices{Devices: rows, Readers: changes.GetReaders()})
}
