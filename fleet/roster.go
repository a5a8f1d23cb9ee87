package fleet

import (
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Roster is a fleetv1.Roster in which machines and readers can be looked up. It is
// immutable.
type Roster struct {
	*fleetv1.Roster
	// Agentless is not part of the message: GetMachines lists only members.
	Agentless *Agentless

	index  *index
	scopes map[string]Scope
}

// index has the position of each machine, by ID. Rosters with the same records share it.
type index struct{ at map[string]int }

// NewRoster indexes r, which may be nil and must not change afterwards.
func NewRoster(r *fleetv1.Roster) *Roster { return new(Roster).Next(r) }

// Next is NewRoster for the roster that follows r, whose devices without an agent it keeps. It
// costs little if the machines and readers that have not changed are the same pointers.
func (r *Roster) Next(next *fleetv1.Roster) *Roster {
	out := &Roster{Roster: next, Agentless: r.Agentless, index: r.index, scopes: r.scopes}
	if r.index == nil || !slices.EqualFunc(r.GetMachines(), next.GetMachines(), SameRecord) {
		out.index = &index{make(map[string]int, len(next.GetMachines()))}
		for i, m := range next.GetMachines() {
			out.index.at[m.GetId()] = i
		}
	}
	if !slices.Equal(r.GetReaders(), next.GetReaders()) {
		out.scopes = scopesOf(next.GetReaders())
	}
	return out
}

// Machine is the machine or the device without an agent that has an ID, or nil.
func (r *Roster) Machine(id string) *fleetv1.Machine {
	if m := r.member(id); m != nil {
		return m
	}
	return r.Agentless.Device(id)
}

func (r *Roster) member(id string) *fleetv1.Machine {
	if i, ok := r.index.at[id]; ok {
		return r.GetMachines()[i]
	}
	return nil
}
