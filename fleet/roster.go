package fleet

import (
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Roster is a controller's view of the mesh. It lists the machines, the signed documents and the
// readers. A reader is a technician, together with the machines that they may read. Roster adds
// look-ups to fleetv1.Roster, and is immutable.
type Roster struct {
	*fleetv1.Roster
	// Agentless is not part of the protobuf message: GetMachines lists only members.
	Agentless *Agentless

	index *machineIndex
	// scopes maps the NodeID of a technician's machine to that technician's scope.
	scopes map[string]Scope
}

// machineIndex maps a machine's ID to its position in GetMachines. Successive rosters share one
// index as long as their machines' signed records stay the same.
type machineIndex struct{ positions map[string]int }

// NewRoster indexes r, which may be nil and must not change afterwards.
func NewRoster(r *fleetv1.Roster) *Roster { return new(Roster).Next(r) }

// Next is like NewRoster, for the roster that follows r. The result keeps r's devices without an
// agent. Next is cheap if the unchanged machines and readers are the same pointers as in r.
func (r *Roster) Next(next *fleetv1.Roster) *Roster {
	out := &Roster{Roster: next, Agentless: r.Agentless, index: r.index, scopes: r.scopes}
	if r.index == nil || !slices.EqualFunc(r.GetMachines(), next.GetMachines(), SameRecord) {
		out.index = &machineIndex{make(map[string]int, len(next.GetMachines()))}
		for i, m := range next.GetMachines() {
			out.index.positions[m.GetId()] = i
		}
	}

	if !slices.Equal(r.GetReaders(), next.GetReaders()) {
		out.scopes = scopesByNode(next.GetReaders())
	}
	return out
}

// Machine returns the member or the device without an agent that has the given ID, or nil.
func (r *Roster) Machine(id string) *fleetv1.Machine {
	if m := r.findMember(id); m != nil {
		return m
	}
	return r.Agentless.Device(id)
}

func (r *Roster) findMember(id string) *fleetv1.Machine {
	if i, ok := r.index.positions[id]; ok {
		return r.GetMachines()[i]
	}
	return nil
}
