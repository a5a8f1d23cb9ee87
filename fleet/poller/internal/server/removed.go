package server

import (
	"maps"
	"slices"
)

// removedParts gives the parts that were pulled out and still count, since a server that is short
// of one has not recovered.
//
// A part that had failed counts while the whole that it belongs to is not known to be well.
// A healthy power supply counts too, unless the server tells of its redundancy.
func (rep *Reporter) removedParts(s State) (removed []Part) {
	last := rep.pullable
	rep.pullable = map[string]Part{}
	for _, p := range s.Parts {
		if p.Covers == "" && (p.Kind == Supply || p.Kind == Fan || p.Kind == Disk) {
			rep.pullable[p.Name] = p
		}
	}
	for _, name := range slices.Sorted(maps.Keys(last)) {
		p := last[name]
		_, there := rep.pullable[name]
		whole := healthOfWhole(s.Parts, p.Kind)
		switch {
		case there, len(rep.pullable) >= maxParts:
		case s.Partial, s.Power == "off" && p.Health <= OK: // a server that is off hides many sensors
			rep.pullable[name] = p
		case p.Health > OK && whole != OK, p.Kind == Supply && whole == Unknown:
			p = Part{Kind: p.Kind, Name: name, Health: max(p.Health, Warning), Detail: "it has been removed"}
			rep.pullable[name] = p
			removed = append(removed, p)
		}
	}
	return removed
}

// healthOfWhole is the worst health of the arrays or redundancy groups for a kind of part. Without
// any, it is that of the system, which says nothing of a second power supply.
func healthOfWhole(parts []Part, kind string) Health {
	var whole, system Health
	for _, p := range parts {
		if p.Covers == kind {
			whole = max(whole, p.Health)
		} else if p.Name == "System" {
			system = p.Health
		}
	}
	if whole == Unknown && kind != Supply {
		return system
	}
	return whole
}
