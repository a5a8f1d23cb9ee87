package fleet

import (
	"cmp"
	"iter"
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
)

// SameRecord reports whether two rows agree in all that is signed about a machine.
func SameRecord(a, b *fleetv1.Machine) bool {
	return a == b || a.GetId() == b.GetId() && a.GetName() == b.GetName() && a.GetRole() == b.GetRole() && a.GetSite() == b.GetSite() &&
		a.GetCustomer() == b.GetCustomer() && a.GetPrivate() == b.GetPrivate() && slices.Equal(a.GetTags(), b.GetTags()) &&
		len(a.GetMoves()) == len(b.GetMoves())
}

// SameRecords reports whether r descends from an earlier roster, which may be nil, with no change to
// its machines but in presence and addresses.
func (r *Roster) SameRecords(before *Roster) bool { return before != nil && r.index == before.index }

// Changes yields each machine as it was in an earlier roster and as it is in this one, where the
// two are different pointers. One of both is nil for a machine that is new or removed.
func (r *Roster) Changes(before *Roster) iter.Seq2[*fleetv1.Machine, *fleetv1.Machine] {
	return func(yield func(was, is *fleetv1.Machine) bool) {
		old := before.GetMachines()
		added := 0
		for i, is := range r.GetMachines() {
			if i < len(old) && old[i] == is {
				continue
			}
			was := before.member(is.GetId())
			if was == nil {
				added++
			}
			if was != is && !yield(was, is) {
				return
			}
		}
		if len(old)+added == len(r.GetMachines()) {
			return
		}
		for _, was := range old {
			if r.member(was.GetId()) == nil && !yield(was, nil) {
				return
			}
		}
	}
}

// Diff is what Patch needs to make r of an earlier roster.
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
	for was, is := range r.Changes(before) {
		if is == nil {
			out.Removed = append(out.Removed, was.GetId())
		} else {
			out.Roster.Machines = append(out.Roster.Machines, is)
		}
	}
	return out
}

// Patch is r with the changes that Diff found. It keeps the machines sorted by name.
func (r *Roster) Patch(c *fleetv1.RosterChanges) *Roster {
	next := withoutLists(c.GetRoster())
	reordered := false
	next.Machines = slices.Clone(r.GetMachines())
	next.Readers = c.GetRoster().GetReaders()
	next.Documents = c.GetRoster().GetDocuments()
	if c.GetSameReaders() {
		next.Readers = r.GetReaders()
	}
	if c.GetSameDocuments() {
		next.Documents = r.GetDocuments()
	}
	for _, m := range c.GetRoster().GetMachines() {
		if i, known := r.index.at[m.GetId()]; known {
			next.Machines[i] = m
			reordered = reordered || m.GetName() != r.GetMachines()[i].GetName()
		} else {
			next.Machines = append(next.Machines, m)
			reordered = true
		}
	}
	for _, id := range c.GetRemoved() {
		if i, known := r.index.at[id]; known {
			next.Machines[i] = nil
		}
	}
	next.Machines = slices.DeleteFunc(next.Machines, func(m *fleetv1.Machine) bool { return m == nil })
	if reordered {
		slices.SortStableFunc(next.Machines, func(a, b *fleetv1.Machine) int { return cmp.Compare(a.GetName(), b.GetName()) })
	}
	return r.Next(next)
}

func withoutLists(r *fleetv1.Roster) *fleetv1.Roster {
	return &fleetv1.Roster{Mesh: r.GetMesh(), Self: r.GetSelf(), Leader: r.GetLeader(), Controllers: r.GetControllers(), Overloaded: r.GetOverloaded()}
}

// Diff returns the changes with which Patch turns the source rows of before into those of a.
func (a *Agentless) Diff(before *Agentless) *fleetv1.AgentlessDevices {
	out := &fleetv1.AgentlessDevices{Readers: a.Wire().GetReaders()}
	was := before.Wire().GetDevices()
	is := a.Wire().GetDevices()
	for len(was) > 0 && len(is) > 0 && was[0] == is[0] {
		was = was[1:]
		is = is[1:]
		out.SameFirst++
	}
	for len(was) > 0 && len(is) > 0 && was[len(was)-1] == is[len(is)-1] {
		was = was[:len(was)-1]
		is = is[:len(is)-1]
		out.SameLast++
	}
	out.Devices = is
	return out
}

// Patch is a with the changes that Diff found.
func (a *Agentless) Patch(c *fleetv1.AgentlessDevices) *Agentless {
	was := a.Wire().GetDevices()
	rows := slices.Concat(was[:c.GetSameFirst()], c.GetDevices(), was[len(was)-int(c.GetSameLast()):])
	return a.Next(&fleetv1.AgentlessDevices{Devices: rows, Readers: c.GetReaders()})
}
