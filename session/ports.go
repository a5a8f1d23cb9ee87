package session

import (
	"cmp"
	"slices"
)

// PortRange is an inclusive range of TCP or UDP ports.
type PortRange struct {
	UDP         bool
	First, Last uint16
}

// Ports is a set of ports. Its ranges may overlap, in any order.
type Ports []PortRange

// Contains reports whether p has the port.
func (p Ports) Contains(udp bool, port uint16) bool {
	return slices.ContainsFunc(p, func(r PortRange) bool { return r.UDP == udp && r.First <= port && port <= r.Last })
}

// Within reports whether o has every port of p.
func (p Ports) Within(o Ports) bool {
	sorted := slices.SortedFunc(slices.Values(o), func(a, b PortRange) int { return cmp.Compare(a.First, b.First) })
	for _, want := range p {
		firstMissing := int(want.First)
		for _, r := range sorted {
			if r.UDP == want.UDP && int(r.First) <= firstMissing {
				firstMissing = max(firstMissing, int(r.Last)+1)
			}
		}
		if firstMissing <= int(want.Last) {
			return false
		}
	}
	return true
}
