package tracker

import (
	"cmp"
	"slices"
)

// nameTable decides the names of the devices in one device set (the sensors or virtual machines of
// one source). Each device has a usual name, made from its label, which other devices may want too.
// It also has a distinct name, which includes part of its ID, to fall back on.
//
// The table maps each name to the devices that want it, and the first device in the list gets the
// name. The outcome depends only on stored inventories, so all controllers agree.
type nameTable map[string][]*setDevice

// byPriorityFor returns the sort order of the devices that want a name. A device whose distinct
// name it is comes first. The others follow by how long they have had their label, longest first.
func byPriorityFor(name string) func(a, b *setDevice) int {
	return func(a, b *setDevice) int {
		switch {
		case a.distinctName == name && b.distinctName != name:
			return -1
		case a.distinctName != name && b.distinctName == name:
			return 1
		}
		return cmp.Or(cmp.Compare(a.labelSince, b.labelSince), cmp.Compare(a.id, b.id))
	}
}

// nameOf returns the name that a device gets. The device must be in the table.
func (n nameTable) nameOf(d *setDevice) string {
	if n[d.usualName][0] == d {
		return d.usualName
	}
	return d.distinctName
}

// add puts a device into the table, and marks in changed the devices that lose a name to it.
func (n nameTable) add(d *setDevice, changed map[*setDevice]bool) {
	for _, name := range d.candidateNames() {
		i, _ := slices.BinarySearchFunc(n[name], d, byPriorityFor(name))
		if i == 0 && len(n[name]) > 0 {
			changed[n[name][0]] = true
		}
		n[name] = slices.Insert(n[name], i, d)
	}
}

// remove takes a device out of the table, and marks in changed the devices that gain one of its
// names.
func (n nameTable) remove(d *setDevice, changed map[*setDevice]bool) {
	for _, name := range d.candidateNames() {
		i, _ := slices.BinarySearchFunc(n[name], d, byPriorityFor(name))
		n[name] = slices.Delete(n[name], i, i+1)
		if len(n[name]) == 0 {
			delete(n, name)
		} else if i == 0 {
			changed[n[name][0]] = true
		}
	}
}

// candidateNames returns the names that a device could get. It has none until it has an inventory.
func (d *setDevice) candidateNames() []string {
	if d.usualName == "" {
		return nil
	}
	return slices.Compact([]string{d.usualName, d.distinctName})
}
