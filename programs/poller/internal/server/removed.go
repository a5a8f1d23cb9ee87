package server

import (
	"maps"
	"slices"
)

// trackRemovedParts updates rep.removable from a poll. It returns the parts that were pulled out
// and still count as faults, since a server that lacks a part has not recovered.
//
// A part that had failed counts as a fault until its array or redundancy group is known to be
// healthy. A power supply that was healthy counts too, unless the server reports on the redundancy
// of its supplies.
func (rep *Reporter) trackRemovedParts(s State) (removed []Part) {
	previous := rep.removable
	rep.removable = map[string]Part{}
	for _, p := range s.Parts {
		isRemovable := p.Kind == Supply || p.Kind == Fan || p.Kind == Disk
		if p.MemberKind == "" && isRemovable {
			rep.removable[p.Name] = p
		}
	}

	for _, name := range slices.Sorted(maps.Keys(previous)) {
		p := previous[name]
		_, present := rep.removable[name]
		groupHealth := healthOfGroups(s.Parts, p.Kind)
		switch {
		// The part is still there, or there is no room to remember it.
		case present, len(rep.removable) >= maxParts:
		case s.Partial, s.Power == "off" && p.Health <= OK:
			// The part may only be hidden: the poll is incomplete, or the server is off and lists
			// fewer sensors.
			rep.removable[name] = p
		// The part is gone and counts as a fault. Any other part that is gone is forgotten.
		case p.Health > OK && groupHealth != OK, p.Kind == Supply && groupHealth == Unknown:
			p = Part{Kind: p.Kind, Name: name, Health: max(p.Health, Warning), Detail: "it has been removed"}
			rep.removable[name] = p
			removed = append(removed, p)
		}
	}
	return removed
}

// healthOfGroups returns the worst health of the arrays or redundancy groups for a kind of part. If
// their health is unknown, it returns the system's health instead. Power supplies have no such
// fallback, since a healthy system may still have lost its second supply.
func healthOfGroups(parts []Part, kind string) Health {
	var groupHealth, systemHealth Health
	for _, p := range parts {
		if p.MemberKind == kind {
			groupHealth = max(groupHealth, p.Health)
		} else if p.Name == "System" {
			systemHealth = p.Health
		}
	}
	if groupHealth == Unknown && kind != Supply {
		return systemHealth
	}
	return groupHealth
}
