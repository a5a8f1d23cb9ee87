package catalog

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unique"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/disk"
)

// The files of a source with many devices. The source's kind follows.
const devicesPrefix, latestPrefix = "devices-", "latest-"

// loadSets reads the devices in the folder of a source, before anybody else has c.
func (c *Catalog) loadSets(source string) error {
	if fleet.SourceOf(source) == "" {
		return nil
	}
	files, first := os.ReadDir(filepath.Join(c.dir, source))
	for _, f := range files {
		if kind, ok := strings.CutPrefix(f.Name(), devicesPrefix); ok && !strings.HasSuffix(kind, disk.TempSuffix) {
			first = cmp.Or(first, c.set(setKey{source, kind}).load())
		}
	}
	return first
}

func (s *deviceSet) load() error {
	damaged, err := s.file.open(s.take)
	if damaged {
		s.catalog.log.Warn("skipped a damaged part of a file", "path", s.file.path)
	}
	s.announce()
	saved := &fleetv1.CatalogIndex{}
	err = cmp.Or(err, s.catalog.readFile(s.readingsPath(), saved))
	for _, entry := range saved.GetMachines() {
		if d := s.devices[entry.GetNode()]; d != nil && d.present() {
			d.summary.LastSeen, d.summary.Readings = entry.GetLastSeen(), entry.GetReadings()
			for name, value := range entry.GetReadings().GetValues() {
				d.values = append(d.values, latestValue{unique.Make(name), value})
				entry.Readings.Values = nil
			}
		}
	}
	return err
}

// update merges records into those that are held, and has the changes on disk when it returns.
// It leaves out new devices while the source has a number of them.
func (s *deviceSet) update(news []*fleetv1.CatalogDevice, most int) error {
	news = slices.DeleteFunc(news, func(d *fleetv1.CatalogDevice) bool { return !clean(d) })
	s.files.Lock()
	defer s.files.Unlock()
	changed, err := s.merged(news, most)
	if err == nil && len(changed) == 0 {
		return nil
	}
	var places []recordPlace
	if err == nil {
		places, err = s.file.append(changed)
	}
	for i, at := range places {
		s.take(changed[i], at)
	}
	s.announce()
	if err == nil && (s.file.wasteful() || s.file.holdsSecret) {
		if err := s.file.compact(s.places()); err != nil {
			s.catalog.log.Warn("could not compact a file", "path", s.file.path, "err", err)
		}
	}
	s.catalog.mu.Lock()
	defer s.catalog.mu.Unlock()
	s.catalog.diskErr = err
	return err
}

// merged gives the records that news change, as they are afterwards. The caller holds s.files.
func (s *deviceSet) merged(news []*fleetv1.CatalogDevice, most int) (changed []*fleetv1.CatalogDevice, err error) {
	reader := s.file.reader()
	defer reader.close()
	s.mu.Lock()
	present, held := s.present, len(s.devices)
	s.mu.Unlock()
	index := map[string]int{}
	for _, one := range news {
		var before *fleetv1.CatalogDevice
		i, again := index[one.GetId()]
		d := s.find(one.GetId())
		if again {
			before = changed[i]
		} else if before, err = reader.read(d); err != nil {
			return nil, err
		}
		after := merge(before, one)
		had := before.GetInventory() != nil
		has := after.GetInventory() != nil
		isNew := d == nil && !again
		if !again && d != nil {
			had = s.isPresent(d) // its record may be damaged
		}
		switch {
		case has && !had && present >= most, isNew && held >= maxHeld:
			s.mu.Lock()
			s.refused = time.Now()
			s.mu.Unlock()
			continue
		case proto.Equal(before, after):
			continue
		case again:
			changed[i] = after
		default:
			index[one.GetId()] = len(changed)
			changed = append(changed, after)
		}
		if had && len(secretSettings(after.GetInventory())) > len(secretSettings(before.GetInventory())) {
			s.file.holdsSecret = true
		}
		present = present + oneIf(has) - oneIf(had)
		held += oneIf(isNew)
	}
	return changed, nil
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (s *deviceSet) find(id string) *heldDevice {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.devices[id]
}

func (s *deviceSet) isPresent(d *heldDevice) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return d.present()
}

func (s *deviceSet) places() (out []*recordPlace) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.devices {
		if d.place.size > 0 {
			out = append(out, &d.place)
		}
	}
	return out
}

