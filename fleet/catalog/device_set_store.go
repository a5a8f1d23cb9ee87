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

// The names of a device set's two files, for records and for latest readings, are these prefixes
// and the source's kind.
const devicesPrefix, latestPrefix = "devices-", "latest-"

// loadSets reads the device sets in the folder of a source. It runs before c is shared.
func (c *Catalog) loadSets(source string) error {
	if fleet.SourceOf(source) == "" {
		return nil
	}
	files, firstErr := os.ReadDir(filepath.Join(c.dir, source))
	for _, f := range files {
		if kind, ok := strings.CutPrefix(f.Name(), devicesPrefix); ok && !strings.HasSuffix(kind, disk.TempSuffix) {
			firstErr = cmp.Or(firstErr, c.deviceSet(setKey{source, kind}).load())
		}
	}
	return firstErr
}

// load reads the set's records and latest readings into memory.
func (s *deviceSet) load() error {
	damaged, err := s.file.scan(s.applyRecord)
	if damaged {
		s.catalog.log.Warn("skipped a damaged part of a file", "path", s.file.path)
	}
	s.announce()
	saved := &fleetv1.CatalogIndex{}
	err = cmp.Or(err, s.catalog.readFile(s.readingsPath(), saved))
	for _, entry := range saved.GetMachines() {
		if d := s.devices[entry.GetNode()]; d != nil && d.hasInventory() {
			d.summary.LastSeen = entry.GetLastSeen()
			d.summary.Readings = entry.GetReadings()
			for name, value := range entry.GetReadings().GetValues() {
				d.values = append(d.values, latestValue{unique.Make(name), value})
				entry.Readings.Values = nil // d.values holds them in less memory
			}
		}
	}
	return err
}

// update merges incoming records into the stored records, and has the changes on disk when it
// returns. It leaves out new devices once limit devices have an inventory.
func (s *deviceSet) update(incoming []*fleetv1.CatalogDevice, limit int) error {
	incoming = slices.DeleteFunc(incoming, func(d *fleetv1.CatalogDevice) bool { return !sanitiseRecord(d) })
	s.fileMu.Lock()
	defer s.fileMu.Unlock()
	changed, err := s.mergeWithStored(incoming, limit)
	if err == nil && len(changed) == 0 {
		return nil
	}
	var spans []recordSpan
	if err == nil {
		spans, err = s.file.append(changed)
	}
	for i, span := range spans {
		s.applyRecord(changed[i], span)
	}
	s.announce()
	if err == nil && (s.file.wasteful() || s.file.holdsSecret) {
		if err := s.file.compact(s.spans()); err != nil {
			s.catalog.log.Warn("could not compact a file", "path", s.file.path, "err", err)
		}
	}
	s.catalog.mu.Lock()
	defer s.catalog.mu.Unlock()
	s.catalog.diskErr = err
	return err
}

// mergeWithStored merges incoming records with the stored records, and returns those that change.
// It writes nothing, but notes refused devices and newly marked passwords. The caller holds
// s.fileMu.
func (s *deviceSet) mergeWithStored(incoming []*fleetv1.CatalogDevice, limit int) (changed []*fleetv1.CatalogDevice, err error) {
	reader := s.file.reader()
	defer reader.close()
	s.mu.Lock()
	present := s.present
	total := len(s.devices)
	s.mu.Unlock()
	indexInChanged := map[string]int{}
	for _, record := range incoming {
		var before *fleetv1.CatalogDevice
		i, repeated := indexInChanged[record.GetId()]
		d := s.find(record.GetId())
		if repeated {
			before = changed[i]
		} else if before, err = reader.read(d); err != nil {
			return nil, err
		}
		after := mergeRecords(before, record)
		hadInventory := before.GetInventory() != nil
		hasInventory := after.GetInventory() != nil
		isNew := d == nil && !repeated
		if !repeated && d != nil {
			hadInventory = s.hasInventory(d) // its record may be damaged
		}
		switch {
		case hasInventory && !hadInventory && present >= limit, isNew && total >= maxSetDevices:
			s.mu.Lock()
			s.lastRefused = time.Now()
			s.mu.Unlock()
			continue
		case proto.Equal(before, after):
			continue
		case repeated:
			changed[i] = after
		default:
			indexInChanged[record.GetId()] = len(changed)
			changed = append(changed, after)
		}
		if hadInventory && len(secretSettings(after.GetInventory())) > len(secretSettings(before.GetInventory())) {
			s.file.holdsSecret = true
		}
		present = present + oneIf(hasInventory) - oneIf(hadInventory)
		total += oneIf(isNew)
	}
	return changed, nil
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (s *deviceSet) find(id string) *setDevice {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.devices[id]
}

func (s *deviceSet) hasInventory(d *setDevice) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return d.hasInventory()
}

