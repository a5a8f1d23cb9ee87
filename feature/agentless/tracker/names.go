package tracker

import (
	"cmp"
	"slices"
)

// names has, for each name within a source, the devices that could bear it. The first does. A
// device's distinct name is always kept free for it, and a usual one goes to the device that has
// had its label longest. The outcome depends only on the catalogue, so all controllers agree.
type names map[string][]*setDevice

func rank(name string) func(a, b *setDevice) int {
	return func(a, b *setDevice) int {
		if first := a.distinct == name; first != (b.distinct == name) {
			if first {
				return -1
			}
			return 1
		}
		return cmp.Or(cmp.Compare(a.named, b.named), cmp.Compare(a.id, b.id))
	}
}

func (n names) of(d *setDevice) string {
	if n[d.usual][0] == d {
		return d.usual
	}
	return d.distinct
}

// add enters a device, and notes whose names that may change.
func (n names) add(d *setDevice, changed map[*setDevice]bool) {
	for _, name := range d.names() {
		i, _ := slices.BinarySearchFunc(n[name], d, rank(name))
		if i == 0 && len(n[name]) > 0 {
			changed[n[name][0]] = true
		}
		n[name] = slices.Insert(n[name], i, d)
	}
}

// remove is the opposite of add.
func (n names) remove(d *setDevice, changed map[*setDevice]bool) {
	for _, name := range d.names() {
		i, _ := slices.BinarySearchFunc(n[name], d, rank(name))
		if n[name] = slices.Delete(n[name], i, i+1); len(n[name]) == 0 {
			delete(n, name)
		} else if i == 0 {
			changed[n[name][0]] = true
		}
	}
}

func (d *setDevice) names() []string {
	if d.usual == "" {
		return nil
	}
	return slices.Compact([]string{d.usual, d.distinct})
}
