package search

import (
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// Index holds the devices of all device sets, grouped into cohorts. The zero value is an empty
// Index. It is safe for concurrent use. No expression is evaluated while its lock is held.
type Index struct {
	mu sync.RWMutex
	// cohorts maps a cohort's key to the cohort.
	cohorts map[string]*cohort
	// ordered has the cohorts in the order of their creation, including some that have become empty
	// and will stay so. The slice is only appended to or replaced, so Find can read its elements
	// without the lock.
	ordered []*cohort
	// lastSerial is the serial of the newest cohort.
	lastSerial uint64
	// positionByID and idByName locate a device.
	positionByID map[string]position
	idByName     map[string]string
	// revisions maps a source's ID to its Revision.
	revisions map[string]uint64
}

// cohort is a group of devices of one source that differ only in their individual fields, which
// their entries hold.
type cohort struct {
	// key consists of source, which is the source's ID, and the encoding of summary, which is the
	// devices' cohortSummary.
	key, source string
	summary     *fleetv1.DeviceSummary
	record      *fleetv1.DeviceRecord
	// serial numbers the cohorts in the order of their creation.
	serial uint64
	// Index.mu guards entries.
	entries []*entry
}

func (c *cohort) newDevice(individual *entry) Device {
	return Device{Record: c.record, Summary: c.summary, individual: individual}
}

func (c *cohort) appendDevices(devices []Device, entries []*entry) []Device {
	for _, e := range entries {
		devices = append(devices, c.newDevice(e))
	}
	return devices
}

// position says where a device's entry is: in which cohort, and at which index of its entries.
type position struct {
	*cohort
	index int
}

func (p position) entry() *entry { return p.entries[p.index] }

// Put adds or replaces a device. The summary s must have a record, and must not be changed
// afterwards.
func (x *Index) Put(s *fleetv1.DeviceSummary) {
	e := new(newEntry(s.GetRecord(), s))
	source := fleet.SourceOf(s.GetRecord().GetId())

	x.mu.Lock()
	defer x.mu.Unlock()
	if x.cohorts == nil {
		x.cohorts = map[string]*cohort{}
		x.positionByID = map[string]position{}
		x.idByName = map[string]string{}
		x.revisions = map[string]uint64{}
	}

	// A device that keeps its cohort and its name only needs its entry replaced.
	pos, known := x.positionByID[e.id]
	if known && pos.entry().summary.GetRecord() == s.GetRecord() && pos.entry().summary.GetInventory() == s.GetInventory() {
		pos.entries[pos.index] = e // same record and inventory, so no need to compute the key
		return
	}

	shared := cohortSummary(s)
	// Marshalling fails only for invalid text, which no received message can contain.
	key, _ := proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte(source), shared)
	if known && pos.key == string(key) && pos.entry().name == e.name {
		pos.entries[pos.index] = e
		return
	}

	x.removeLocked(e.id)
	c := x.cohorts[string(key)]
	if c == nil {
		x.lastSerial++
		c = &cohort{key: string(key), source: source, summary: shared, record: shared.GetRecord(), serial: x.lastSerial}
		x.cohorts[c.key] = c
		x.ordered = append(x.ordered, c)
	}

	x.positionByID[e.id] = position{c, len(c.entries)}
	x.idByName[e.name] = e.id
	c.entries = append(c.entries, e)
	x.revisions[source]++
}

// Remove removes the device with the given ID, if it is in the index.
func (x *Index) Remove(id string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.removeLocked(id)
}

func (x *Index) removeLocked(id string) {
	pos, known := x.positionByID[id]
	if !known {
		return
	}

	if name := pos.entry().name; x.idByName[name] == id { // Another device may have taken over the name.
		delete(x.idByName, name)
	}

	// Move the cohort's last entry into the gap.
	last := len(pos.entries) - 1
	x.positionByID[pos.entries[last].id] = pos
	pos.entries[pos.index] = pos.entries[last]
	pos.entries[last] = nil
	pos.entries = pos.entries[:last]

	if last == 0 {
		delete(x.cohorts, pos.key)
	}
	if len(x.ordered) > 2*len(x.cohorts) {
		x.ordered = slices.DeleteFunc(slices.Clone(x.ordered), func(c *cohort) bool { return len(c.entries) == 0 })
	}

	delete(x.positionByID, id)
	x.revisions[pos.source]++
}

// Revision returns a number that changes whenever a device of the given source is added, removed or
// renamed, or moves to another cohort. source is the source's ID.
func (x *Index) Revision(source string) uint64 {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.revisions[source]
}

// findDevice returns the position of the device with the given name or ID. The caller holds x.mu.
func (x *Index) findDevice(nameOrID string) (position, bool) {
	nameOrID = strings.ToLower(nameOrID)
	if id, named := x.idByName[nameOrID]; named {
		nameOrID = id
	}
	pos, known := x.positionByID[nameOrID]
	return pos, known
}
