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

// A device set has two files, one for its records and one for its latest readings. Each file's name
// is one of these prefixes, followed by the source's kind.
const devicesPrefix, latestPrefix = "devices-", "latest-"

// loadSets reads the device sets in the folder of a source. It runs before other goroutines can use
// c.
func (c *Catalog) loadSets(source string) error {
	// The folder of a member, whose ID names no source, has no device sets.
	if fleet.SourceOf(source) == "" {
		return nil
	}
	files, firstErr := os.ReadDir(filepath.Join(c.dir, source))
	for _, f := range files {
		if kind, ok := strings.CutPrefix(f.Name(), devicesPrefix); ok && !strings.HasSuffix(kind, disk.TempSuffix) {
			firstErr = cmp.Or(firstErr, c.ensureSet(setKey{source, kind}).load())
		}
	}
	return firstErr
}

// load reads the set's records and latest readings into memory.
func (s *deviceSet) load() error {
	damaged, err := s.file.scanRecords(s.applyRecord)
	if damaged {
		s.catalog.log.Warn("skipped a damaged part of a file", "path", s.file.path)
	}
	s.publishVersion()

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

// storeRecords merges incoming records into the stored records. The changes are on disk when it
// returns. It leaves out new devices once limit devices have an inventory.
func (s *deviceSet) storeRecords(incoming []*fleetv1.CatalogDevice, limit int) error {
	incoming = slices.DeleteFunc(incoming, func(d *fleetv1.CatalogDevice) bool { return !sanitiseRecord(d) })
	s.fileMu.Lock()
	defer s.fileMu.Unlock()

	changed, err := s.mergeWithStored(incoming, limit)
	if err == nil && len(changed) == 0 {
		return nil
	}

	var spans []recordSpan
	if err == nil {
		spans, err = s.file.appendRecords(changed)
	}
	for i, span := range spans {
		s.applyRecord(changed[i], span)
	}
	s.publishVersion()

	if err == nil && (s.file.needsCompaction() || s.file.holdsSecret) {
		if err := s.file.compact(s.liveSpans()); err != nil {
			s.catalog.log.Warn("could not compact a file", "path", s.file.path, "err", err)
		}
	}

	s.catalog.mu.Lock()
	defer s.catalog.mu.Unlock()
	s.catalog.diskErr = err
	return err
}

// mergeWithStored merges incoming records with the stored records, and returns the merged records
// that differ from the stored ones. It writes nothing to the disk, but may set s.lastRefused and
// s.file.holdsSecret. The caller holds s.fileMu.
func (s *deviceSet) mergeWithStored(incoming []*fleetv1.CatalogDevice, limit int) (changed []*fleetv1.CatalogDevice, err error) {
	reader := s.file.newReader()
	defer reader.close()

	s.mu.Lock()
	withInventory := s.withInventory
	total := len(s.devices)
	s.mu.Unlock()

	indexInChanged := map[string]int{}
	for _, record := range incoming {
		// A device can occur several times in incoming. Its later records are merged with the
		// result so far.
		var before *fleetv1.CatalogDevice
		i, repeated := indexInChanged[record.GetId()]
		d := s.findDevice(record.GetId())
		if repeated {
			before = changed[i]
		} else if before, err = reader.readRecord(d); err != nil {
			return nil, err
		}

		after := mergeRecords(before, record)
		hadInventory := before.GetInventory() != nil
		hasInventory := after.GetInventory() != nil
		isNew := d == nil && !repeated
		if !repeated && d != nil {
			// Trust the state in memory, since the record on disk may be damaged.
			hadInventory = s.hasInventory(d)
		}

		switch {
		// There is no room: either for another device with an inventory, or for another device at
		// all.
		case hasInventory && !hadInventory && withInventory >= limit, isNew && total >= maxSetDevices:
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

		// A setting has newly been marked as a password, so the replaced record may still contain
		// its value.
		if hadInventory && len(secretSettings(after.GetInventory())) > len(secretSettings(before.GetInventory())) {
			s.file.holdsSecret = true
		}
		withInventory = withInventory + oneIf(hasInventory) - oneIf(hadInventory)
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

func (s *deviceSet) findDevice(id string) *setDevice {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.devices[id]
}

func (s *deviceSet) hasInventory(d *setDevice) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return d.hasInventory()
}

// liveSpans returns a pointer to the span of each device that has a record.
func (s *deviceSet) liveSpans() (out []*recordSpan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.devices {
		if d.span.size > 0 {
			out = append(out, &d.span)
		}
	}
	return out
}

// applyRecord updates a device's in-memory state from the record that is stored at span. It takes
// ownership of record. The caller holds s.fileMu.
func (s *deviceSet) applyRecord(record *fleetv1.CatalogDevice, span recordSpan) {
	s.mu.Lock()
	defer s.mu.Unlock()

	d := s.ensureDevice(record.GetId())
	inv := record.GetInventory()
	s.file.liveBytes += span.size - d.span.size
	s.withInventory += oneIf(inv != nil) - oneIf(d.hasInventory())
	if inv != nil && d.awaitedAt != 0 {
		d.awaitedAt = 0
		s.awaited--
	}

	isRemoved := inv == nil && d.hasInventory()
	summary := d.editSummary()
	if isRemoved {
		summary.LastSeen = 0
		summary.Readings = nil
		d.values = nil
	}
	summary.Reported = record.GetMark().GetTime()
	summary.Ips = nil
	summary.Macs = nil
	summary.Unread = inv.GetUnread()
	summariseAddresses(summary, inv)
	summary.Inventory = searchablePart(inv)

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
	s.updateSearchIndex(d)
}

// searchablePart returns the part of an inventory that searches need. The result shares memory with
// inv, and some fields of inv itself are cleared.
func searchablePart(inv *fleetv1.Inventory) *fleetv1.Inventory {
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

// publishVersion stores the set's version as a mark of its source. Other controllers see that mark
// in this controller's index, and then copy the changes.
func (s *deviceSet) publishVersion() {
	c := s.catalog
	s.mu.Lock()
	mark := &fleetv1.CatalogMark{Stream: c.epoch, Sequence: s.journal.Version(), Time: s.newestInventory}
	s.mu.Unlock()

	c.mu.Lock()
	m := c.ensureMachine(s.source)
	c.mu.Unlock()
	c.applyLane(m, s.laneName(), &fleetv1.CatalogLane{Mark: mark})
}

// readLane returns the inventory or the events of a device, in the same form as a member's lane
// file.
func (s *deviceSet) readLane(id string, lane fleet.Lane) (*fleetv1.CatalogLane, error) {
	if lane != fleet.Inventory && lane != fleet.Events {
		return &fleetv1.CatalogLane{}, nil
	}

	s.fileMu.RLock()
	defer s.fileMu.RUnlock()
	reader := s.file.newReader()
	defer reader.close()
	record, err := reader.readRecord(s.findDevice(id))
	if err != nil {
		return nil, fmt.Errorf("read device %s: %w", id, err)
	}

	if lane == fleet.Events {
		return &fleetv1.CatalogLane{Events: record.GetEvents()}, nil
	}
	return &fleetv1.CatalogLane{Mark: record.GetMark(), Inventory: record.GetInventory()}, nil
}

func (s *deviceSet) readingsPath() string {
	return s.catalog.lanePath(s.source, fleet.Lane(latestPrefix+s.kind))
}

// readingsWithValues returns the device's latest readings, including its sensor values. The caller
// holds the set's mu, or owns d.
func (d *setDevice) readingsWithValues() *fleetv1.LatestReadings {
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
		saved.Machines = append(saved.Machines, &fleetv1.CatalogIndexEntry{Node: d.summary.GetNode(), LastSeen: d.summary.GetLastSeen(), Readings: d.readingsWithValues()})
	}
	return s.catalog.writeFile(s.readingsPath(), saved)
}
