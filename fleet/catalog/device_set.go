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
	// maxHeld bounds the devices of one source, with those that are removed or have no inventory yet.
	maxHeld = 1 << 17
	// keepAwaited is how long a device without an inventory is kept after its last poll.
	keepAwaited = time.Hour
	// A device that is polled again after lackingAfter, and still has no inventory, will not get
	// one unasked. Pollers are told so for lackingFor.
	lackingAfter, lackingFor = 30 * time.Second, time.Minute
	// keepRemoved is how many removals a source remembers, each for keepGone at most.
	keepRemoved = 1 << 15
	// maxLatestValues bounds a sensor's latest values. Its series have all of them.
	maxLatestValues = 256
)

// setKey names the devices of a source by the ID that stands for it. Another kind has others.
type setKey struct{ source, kind string }

func keyOf(source *fleetv1.Machine) setKey {
	return setKey{source.GetId(), source.GetPolled().GetRecord().GetKind()}
}

// lane is the name of the set's file, and of its mark in the index.
func (k setKey) lane() fleet.Lane { return fleet.Lane(devicesPrefix + k.kind) }

// deviceSet is the devices of one source that has many. Its locks come in this order, and before Catalog.mu.
type deviceSet struct {
	catalog *Catalog
	setKey
	// copied is how much has been copied from each other controller. Only Run uses it.
	copied map[string]*fleetv1.CatalogCursor

	// files guards file, and the place of each device in it.
	files sync.RWMutex
	file  recordFile

	mu      sync.Mutex
	devices map[string]*heldDevice
	// present counts those that have an inventory, and awaited those that are polled without one.
	present, awaited int
	// journal has the devices that were stored, by Catalog.manyVersion.
	journal changefeed.Journal[*heldDevice]
	// refused is when a device last found no room, and lacking when one was found to lack its inventory.
	refused, lacking time.Time
	// newest is the time of the newest inventory.
	newest int64
	// unsaved tells that readings have changed since they were saved.
	unsaved bool
}

// heldDevice is what is kept in memory of one of many devices.
type heldDevice struct {
	place recordPlace
	// summary is replaced, never changed. It has a record while the device is in the table.
	summary *fleetv1.DeviceSummary
	values  []latestValue
	// The times of its record, of its newest event, and of its newest poll.
	first, named, removed, event, polled int64
	// awaited is about when it was last polled without having an inventory, or 0.
	awaited int64
}

type latestValue struct {
	name  unique.Handle[string]
	value float64
}

func (d *heldDevice) present() bool { return d.summary.GetInventory() != nil }

// revise gives d a copy of its summary, to be changed before it is published.
func (d *heldDevice) revise() *fleetv1.DeviceSummary {
	s := d.summary
	d.summary = &fleetv1.DeviceSummary{
		Node: s.Node, Inventory: s.Inventory, Reported: s.Reported, LastSeen: s.LastSeen, Readings: s.Readings,
		Ips: s.Ips, Macs: s.Macs, Unread: s.Unread, Record: s.Record,
	}
	return d.summary
}

// set gives the devices of a source, new if need be.
func (c *Catalog) set(key setKey) *deviceSet {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sets[key] == nil {
		c.sets[key] = &deviceSet{
			catalog: c, setKey: key, file: recordFile{path: c.path(key.source, key.lane())},
			devices: map[string]*heldDevice{}, copied: map[string]*fleetv1.CatalogCursor{},
		}
	}
	return c.sets[key]
}

// setOf is nil unless an ID can be that of a device of a source with many.
func (c *Catalog) setOf(id string) *deviceSet {
	source := c.currentRoster().Agentless.Source(id)
	if source == nil || source.GetId() == id || fleet.SourceOf(id) == "" {
		return nil
	}
	return c.set(keyOf(source))
}

func (c *Catalog) allSets() []*deviceSet {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.sets))
}

// ensure gives the device with an ID, new if need be. The caller holds s.mu.
func (s *deviceSet) ensure(id string) *heldDevice {
	if s.devices[id] == nil {
		s.devices[id] = &heldDevice{summary: &fleetv1.DeviceSummary{Node: id}}
	}
	return s.devices[id]
}

// publish shows searches a device that is in the table. The caller holds s.mu.
func (s *deviceSet) publish(d *heldDevice) {
	if d.summary.GetRecord() != nil {
		s.catalog.setIndex.Put(d.summary)
	}
}

// applyMany takes over the rows that have changed.
func (c *Catalog) applyDeviceSets(next *fleet.Agentless) {
	for was, is := range next.Changes(c.currentRoster().Agentless) {
		id := cmp.Or(is, was).GetId()
		setFor := func(row *fleetv1.Machine, table *fleet.Agentless) *deviceSet {
			return c.set(setKey{table.Source(id).GetId(), keyOf(row).kind})
		}
		if was != nil && (is == nil || keyOf(was) != keyOf(is)) {
			setFor(was, c.currentRoster().Agentless).list(id, nil)
		}
		if is != nil {
			setFor(is, next).list(id, recordOf(is))
		}
	}
}

// list gives a device its record, or takes that away.
func (s *deviceSet) list(id string, record *fleetv1.DeviceRecord) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.ensure(id)
	d.revise().Record = record
	if record == nil {
		s.catalog.setIndex.Remove(id)
	}
	s.publish(d)
}

