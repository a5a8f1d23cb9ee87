package fleet

import (
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// deviceSet holds the sensors or virtual machines behind one broker or account. It is immutable
// once it is in an Agentless table. The devices are divided into shards by the two digits of their
// ID that follow the source's ID, and each shard is sorted by ID. A change copies only its shard,
// and successive tables share all other shards.
type deviceSet struct {
	shards [shardCount][]*fleetv1.Machine
	count  int
}

// shardCount is the number of values that two hexadecimal digits can have.
const shardCount = 256

// shard returns a shard of the set. A nil set has empty shards.
func (s *deviceSet) shard(i int) []*fleetv1.Machine {
	if s == nil {
		return nil
	}
	return s.shards[i]
}

// locateDevice returns the source ID and the shard number of a device ID. The source is empty if id
// is a member's NodeID.
func locateDevice(id string) (source string, shard int) {
	if len(id) != deviceIDLength {
		return "", 0
	}
	n, _ := strconv.ParseUint(id[SourceIDLength:][:2], 16, 8) // a malformed ID is in no shard, or in the first
	return id[:SourceIDLength], int(n)
}

func searchShard(shard []*fleetv1.Machine, id string) (int, bool) {
	return slices.BinarySearchFunc(shard, id, func(m *fleetv1.Machine, id string) int { return strings.Compare(m.GetId(), id) })
}

// Device returns the row with the given ID, from the source list or a device set, or nil.
func (a *Agentless) Device(id string) *fleetv1.Machine {
	if a == nil {
		return nil
	}
	if m := a.devices[id]; m != nil {
		return m
	}

	source, n := locateDevice(id)
	shard := a.sets[source].shard(n)
	if i, found := searchShard(shard, id); found {
		return shard[i]
	}
	return nil
}

// Source returns the row that stands for the source of a device, or nil if that source has no
// device set. The device need not be in the table.
func (a *Agentless) Source(device string) *fleetv1.Machine {
	if a == nil {
		return nil
	}
	source, _ := locateDevice(device)
	return a.sourceRows[source]
}

// Host returns the virtual machine on which a member runs, or nil. member is a NodeID.
func (a *Agentless) Host(member string) *fleetv1.Machine {
	if a == nil {
		return nil
	}
	return a.Device(a.hosts[member])
}

// Count returns the number of devices in a source's device set.
func (a *Agentless) Count(source string) int {
	if a == nil || a.sets[source] == nil {
		return 0
	}
	return a.sets[source].count
}

// DevicesOfSet yields the devices of a source's device set, in the order of their IDs.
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

// DevicesOfAllSets yields the devices of all device sets, in the order of their IDs.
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

// WithChanges returns a table with changed device sets: the devices whose IDs are in removed are
// taken out, and rows are added or replaced. It ignores a device whose source has no row.
func (a *Agentless) WithChanges(rows []*fleetv1.Machine, removed []string) *Agentless {
	if a == nil || len(rows)+len(removed) == 0 {
		return a
	}

	next := *a
	next.sets = maps.Clone(a.sets)
	edit := tableEdit{table: &next, copiedShards: map[string]*[shardCount]bool{}}

	for _, id := range removed {
		edit.putRow(id, nil)
	}
	for _, row := range rows {
		edit.putRow(row.GetId(), row)
	}
	return &next
}

// tableEdit changes a new table that still shares memory with the table before it. It copies each
// set, each shard and the map of hosts before the first write to it.
type tableEdit struct {
	table *Agentless
	// copiedShards has an entry for each source whose set has been copied.
	copiedShards map[string]*[shardCount]bool
	copiedHosts  bool
}

// putRow stores the row of a device, or removes the device if row is nil.
func (e *tableEdit) putRow(id string, row *fleetv1.Machine) {
	source, n := locateDevice(id)
	if e.table.sets[source] == nil {
		return
	}

	set := e.writableSet(source, n)
	var old *fleetv1.Machine
	switch i, found := searchShard(set.shards[n], id); {
	case found && row != nil:
		old = set.shards[n][i]
		set.shards[n][i] = row
	case found:
		old = set.shards[n][i]
		set.shards[n] = slices.Delete(set.shards[n], i, i+1)
		set.count--
	case row != nil:
		set.shards[n] = slices.Insert(set.shards[n], i, row)
		set.count++
	}

	e.updateHost(id, old.GetPolled().GetRecord().GetMember(), row.GetPolled().GetRecord().GetMember())
}

// writableSet returns a source's set, copied as far as needed so that the caller may change the
// given shard.
func (e *tableEdit) writableSet(source string, shard int) *deviceSet {
	if e.copiedShards[source] == nil {
		e.copiedShards[source] = &[shardCount]bool{}
		e.table.sets[source] = new(*e.table.sets[source])
	}

	set := e.table.sets[source]
	if !e.copiedShards[source][shard] {
		e.copiedShards[source][shard] = true
		set.shards[shard] = slices.Clone(set.shards[shard])
	}
	return set
}

// updateHost records that newMember runs on a virtual machine in place of oldMember. Either NodeID
// may be empty, for no member.
func (e *tableEdit) updateHost(vm, oldMember, newMember string) {
	if oldMember == newMember {
		return
	}
	if !e.copiedHosts {
		e.table.hosts = maps.Clone(e.table.hosts)
		e.copiedHosts = true
	}

	if e.table.hosts[oldMember] == vm {
		delete(e.table.hosts, oldMember)
	}
	if newMember != "" {
		e.table.hosts[newMember] = vm
	}
}

// Changes compares the device sets with those of an earlier table, and yields the old and the new
// row of each device that differs. The old row is nil for a new device, and the new row is nil for
// a removed device. If one table descends from the other, the cost is about proportional to the
// changes.
func (a *Agentless) Changes(before *Agentless) iter.Seq2[*fleetv1.Machine, *fleetv1.Machine] {
	return func(yield func(oldRow, newRow *fleetv1.Machine) bool) {
		// First come the sets whose source is gone, and then the sets that are new or have changed.
		for source, oldSet := range before.allSets() {
			if a.allSets()[source] != nil {
				continue
			}
			if !oldSet.yieldChanges(nil, yield) {
				return
			}
		}

		for source, newSet := range a.allSets() {
			oldSet := before.allSets()[source]
			if oldSet == newSet {
				continue
			}
			if !oldSet.yieldChanges(newSet, yield) {
				return
			}
		}
	}
}

// yieldChanges walks both sets in the order of IDs, and yields the rows that differ. Either set may
// be nil. It returns false as soon as yield does.
func (s *deviceSet) yieldChanges(next *deviceSet, yield func(oldRow, newRow *fleetv1.Machine) bool) bool {
	for n := range shardCount {
		oldRows := s.shard(n)
		newRows := next.shard(n)
		if len(oldRows) > 0 && len(newRows) > 0 && &oldRows[0] == &newRows[0] {
			continue // both sets share this shard
		}

		for len(oldRows)+len(newRows) > 0 {
			var oldRow, newRow *fleetv1.Machine
			switch {
			case len(newRows) == 0:
				oldRow = oldRows[0]
			case len(oldRows) == 0:
				newRow = newRows[0]
			case oldRows[0] == newRows[0], oldRows[0].GetId() == newRows[0].GetId():
				oldRow = oldRows[0]
				newRow = newRows[0]
			case oldRows[0].GetId() < newRows[0].GetId():
				oldRow = oldRows[0]
			default:
				newRow = newRows[0]
			}

			if oldRow != nil {
				oldRows = oldRows[1:]
			}
			if newRow != nil {
				newRows = newRows[1:]
			}
			if oldRow != newRow && !yield(oldRow, newRow) {
				return false
			}
		}
	}
	return true
}

// InDeviceSet reports whether an ID names a device in a device set, and not the source itself. The
// device need not be in the table.
func (a *Agentless) InDeviceSet(id string) bool {
	source := a.Source(id)
	return source != nil && source.GetId() != id
}
