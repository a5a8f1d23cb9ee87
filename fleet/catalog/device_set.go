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
	// keepAwaited is how long a device without an inventory is kept after its last poll.
	keepAwaited = time.Hour
	// If a device is polled again after lackingAfter and still has no inventory, its poller will
	// not send the inventory unasked.
	lackingAfter = 30 * time.Second
	// lackingFor is how long Recall then tells pollers that inventories are lacking.
	lackingFor = time.Minute
	// maxRemovals is how many removed devices a set remembers, each for keepGone at most.
	maxRemovals = 1 << 15
	// maxLatestValues bounds a sensor's latest values. Its series have all of them.
	maxLatestValues = 256
)

// setKey identifies a device set by the device ID that stands for its source, and by the source's
// kind. A source whose kind changes gets a new set.
type setKey struct{ source, kind string }

func keyOf(source *fleetv1.Machine) setKey {
	return setKey{source.GetId(), source.GetPolled().GetRecord().GetKind()}
}

// lane is the name of the set's file, and of its mark in the index.
func (k setKey) lane() fleet.Lane { return fleet.Lane(devicesPrefix + k.kind) }

// deviceSet is what the catalogue holds of the sensors or virtual machines behind one broker or
// account. Locks are taken in this order: fileMu, mu, Catalog.mu.
type deviceSet struct {
	catalog *Catalog
	setKey
	// copyCursors says how far the set has been copied from each other controller. Only Run uses
	// it.
	copyCursors map[string]*fleetv1.CatalogCursor

	// fileMu guards file, and the span of each device.
	fileMu sync.RWMutex
	file   recordFile

	mu      sync.Mutex
	devices map[string]*setDevice
	// present counts the devices that have an inventory, and awaited the devices that are polled
	// and have none yet.
	present, awaited int
	// journal lists the devices in the order in which they were last stored, by Catalog.setVersion.
	journal changefeed.Journal[*setDevice]
	// lastRefused is when a device last found no room, and lastLacking when a device was last found
	// to lack its inventory.
	lastRefused, lastLacking time.Time
	// newestInventory is the time of the newest inventory, in Unix milliseconds.
	newestInventory int64
	// unsavedReadings tells that readings have changed since they were saved.
	unsavedReadings bool
}

// setDevice is what is kept in memory of one device of a set. Times are in Unix milliseconds.
type setDevice struct {
	// span is where the device's record is in the set's file.
	span recordSpan
	// summary is replaced, never changed. It has a Record while the device is in the roster.
	summary *fleetv1.DeviceSummary
	values  []latestValue
	// The first three are copied from the stored record. The others are the times of the device's
	// newest event and newest poll.
	firstReported, labelSince, removedAt, newestEvent, newestPoll int64
	// awaitedAt is about when the device was last polled without having an inventory, or 0.
	awaitedAt int64
}

type latestValue struct {
	name  unique.Handle[string]
	value float64
}

func (d *setDevice) hasInventory() bool { return d.summary.GetInventory() != nil }

// editSummary replaces the device's summary by a shallow copy, and returns the copy, which the
// caller may change until it is published.
func (d *setDevice) editSummary() *fleetv1.DeviceSummary {
	s := d.summary
	d.summary = &fleetv1.DeviceSummary{
		Node: s.Node, Inventory: s.Inventory, Reported: s.Reported, LastSeen: s.LastSeen, Readings: s.Readings,
		Ips: s.Ips, Macs: s.Macs, Unread: s.Unread, Record: s.Record,
	}
	return d.summary
}

// deviceSet returns the set with a key, and creates it if there is none.
func (c *Catalog) deviceSet(key setKey) *deviceSet {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sets[key] == nil {
		c.sets[key] = &deviceSet{
			catalog: c, setKey: key, file: recordFile{path: c.path(key.source, key.lane())},
			devices: map[string]*setDevice{}, copyCursors: map[string]*fleetv1.CatalogCursor{},
		}
	}
	return c.sets[key]
}

// setOf returns the set to which a device with this ID would belong, or nil if there is none.
func (c *Catalog) setOf(id string) *deviceSet {
	source := c.currentRoster().Agentless.Source(id)
	if source == nil || source.GetId() == id || fleet.SourceOf(id) == "" {
		return nil
	}
	return c.deviceSet(keyOf(source))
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

// publish puts a device into the search index, if it is in the roster. The caller holds s.mu.
func (s *deviceSet) publish(d *setDevice) {
	if d.summary.GetRecord() != nil {
		s.catalog.setIndex.Put(d.summary)
	}
}

// applyDeviceSets updates the records of the devices whose rows differ between the current roster
// and the next table.
func (c *Catalog) applyDeviceSets(next *fleet.Agentless) {
	current := c.currentRoster().Agentless
	setFor := func(row *fleetv1.Machine, table *fleet.Agentless) *deviceSet {
		return c.deviceSet(setKey{table.Source(row.GetId()).GetId(), keyOf(row).kind})
	}
	for oldRow, newRow := range next.Changes(current) {
		if oldRow != nil && (newRow == nil || keyOf(oldRow) != keyOf(newRow)) {
			setFor(oldRow, current).setRecord(oldRow.GetId(), nil)
		}
		if newRow != nil {
			setFor(newRow, next).setRecord(newRow.GetId(), recordOf(newRow))
		}
	}
}

// setRecord stores what the roster says of a device. A nil record takes the device out of the
// search index.
func (s *deviceSet) setRecord(id string, record *fleetv1.DeviceRecord) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.ensureDevice(id)
	d.editSummary().Record = record
	if record == nil {
		s.catalog.setIndex.Remove(id)
	}
	s.publish(d)
}