// limit is how many devices a source may have.
func (c *Catalog) limit(s *deviceSet) int {
	return int(c.currentRoster().Machine(s.source).GetPolled().GetMaxDevices())
}

// Admit tells whether there is room for the device of a poll. One of many that has no inventory
// yet takes a place within the source's limit, so that a poller cannot invent any number of them.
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
	case d != nil && d.present():
		return true
	case d != nil && d.awaited != 0:
		if time.Since(time.UnixMilli(d.awaited)) < lackingAfter {
			return true
		}
		s.lacking = time.Now()
	case s.present+s.awaited >= limit || d == nil && len(s.devices) >= maxHeld:
		s.refused = time.Now()
		return false
	default:
		s.awaited++
	}
	s.ensure(id).awaited = time.Now().UnixMilli()
	return true
}

// observe notes when a device was heard, and its latest readings.
func (s *deviceSet) observe(p Poll) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.devices[p.GetDevice()]
	at := p.Time.UnixMilli()
	now := time.Now().UnixMilli()
	if d == nil || p.GetState() == agentlessv1.PollState_POLL_STATE_UNSPECIFIED || at <= d.polled && d.polled <= now {
		return
	}
	d.polled, s.unsaved = at, true
	online, summary := p.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE, d.revise()
	if p.QuietMs != nil {
		at -= int64(min(p.GetQuietMs(), uint64(max(at-1, 0))))
	}
	if (online || p.QuietMs != nil) && (at > summary.GetLastSeen() || summary.GetLastSeen() > now) { // the latter after the clock was set back
		summary.LastSeen = at
	}
	var values []latestValue
	for _, one := range p.GetSeries() {
		if l := one.GetLabels(); one.GetName() == series.SensorValue && len(l) > 1 && l[0] == "name" && finite(one.GetValue()) && len(values) < maxLatestValues {
			values = append(values, latestValue{unique.Make(Text(l[1])), one.GetValue()})
		}
	}
	// A poller that has just started has no values either, so they end only once the sensor has
	// spoken again without them.
	ended := online && len(d.values) > 0 && at > summary.GetReadings().GetTime()+peerMargin.Milliseconds()
	if samples := samplesOf(p); len(samples)+len(values) > 0 || ended {
		summary.Readings, d.values = readingsOf(samples, at), values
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
	out := (&heldDevice{summary: d.summary}).revise()
	out.Readings = d.readings()
	return out
}

// eventsAt is a device, with the time of its newest event.
type eventsAt struct {
	id     string
	newest int64
}

// manyWithEvents gives the devices of a source that have events since a time, the newest first.
func (c *Catalog) setDevicesWithEvents(source string, since int64) (out []eventsAt) {
	row := c.currentRoster().Machine(fleet.DeviceID(source, ""))
	if !row.GetPolled().GetIsSource() {
		return nil
	}
	s := c.set(keyOf(row))
	s.mu.Lock()
	for id, d := range s.devices {
		if d.event != 0 && d.event >= since && d.summary.GetRecord() != nil {
			out = append(out, eventsAt{id, d.event})
		}
	}
	s.mu.Unlock()
	slices.SortFunc(out, func(a, b eventsAt) int { return cmp.Or(cmp.Compare(b.newest, a.newest), cmp.Compare(a.id, b.id)) })
	return out
}

// Known is a device of a source with many, as the catalogue knows it. It must not be changed.
type Known struct {
	// DeviceSummary has no inventory where the device is removed, or has none yet.
	*fleetv1.DeviceSummary
	// First is when it was first reported, and Named when first with its present label.
	First, Named int64
}

// ManyVersion grows whenever a device of a source with many is stored.
func (c *Catalog) DeviceSetVersion() uint64 { return c.setVersion.Load() }

// KnownSince gives the devices of a source that were stored after a value of ManyVersion. The
// source is named by the ID that stands for it. It does no I/O.
func (c *Catalog) KnownSince(source, kind string, version uint64) (out []Known) {
	s := c.set(setKey{source, kind})
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.journal.Since(version, maxHeld) {
		out = append(out, Known{e.Key.summary, e.Key.first, e.Key.named})
	}
	return out
}

// Refused is when a source last had no room for a device; zero if never in this run.
func (c *Catalog) Refused(source, kind string) time.Time {
	s := c.set(setKey{source, kind})
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refused
}

// forget drops the devices whose inventory never came, and old removals.
func (s *deviceSet) forget() {
	s.files.Lock()
	defer s.files.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	var removed []*heldDevice
	drop := func(d *heldDevice) {
		delete(s.devices, d.summary.GetNode())
		s.journal.Forget(d)
		s.file.live -= d.place.size
	}
	for _, d := range s.devices {
		if d.awaited != 0 && now.Sub(time.UnixMilli(d.awaited)) > keepAwaited {
			d.awaited = 0
			s.awaited--
		}
		switch {
		case d.present() || d.awaited != 0 || d.summary.GetRecord() != nil || now.Sub(time.UnixMilli(d.event)) < keepAwaited:
		case now.Sub(time.UnixMilli(d.removed)) > keepGone:
			drop(d)
		default:
			removed = append(removed, d)
		}
	}
	slices.SortFunc(removed, func(a, b *heldDevice) int { return cmp.Compare(b.removed, a.removed) })
	for _, d := range removed[min(len(removed), keepRemoved):] {
		drop(d)
	}
}
