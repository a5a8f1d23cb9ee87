package tracker

import (
	"cmp"
	"slices"
)

// nameTable lists, for each name within a device set, the devices that could bear it. The first in
// the list does. A device's distinct name is always kept free for it, and a usual name goes to the
// device that has had its label longest. The outcome depends only on the catalogue, so all
// controllers agree.
type nameTable map[string][]*setDevice

// byRightToName returns the order of the devices that could bear a name.
func byRightToName(name string) func(a, b *setDevice) int {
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

// nameOf returns the name that a device in the table bears.
func (n nameTable) nameOf(d *setDevice) string {
	if n[d.usualName][0] == d {
		return d.usualName
	}
	return d.distinctName
}

// add puts a device into the table, and marks in changed the devices that lose a name to it.
func (n nameTable) add(d *setDevice, changed map[*setDevice]bool) {
	for _, name := range d.names() {
		i, _ := slices.BinarySearchFunc(n[name], d, byRightToName(name))
		if i == 0 && len(n[name]) > 0 {
			changed[n[name][0]] = true
		}
		n[name] = slices.Insert(n[name], i, d)
	}
}

// remove takes a device out of the table, and marks in changed the devices that gain its name.
func (n nameTable) remove(d *setDevice, changed map[*setDevice]bool) {
	for _, name := range d.names() {
		i, _ := slices.BinarySearchFunc(n[name], d, byRightToName(name))
		n[name] = slices.Delete(n[name], i, i+1)
		if len(n[name]) == 0 {
			delete(n, name)
		} else if i == 0 {
			changed[n[name][0]] = true
		}
	}
}

// names returns the names that a device could bear; none while it has no inventory.
func (d *setDevice) names() []string {
	if d.usualName == "" {
		return nil
	}
	return slices.Compact([]string{d.usualName, d.distinctName})
}
