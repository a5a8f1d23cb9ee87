package search

import (
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// Index holds the devices of all device sets, in cohorts. The zero value is ready, and safe for
// concurrent use. No expression is evaluated while its lock is held.
type Index struct {
	mu sync.RWMutex
	// cohorts are by key. list has them in the order of their making, among some that are empty
	// for good. It is only appended to or replaced.
	cohorts map[string]*cohort
	list    []*cohort
	made    uint64
	// places are by ID, and ids by name.
	places map[string]place
	ids    map[string]string
	// revisions are by a source's ID.
	revisions map[string]uint64
}

// cohort is the devices of one source that differ only in their entries.
type cohort struct {
	// key is the source's ID and the encoded summary, which is what its devices have in common.
	key, source string
	summary     *fleetv1.DeviceSummary
	record      *fleetv1.DeviceRecord
	number      uint64
	// Index.mu guards entries.
	entries []*entry
}

func (c *cohort) device(own *entry) Device {
	return Device{Record: c.record, Summary: c.summary, own: own}
}

func (c *cohort) appendDevices(devices []Device, entries []*entry) []Device {
	for _, e := range entries {
		devices = append(devices, c.device(e))
	}
	return devices
}

type place struct {
	*cohort
	at int
}

func (p place) entry() *entry { return p.entries[p.at] }

// Put adds or replaces a device. Its summary has a record, and must not change afterwards.
func (x *Index) Put(s *fleetv1.DeviceSummary) {
	e := new(entryOf(s.GetRecord(), s))
	source := fleet.SourceOf(s.GetRecord().GetId())
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.cohorts == nil {
		x.cohorts = map[string]*cohort{}
		x.places = map[string]place{}
		x.ids = map[string]string{}
		x.revisions = map[string]uint64{}
	}
	p, known := x.places[e.id]
	if known && p.entry().summary.GetRecord() == s.GetRecord() && p.entry().summary.GetInventory() == s.GetInventory() {
		p.entries[p.at] = e // it has only been heard again
		return
	}
	shared := common(s)
	key, _ := proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte(source), shared) // it fails only for text that no message could have brought
	if known && p.key == string(key) && p.entry().name == e.name {
		p.entries[p.at] = e
		return
	}
	x.remove(e.id)
	c := x.cohorts[string(key)]
	if c == nil {
		x.made++
		c = &cohort{key: string(key), source: source, summary: shared, record: shared.GetRecord(), number: x.made}
		x.cohorts[c.key] = c
		x.list = append(x.list, c)
	}
	x.places[e.id] = place{c, len(c.entries)}
	x.ids[e.name] = e.id
	c.entries = append(c.entries, e)
	x.revisions[source]++
}

// Remove takes out the device with an ID, if it is there.
func (x *Index) Remove(id string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.remove(id)
}

func (x *Index) remove(id string) {
	p, known := x.places[id]
	if !known {
		return
	}
	if name := p.entry().name; x.ids[name] == id { // another device may have taken it over
		delete(x.ids, name)
	}
	last := len(p.entries) - 1
	x.places[p.entries[last].id] = p
	p.entries[p.at] = p.entries[last]
	p.entries[last] = nil
	p.entries = p.entries[:last]
	if last == 0 {
		delete(x.cohorts, p.key)
	}
	if len(x.list) > 2*len(x.cohorts) {
		x.list = slices.DeleteFunc(slices.Clone(x.list), func(c *cohort) bool { return len(c.entries) == 0 })
	}
	delete(x.places, id)
	x.revisions[p.source]++
}

// Revision changes when a device of the source with an ID comes, goes, is renamed, or moves to
// another cohort.
func (x *Index) Revision(source string) uint64 {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.revisions[source]
}

// locate finds a device by name or ID. The caller holds x.mu.
func (x *Index) locate(word string) (place, bool) {
	word = strings.ToLower(word)
	if id, named := x.ids[word]; named {
		word = id
	}
	p, known := x.places[word]
	return p, known
}