// limit returns how many devices the signed source allows in a set.
func (c *Catalog) limit(s *deviceSet) int {
	return int(c.currentRoster().Machine(s.source).GetPolled().GetMaxDevices())
}

// Admit reserves room for the device of a poll, and reports whether there was any. A device of a
// set that has no inventory yet counts against the source's limit, so that a poller cannot invent
// any number of devices. Devices outside of sets are always admitted.
func (c *Catalog) Admit(id string) bool {
	s := c.setOf(id)
	if s == nil {
		return true
	}
	limit := c.limit(s)
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.devices[id]
	switch {
	case d != nil && d.hasInventory():
		return true
	case d != nil && d.awaitedAt != 0:
		if time.Since(time.UnixMilli(d.awaitedAt)) < lackingAfter {
			return true
		}
		s.lastLacking = time.Now()
	case s.present+s.awaited >= limit, d == nil && len(s.devices) >= maxSetDevices:
		s.lastRefused = time.Now()
		return false
	default:
		s.awaited++
	}
	s.ensureDevice(id).awaitedAt = time.Now().UnixMilli()
	return true
}

// observe records when a device was last heard, and its latest readings. It ignores a poll that is
// not the newest.
func (s *deviceSet) observe(p Poll) {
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
	heard := online || p.QuietMs != nil
	if heard && (at > summary.GetLastSeen() || summary.GetLastSeen() > now) {
		summary.LastSeen = at
	}
	var values []latestValue
	for _, sample := range p.GetSeries() {
		labels := sample.GetLabels()
		isNamedValue := sample.GetName() == series.SensorValue && len(labels) > 1 && labels[0] == "name"
		if isNamedValue && finite(sample.GetValue()) && len(values) < maxLatestValues {
			values = append(values, latestValue{unique.Make(Text(labels[1])), sample.GetValue()})
		}
	}
	// A poller that has just started has no values either, so they end only once the sensor has
	// spoken again without them.
	valuesEnded := online && len(d.values) > 0 && at > summary.GetReadings().GetTime()+peerMargin.Milliseconds()
	if samples := samplesOf(p); len(samples)+len(values) > 0 || valuesEnded {
		summary.Readings = readingsOf(samples, at)
		d.values = values
	}
	s.publish(d)
}

// describedSummary is Summary with the latest values of a sensor.
func (c *Catalog) describedSummary(id string) *fleetv1.DeviceSummary {
	if set := c.setOf(id); set != nil {
		return set.summary(id, true)
	}
	return c.Summary(id)
}

// summary returns the summary of a device, or nil if the device is not in the roster.
func (s *deviceSet) summary(id string, withValues bool) *fleetv1.DeviceSummary {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.devices[id]
	if d == nil || d.summary.GetRecord() == nil {
		return nil
	}
	if !withValues {
		return d.summary
	}
	out := (&setDevice{summary: d.summary}).editSummary()
	out.Readings = d.readings()
	return out
}

// eventsAt is a device, with the time of its newest event.
type eventsAt struct {
	id     string
	newest int64
}

// setDevicesWithEvents returns the devices of a source's set that have events since a time, the
// newest first.
func (c *Catalog) setDevicesWithEvents(source string, since int64) (out []eventsAt) {
	row := c.currentRoster().Machine(fleet.DeviceID(source, ""))
	if !row.GetPolled().GetIsSource() {
		return nil
	}
	s := c.deviceSet(keyOf(row))
	s.mu.Lock()
	for id, d := range s.devices {
		if d.newestEvent != 0 && d.newestEvent >= since && d.summary.GetRecord() != nil {
			out = append(out, eventsAt{id, d.newestEvent})
		}
	}
	s.mu.Unlock()
	slices.SortFunc(out, func(a, b eventsAt) int { return cmp.Or(cmp.Compare(b.newest, a.newest), cmp.Compare(a.id, b.id)) })
	return out
}

// Known is what the catalogue knows of a device in a device set. It must not be changed.
type Known struct {
	// DeviceSummary has no inventory where the device is removed, or has none yet.
	*fleetv1.DeviceSummary
	// First is when the device was first reported, and Named when it was first reported with its
	// present label. Both are in Unix milliseconds.
	First, Named int64
}

// DeviceSetVersion returns a number that grows whenever a device of any device set is stored.
func (c *Catalog) DeviceSetVersion() uint64 { return c.setVersion.Load() }

// KnownSince returns the devices of a set that were stored after a value of DeviceSetVersion.
// source is the device ID that stands for the source. It does no I/O.
func (c *Catalog) KnownSince(source, kind string, version uint64) (out []Known) {
	s := c.deviceSet(setKey{source, kind})
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.journal.Since(version, maxSetDevices) {
		out = append(out, Known{e.Key.summary, e.Key.firstReported, e.Key.labelSince})
	}
	return out
}

// Refused returns when a set last had no room for a device; zero if never since the start.
func (c *Catalog) Refused(source, kind string) time.Time {
	s := c.deviceSet(setKey{source, kind})
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastRefused
}

// prune forgets the devices whose inventory never came, and the removed devices beyond keepGone or
// maxRemovals.
func (s *deviceSet) prune(now time.Time) {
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
		if d.awaitedAt != 0 && time.Since(time.UnixMilli(d.awaitedAt)) > keepAwaited {
			d.awaitedAt = 0
			s.awaited--
		}
		inUse := d.hasInventory() || d.awaitedAt != 0 || d.summary.GetRecord() != nil
		hasRecentEvent := now.Sub(time.UnixMilli(d.newestEvent)) < keepAwaited
		switch {
		case inUse, hasRecentEvent: // it stays
		case now.Sub(time.UnixMilli(d.removedAt)) > keepGone:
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
