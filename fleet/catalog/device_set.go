package catalog

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
	"unique"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/changefeed"
	"warren/fleet/series"
)

const (
	// maxSetDevices bounds the devices of one set, including removed devices and devices that have
	// no inventory yet.
	maxSetDevices = 1 << 17
	// awaitedRetention is how long a device that has no inventory yet is kept after its last poll.
	awaitedRetention = time.Hour
	// If a device is still polled without an inventory after inventoryOverdueAfter, its poller is
	// not going to send the inventory unasked.
	inventoryOverdueAfter = 30 * time.Second
	// resendRequestPeriod is how long Recall then asks pollers to send all inventories again.
	resendRequestPeriod = time.Minute
	// maxRemovals is how many removed devices a set remembers, each for removedRetention at most.
	maxRemovals = 1 << 15
	// maxLatestValues bounds the latest values that are kept of one sensor. The sensor's time
	// series still have all values.
	maxLatestValues = 256
)

// setKey identifies a device set by the device ID that stands for its source, and by the source's
// kind. A source whose kind changes gets a new set.
type setKey struct{ source, kind string }

func setKeyOf(source *fleetv1.Machine) setKey {
	return setKey{source.GetId(), source.GetPolled().GetRecord().GetKind()}
}

// laneName returns the name of the set's file. The set's mark is listed under the same name among
// the source's lanes.
func (k setKey) laneName() fleet.Lane { return fleet.Lane(devicesPrefix + k.kind) }

// deviceSet stores the sensors or virtual machines behind one broker or account. Locks are taken in
// this order: fileMu, mu, Catalog.mu.
type deviceSet struct {
	catalog *Catalog
	setKey
	// copyCursors records how far the set has been copied from each other controller, by NodeID.
	// Only the goroutine of Catalog.Run uses it.
	copyCursors map[string]*fleetv1.CatalogCursor

	// fileMu guards file, and the span of each device.
	fileMu sync.RWMutex
	file   recordFile

	mu      sync.Mutex
	devices map[string]*setDevice
	// withInventory counts the devices that have an inventory. awaited counts the devices that are
	// polled but have none yet.
	withInventory, awaited int
	// journal lists the devices in the order in which they were last stored, by Catalog.setVersion.
	journal changefeed.Journal[*setDevice]
	// lastRefused is when a device was last refused because the set was full. lastOverdue is when a
	// device's inventory was last found to be overdue.
	lastRefused, lastOverdue time.Time
	// newestInventory is the time of the newest inventory, in Unix milliseconds.
	newestInventory int64
	// unsavedReadings is true if readings have changed since they were last saved.
	unsavedReadings bool
}

// setDevice is the in-memory state of one device of a set. Times are in Unix milliseconds.
type setDevice struct {
	// span is where the device's record is in the set's file.
	span recordSpan
	// summary is replaced, never changed. It has a Record while the device is in the roster.
	summary *fleetv1.DeviceSummary
	values  []latestValue
	// firstReported, labelSince and removedAt are copied from the stored record's First, Named and
	// Removed. newestEvent and newestPoll are the times of the device's newest event and poll.
	firstReported, labelSince, removedAt, newestEvent, newestPoll int64
	// awaitedAt is roughly when the device was last polled without having an inventory, or 0.
	awaitedAt int64
}

// latestValue is the newest reading of one of a sensor's named values, such as "temperature".
type latestValue struct {
	name  unique.Handle[string]
	value float64
}

func (d *setDevice) hasInventory() bool { return d.summary.GetInventory() != nil }

// editSummary replaces the device's summary by a shallow copy, and returns the copy. The caller may
// change the copy until it calls updateSearchIndex or releases the set's mu.
func (d *setDevice) editSummary() *fleetv1.DeviceSummary {
	s := d.summary
	d.summary = &fleetv1.DeviceSummary{
		Node: s.Node, Inventory: s.Inventory, Reported: s.Reported, LastSeen: s.LastSeen, Readings: s.Readings,
		Ips: s.Ips, Macs: s.Macs, Unread: s.Unread, Record: s.Record,
	}
	return d.summary
}

// ensureSet returns the set with the given key, and creates it if there is none.
func (c *Catalog) ensureSet(key setKey) *deviceSet {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sets[key] == nil {
		c.sets[key] = &deviceSet{
			catalog: c, setKey: key, file: recordFile{path: c.lanePath(key.source, key.laneName())},
			devices: map[string]*setDevice{}, copyCursors: map[string]*fleetv1.CatalogCursor{},
		}
	}
	return c.sets[key]
}

// setOf returns the set to which a device with this ID would belong, or nil if there is none.
func (c *Catalog) setOf(id string) *deviceSet {
	source := c.currentRoster().Agentless.Source(id)
	// The device is in no set if its source has none, if it stands for the source itself, or if id
	// is not a valid device ID.
	if source == nil || source.GetId() == id || fleet.SourceOf(id) == "" {
		return nil
	}
	return c.ensureSet(setKeyOf(source))
}