// spans returns a pointer to the span of each device that has a record.
func (s *deviceSet) spans() (out []*recordSpan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.devices {
		if d.span.size > 0 {
			out = append(out, &d.span)
		}
	}
	return out
}

// applyRecord updates the device in memory from its record in the file. It takes ownership of
// record. The caller holds s.fileMu.
func (s *deviceSet) applyRecord(record *fleetv1.CatalogDevice, span recordSpan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.ensureDevice(record.GetId())
	inv := record.GetInventory()
	s.file.liveBytes += span.size - d.span.size
	s.present += oneIf(inv != nil) - oneIf(d.hasInventory())
	if inv != nil && d.awaitedAt != 0 {
		d.awaitedAt = 0
		s.awaited--
	}
	removed := inv == nil && d.hasInventory()
	summary := d.editSummary()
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
	summary.Inventory = searchable(inv)
	d.span = span
	d.firstReported = record.GetFirst()
	d.labelSince = record.GetNamed()
	d.removedAt = record.GetRemoved().GetTime()
	d.newestEvent = 0
	for _, e := range record.GetEvents() {
		d.newestEvent = max(d.newestEvent, e.GetTime())
	}
	s.newestInventory = max(s.newestInventory, summary.GetReported())
	s.journal.Add(d, s.catalog.setVersion.Add(1))
	s.publish(d)
}

// searchable returns the part of an inventory that searches need. It shares memory with inv, and
// clears some fields of inv that searches do not need.
func searchable(inv *fleetv1.Inventory) *fleetv1.Inventory {
	if inv == nil {
		return nil
	}
	if inv.Sensor != nil {
		inv.Sensor.Units = nil
		inv.Sensor.Usual = nil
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
	mark := &fleetv1.CatalogMark{Stream: c.epoch, Sequence: s.journal.Version(), Time: s.newestInventory}
	s.mu.Unlock()
	c.mu.Lock()
	m := c.ensure(s.source)
	c.mu.Unlock()
	c.index(m, s.lane(), &fleetv1.CatalogLane{Mark: mark})
}

// read returns the inventory or the events of a device, in the form that a member's lane has.
func (s *deviceSet) read(id string, lane fleet.Lane) (*fleetv1.CatalogLane, error) {
	if lane != fleet.Inventory && lane != fleet.Events {
		return &fleetv1.CatalogLane{}, nil
	}
	s.fileMu.RLock()
	defer s.fileMu.RUnlock()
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

// readings returns the device's latest readings, including its sensor values. The caller holds the
// set's mu, or owns d.
func (d *setDevice) readings() *fleetv1.LatestReadings {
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

// saveReadings writes the latest readings of all devices to their file, if any have changed.
func (s *deviceSet) saveReadings() error {
	s.mu.Lock()
	var devices []setDevice
	if s.unsavedReadings {
		for _, d := range s.devices {
			devices = append(devices, setDevice{summary: d.summary, values: d.values})
		}
	}
	s.unsavedReadings = false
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
