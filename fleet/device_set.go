package fleet

import (
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// many is the devices of one source that has many. It is immutable. Its shards go by the two
// digits of an ID that follow the source's, and each is sorted by ID. A change copies only its
// shard, and tables share all others.
type deviceSet struct {
	shards [256][]*fleetv1.Machine
	count  int
}

func (m *deviceSet) shard(i int) []*fleetv1.Machine {
	if m == nil {
		return nil
	}
	return m.shards[i]
}

// place gives the source and the shard of an ID. The source is empty for a member's ID.
func place(id string) (source string, shard int) {
	if len(id) != deviceIDLength {
		return "", 0
	}
	n, _ := strconv.ParseUint(id[SourceIDLength:][:2], 16, 8) // a malformed ID is in no shard, or in the first
	return id[:SourceIDLength], int(n)
}

func search(shard []*fleetv1.Machine, id string) (int, bool) {
	return slices.BinarySearchFunc(shard, id, func(m *fleetv1.Machine, id string) int { return strings.Compare(m.GetId(), id) })
}

// Device is the row that has an ID, or nil.
func (a *Agentless) Device(id string) *fleetv1.Machine {
	if a == nil {
		return nil
	}
	if m := a.devices[id]; m != nil {
		return m
	}
	source, n := place(id)
	shard := a.sets[source].shard(n)
	if i, found := search(shard, id); found {
		return shard[i]
	}
	return nil
}

// Source is the row that stands for the source of a device, if that has many, and else nil. The
// device need not be in the table.
func (a *Agentless) Source(device string) *fleetv1.Machine {
	if a == nil {
		return nil
	}
	source, _ := place(device)
	return a.sourceRows[source]
}

// Host is the virtual machine that the member with a NodeID runs on, or nil.
func (a *Agentless) Host(member string) *fleetv1.Machine {
	if a == nil {
		return nil
	}
	return a.Device(a.hosts[member])
}

// Count says how many devices a source with many has.
func (a *Agentless) Count(source string) int {
	if a == nil || a.sets[source] == nil {
		return 0
	}
	return a.sets[source].count
}

// Many yields the devices of a source that has many, by ID.
func (a *Agentless) DevicesOfSet(source string) iter.Seq[*fleetv1.Machine] {
	return func(yield func(*fleetv1.Machine) bool) {
		if a.Count(source) == 0 {
			return
		}
		for _, shard := range &a.sets[source].shards {
			for _, m := range shard {
				if !yield(m) {
					return
				}
			}
		}
	}
}

// AllMany yields the devices of all sources that have many, by ID.
func (a *Agentless) DevicesOfAllSets() iter.Seq[*fleetv1.Machine] {
	return func(yield func(*fleetv1.Machine) bool) {
		for _, source := range slices.Sorted(maps.Keys(a.allSets())) {
			for m := range a.DevicesOfSet(source) {
				if !yield(m) {
					return
				}
			}
		}
	}
}

func (a *Agentless) allSets() map[string]*deviceSet {
	if a == nil {
		return nil
	}
	return a.sets
}

// With is a with some devices of sources that have many added or replaced, and others removed.
// It leaves out a device whose source has no row.
func (a *Agentless) With(rows []*fleetv1.Machine, removed []string) *Agentless {
	if a == nil || len(rows)+len(removed) == 0 {
		return a
	}
	out := *a
	out.sets = maps.Clone(a.sets)
	copied, ownHosts := map[string]*[256]bool{}, false
	put := func(id string, row *fleetv1.Machine) {
		source, n := place(id)
		if out.sets[source] == nil {
			return
		}
		if copied[source] == nil {
			copied[source], out.sets[source] = &[256]bool{}, new(*a.sets[source])
		}
		m := out.sets[source]
		if !copied[source][n] {
			copied[source][n], m.shards[n] = true, slices.Clone(m.shards[n])
		}
		var was *fleetv1.Machine
		switch i, found := search(m.shards[n], id); {
		case found && row != nil:
			was, m.shards[n][i] = m.shards[n][i], row
		case found:
			was = m.shards[n][i]
			m.shards[n] = slices.Delete(m.shards[n], i, i+1)
			m.count--
		case row != nil:
			m.shards[n] = slices.Insert(m.shards[n], i, row)
			m.count++
		}
		before, after := was.GetPolled().GetRecord().GetMember(), row.GetPolled().GetRecord().GetMember()
		if before == after {
			return
		}
		if !ownHosts {
			out.hosts, ownHosts = maps.Clone(a.hosts), true
		}
		if out.hosts[before] == id {
			delete(out.hosts, before)
		}
		if after != "" {
			out.hosts[after] = id
		}
	}
	for _, id := range removed {
		put(id, nil)
	}
	for _, row := range rows {
		put(row.GetId(), row)
	}
	return &out
}

// Changes yields each device of a source with many as it was in an earlier table and as it is in
// this one, where the two differ. One of both is nil for a device that is new or removed. Where
// one table descends from the other it costs about as much as has changed.
func (a *Agentless) Changes(before *Agentless) iter.Seq2[*fleetv1.Machine, *fleetv1.Machine] {
	return func(yield func(was, is *fleetv1.Machine) bool) {
		for source, was := range before.allSets() {
			if a.allSets()[source] == nil && !was.changes(nil, yield) {
				return
			}
		}
		for source, is := range a.allSets() {
			if was := before.allSets()[source]; was != is && !was.changes(is, yield) {
				return
			}
		}
	}
}

func (m *deviceSet) changes(next *deviceSet, yield func(was, is *fleetv1.Machine) bool) bool {
	for n := range len(deviceSet{}.shards) {
		left, right := m.shard(n), next.shard(n)
		if len(left) > 0 && len(right) > 0 && &left[0] == &right[0] {
			continue
		}
		for len(left)+len(right) > 0 {
			var was, is *fleetv1.Machine
			switch {
			case len(left) > 0 && len(right) > 0 && (left[0] == right[0] || left[0].GetId() == right[0].GetId()):
				was = left[0]
				is = right[0]
				left = left[1:]
				right = right[1:]
			case len(right) == 0 || len(left) > 0 && left[0].GetId() < right[0].GetId():
				was, left = left[0], left[1:]
			default:
				is, right = right[0], right[1:]
			}
			if was != is && !yield(was, is) {
				return false
			}
		}
	}
	return true
}

// OneOfMany tells whether an ID is that of a device whose source has many.
func (a *Agentless) InDeviceSet(id string) bool {
	source := a.Source(id)
	return source != nil && source.GetId() != id
}