func (c *Catalog) allSets() []*deviceSet {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.sets))
}

// ensureDevice returns the device with an ID, and creates it if there is none. The caller holds
// s.mu.
func (s *deviceSet) ensureDevice(id string) *setDevice {
	if s.devices[id] == nil {
		s.devices[id] = &setDevice{summary: &fleetv1.DeviceSummary{Node: id}}
	}
	return s.devices[id]
}

// updateSearchIndex puts a device into the search index, if the device is in the roster. The caller
// holds s.mu.
func (s *deviceSet) updateSearchIndex(d *setDevice) {
	if d.summary.GetRecord() != nil {
		s.catalog.setIndex.Put(d.summary)
	}
}

// applyDeviceSets updates the records of the devices whose rows differ between the current roster
// and the next table.
func (c *Catalog) applyDeviceSets(next *fleet.Agentless) {
	current := c.currentRoster().Agentless
	setFor := func(row *fleetv1.Machine, table *fleet.Agentless) *deviceSet {
		return c.ensureSet(setKey{table.Source(row.GetId()).GetId(), setKeyOf(row).kind})
	}

	for oldRow, newRow := range next.Changes(current) {
		if oldRow != nil && (newRow == nil || setKeyOf(oldRow) != setKeyOf(newRow)) {
			setFor(oldRow, current).setRecord(oldRow.GetId(), nil)
		}
		if newRow != nil {
			setFor(newRow, next).setRecord(newRow.GetId(), recordOf(newRow))
		}
	}
}

// setRecord stores a device's record, which is made from its roster row. A nil record takes the
// device out of the search index.
func (s *deviceSet) setRecord(id string, record *fleetv1.DeviceRecord) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.ensureDevice(id)
	d.editSummary().Record = record
	if record == nil {
		s.catalog.setIndex.Remove(id)
	}
	s.updateSearchIndex(d)
}

// deviceLimit returns how many devices the signed source allows in a set.
func (c *Catalog) deviceLimit(s *deviceSet) int {
	return int(c.currentRoster().Machine(s.source).GetPolled().GetMaxDevices())
}

// Admit reserves room for a polled device in its device set, and reports whether there was room. A
// device counts against the source's limit even before it has an inventory, so that a poller cannot
// invent any number of devices. Devices outside of sets are always admitted.
func (c *Catalog) Admit(id string) bool {
	s := c.setOf(id)
	if s == nil {
		return true
	}

	limit := c.deviceLimit(s)
	s.mu.Lock()
	defer s.mu.Unlock()

	d := s.devices[id]
	switch {
	case d != nil && d.hasInventory():
		return true
	// The device has its room already, and its inventory is awaited. If that is overdue, Recall
	// asks the pollers to send their inventories again.
	case d != nil && d.awaitedAt != 0:
		if time.Since(time.UnixMilli(d.awaitedAt)) < inventoryOverdueAfter {
			return true
		}
		s.lastOverdue = time.Now()
	// The device needs room, but the source's limit or the set's own limit is reached.
	case s.withInventory+s.awaited >= limit, d == nil && len(s.devices) >= maxSetDevices:
		s.lastRefused = time.Now()
		return false
	default:
		s.awaited++
	}
	s.ensureDevice(id).awaitedAt = time.Now().UnixMilli()
	return true
}

// recordPoll records when a device was last heard, and its latest readings. It ignores a poll that
// is not the newest.
func (s *deviceSet) recordPoll(p Poll) {
	s.mu.Lock()
	defer s.mu.Unlock()

	d := s.devices[p.GetDevice()]
	at := p.Time.UnixMilli()
	now := time.Now().UnixMilli()
	if d == nil || p.GetState() == agentlessv1.PollState_POLL_STATE_UNSPECIFIED {
		return
	}
	// A stored time lies in the future after the clock was set back. Any poll then replaces it.
	if at <= d.newestPoll && d.newestPoll <= now {
		return
	}
	d.newestPoll = at
	s.unsavedReadings = true

	online := p.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE
	summary := d.editSummary()
	if p.QuietMs != nil { // go back to when the sensor last sent something
		at -= int64(min(p.GetQuietMs(), uint64(max(at-1, 0))))
	}
	wasHeard := online || p.QuietMs != nil
	if wasHeard && (at > summary.GetLastSeen() || summary.GetLastSeen() > now) {
		summary.LastSeen = at
	}

	var values []latestValue
	for _, sample := range p.GetSeries() {
		labels := sample.GetLabels()
		isNamedValue := sample.GetName() == series.SensorValue && len(labels) > 1 && labels[0] == "name"
		if isNamedValue && isFinite(sample.GetValue()) && len(values) < maxLatestValues {
			values = append(values, latestValue{unique.Make(SanitiseText(labels[1])), sample.GetValue()})
		}
	}

	// A poller that has just started reports no values either. So the old values are cleared only
	// once the sensor has sent a newer message without them.
	valuesEnded := online && len(d.values) > 0 && at > summary.GetReadings().GetTime()+peerMargin.Milliseconds()
	if samples := samplesOf(p); len(samples)+len(values) > 0 || valuesEnded {
		summary.Readings = readingsOf(samples, at)
		d.values = values
	}
	s.updateSearchIndex(d)
}