// take brings memory into line with a record in the file, and uses the record up. The caller holds s.files.
func (s *deviceSet) take(record *fleetv1.CatalogDevice, at recordPlace) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d, inv := s.ensure(record.GetId()), record.GetInventory()
	s.file.live, s.present = s.file.live+at.size-d.place.size, s.present+oneIf(inv != nil)-oneIf(d.present())
	if inv != nil && d.awaited != 0 {
		d.awaited = 0
		s.awaited--
	}
	removed, summary := inv == nil && d.present(), d.revise()
	if removed {
		summary.LastSeen = 0
		summary.Readings = nil
		d.values = nil
	}
	summary.Reported = record.GetMark().GetTime()
	summary.Ips = nil
	summary.Macs = nil
	summary.Unread = inv.GetUnread()
	summariseAddresses(summary, inv)
	summary.Inventory = brief(inv)
	d.place = at
	d.first = record.GetFirst()
	d.named = record.GetNamed()
	d.removed = record.GetRemoved().GetTime()
	d.event = 0
	for _, e := range record.GetEvents() {
		d.event = max(d.event, e.GetTime())
	}
	s.newest = max(s.newest, summary.GetReported())
	s.journal.Add(d, s.catalog.setVersion.Add(1))
	s.publish(d)
}

// brief is what searches need of an inventory, with which it shares memory.
func brief(inv *fleetv1.Inventory) *fleetv1.Inventory {
	if inv == nil {
		return nil
	}
	if inv.Sensor != nil {
		inv.Sensor.Units, inv.Sensor.Usual = nil, nil
	}
	if inv.Hardware != nil {
		inv.Hardware.MemoryModules = nil
	}
	out := &fleetv1.Inventory{
		Class: inv.Class, Hostname: inv.Hostname, Os: inv.Os, Hardware: inv.Hardware, Origin: inv.Origin, Area: inv.Area, Sensor: inv.Sensor, Vm: inv.Vm,
	}
	if inv.Equipment != nil {
		out.Equipment = &fleetv1.Equipment{}
		copyWithoutLists(out.Equipment.ProtoReflect(), inv.Equipment.ProtoReflect())
	}
	return out
}

// announce puts the set's version into the index, where other controllers see it.
func (s *deviceSet) announce() {
	c := s.catalog
	s.mu.Lock()
	mark := &fleetv1.CatalogMark{Stream: c.epoch, Sequence: s.journal.Version(), Time: s.newest}
	s.mu.Unlock()
	c.mu.Lock()
	m := c.ensure(s.source)
	c.mu.Unlock()
	c.index(m, s.lane(), &fleetv1.CatalogLane{Mark: mark})
}

// read gives a device's record as if it were the file of a lane.
func (s *deviceSet) read(id string, lane fleet.Lane) (*fleetv1.CatalogLane, error) {
	if lane != fleet.Inventory && lane != fleet.Events {
		return &fleetv1.CatalogLane{}, nil
	}
	s.files.RLock()
	defer s.files.RUnlock()
	reader := s.file.reader()
	defer reader.close()
	record, err := reader.read(s.find(id))
	if err != nil {
		return nil, fmt.Errorf("read device %s: %w", id, err)
	}
	if lane == fleet.Events {
		return &fleetv1.CatalogLane{Events: record.GetEvents()}, nil
	}
	return &fleetv1.CatalogLane{Mark: record.GetMark(), Inventory: record.GetInventory()}, nil
}

func (s *deviceSet) readingsPath() string {
	return s.catalog.path(s.source, fleet.Lane(latestPrefix+s.kind))
}

// readings are d's latest, with its values. The caller holds the set's mu.
func (d *heldDevice) readings() *fleetv1.LatestReadings {
	if len(d.values) == 0 {
		return d.summary.GetReadings()
	}
	out := proto.CloneOf(d.summary.GetReadings())
	out.Values = make(map[string]float64, len(d.values))
	for _, v := range d.values {
		out.Values[v.name.Value()] = v.value
	}
	return out
}

func (s *deviceSet) saveReadings() error {
	s.mu.Lock()
	var devices []heldDevice
	if s.unsaved {
		for _, d := range s.devices {
			devices = append(devices, heldDevice{summary: d.summary, values: d.values})
		}
	}
	s.unsaved = false
	s.mu.Unlock()
	if len(devices) == 0 {
		return nil
	}
	saved := &fleetv1.CatalogIndex{}
	for _, d := range devices {
		saved.Machines = append(saved.Machines, &fleetv1.CatalogIndexEntry{Node: d.summary.GetNode(), LastSeen: d.summary.GetLastSeen(), Readings: d.readings()})
	}
	return s.catalog.writeFile(s.readingsPath(), saved)
}