// summaryWithValues is like Summary, but includes the latest values of a sensor.
func (c *Catalog) summaryWithValues(id string) *fleetv1.DeviceSummary {
	if set := c.setOf(id); set != nil {
		return set.deviceSummary(id, true)
	}
	return c.Summary(id)
}

// deviceSummary returns the summary of a device, or nil if the device is not in the roster.
func (s *deviceSet) deviceSummary(id string, withValues bool) *fleetv1.DeviceSummary {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.devices[id]
	if d == nil || d.summary.GetRecord() == nil {
		return nil
	}
	if !withValues {
		return d.summary
	}

	// Make a shallow copy, so that the stored summary stays without the values.
	out := (&setDevice{summary: d.summary}).editSummary()
	out.Readings = d.readingsWithValues()
	return out
}

// eventCandidate is a device whose events may have to be read for a query. newestEvent is the time
// of its newest event, in Unix milliseconds.
type eventCandidate struct {
	id          string
	newestEvent int64
}

// setDevicesWithEvents returns the devices in a source's set that have events at or after since.
// The device with the newest event comes first.
func (c *Catalog) setDevicesWithEvents(source string, since int64) (out []eventCandidate) {
	row := c.currentRoster().Machine(fleet.DeviceID(source, ""))
	if !row.GetPolled().GetIsSource() {
		return nil
	}

	s := c.ensureSet(setKeyOf(row))
	s.mu.Lock()
	for id, d := range s.devices {
		if d.newestEvent != 0 && d.newestEvent >= since && d.summary.GetRecord() != nil {
			out = append(out, eventCandidate{id, d.newestEvent})
		}
	}
	s.mu.Unlock()

	slices.SortFunc(out, func(a, b eventCandidate) int {
		return cmp.Or(cmp.Compare(b.newestEvent, a.newestEvent), cmp.Compare(a.id, b.id))
	})
	return out
}

// KnownDevice is the stored state of a device in a device set. It must not be changed.
type KnownDevice struct {
	// DeviceSummary has no inventory if the device has been removed, or has not reported one yet.
	*fleetv1.DeviceSummary
	// FirstReported is when the device was first reported, and LabelSince when it was first
	// reported with its present label. Both are in Unix milliseconds.
	FirstReported, LabelSince int64
}

// DeviceSetVersion returns a number that grows whenever a device of any device set is stored.
func (c *Catalog) DeviceSetVersion() uint64 { return c.setVersion.Load() }

// DevicesChangedSince returns the devices of a set that were stored after DeviceSetVersion had the
// given value. source is the device ID that stands for the source. It does no I/O.
func (c *Catalog) DevicesChangedSince(source, kind string, version uint64) (out []KnownDevice) {
	s := c.ensureSet(setKey{source, kind})
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.journal.Since(version, maxSetDevices) {
		out = append(out, KnownDevice{e.Key.summary, e.Key.firstReported, e.Key.labelSince})
	}
	return out
}

// LastRefused returns when a set last refused a device for lack of room. It returns the zero time
// if that has not happened since the catalogue started.
func (c *Catalog) LastRefused(source, kind string) time.Time {
	s := c.ensureSet(setKey{source, kind})
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastRefused
}

// pruneDevices forgets the devices whose inventory never came, and the removed devices beyond
// removedRetention or maxRemovals.
func (s *deviceSet) pruneDevices(now time.Time) {
	s.fileMu.Lock()
	defer s.fileMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()

	var removed []*setDevice
	drop := func(d *setDevice) {
		delete(s.devices, d.summary.GetNode())
		s.journal.Forget(d)
		s.file.liveBytes -= d.span.size
	}

	for _, d := range s.devices {
		if d.awaitedAt != 0 && time.Since(time.UnixMilli(d.awaitedAt)) > awaitedRetention {
			d.awaitedAt = 0
			s.awaited--
		}
		inUse := d.hasInventory() || d.awaitedAt != 0 || d.summary.GetRecord() != nil
		hasRecentEvent := now.Sub(time.UnixMilli(d.newestEvent)) < awaitedRetention
		switch {
		case inUse, hasRecentEvent: // keep the device
		// A device that was never removed has a removedAt of 0, and so is dropped here too.
		case now.Sub(time.UnixMilli(d.removedAt)) > removedRetention:
			drop(d)
		default:
			removed = append(removed, d)
		}
	}

	slices.SortFunc(removed, func(a, b *setDevice) int { return cmp.Compare(b.removedAt, a.removedAt) })
	for _, d := range removed[min(len(removed), maxRemovals):] {
		drop(d)
	}
}
