package tracker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/catalog"
	"warren/fleet/series"
	"warren/fleet/source"
)

const (
	// setPollLife is how long the poll of a device in a device set is fresh.
	setPollLife = 5 * time.Minute
	// reasonDelayPerDevice, times the size of a set, is the least time between two changes of the
	// reason why the whole set is unknown. The reason can differ from poll to poll, and each change
	// rebuilds every row.
	reasonDelayPerDevice = 3 * time.Millisecond
	// warnFor is how long a source's status says that a device was refused.
	warnFor = 15 * time.Minute
)

// deviceSet is the state of the sensors or virtual machines behind one broker or account.
// Tracker.mu guards it.
type deviceSet struct {
	// limit is how many devices the source allows.
	limit int
	// devices are keyed by ID, and include devices whose polls have come before their inventory.
	devices map[string]*setDevice
	names   nameTable
	// hardware identifies each virtual machine, by its ID.
	hardware map[string]*hardwareIDs
	// dirty has the devices whose rows may be out of date.
	dirty map[*setDevice]bool
	// catalogVersion is the catalogue's DeviceSetVersion up to which changes have been applied.
	catalogVersion uint64
	// inherited is what all rows take from the source's row, and reasonSince when that last
	// changed.
	inherited   inherited
	reasonSince time.Time
	// No poll goes stale before nextExpiry. It is zero before the first poll.
	nextExpiry time.Time
	// states counts the rows by state. omitted is how many devices the poller says that it has left
	// out.
	states  map[string]uint32
	omitted int
	// sharedRecords lets the rows that are built in one update share equal records.
	sharedRecords map[recordKey]*fleetv1.AgentlessRecord
}

// setDevice is one device of a set.
type setDevice struct {
	id string
	// usualName and distinctName are the results of source.DeviceNames. They are empty while the
	// device has no inventory.
	usualName, distinctName   string
	class                     string
	firstReported, labelSince int64
	// poll is the newest poll, and polledAt its time in Unix milliseconds.
	poll     setPoll
	polledAt int64
	// row is the device's row in the table; nil while it has no inventory.
	row *fleetv1.Machine
}

// setPoll is what a poll says of the state of a device in a set.
type setPoll struct {
	state           agentlessv1.PollState
	stopped         bool
	reason, address string
}

// inherited is what the devices of a set take from their source. reason says why they are all
// unknown, and is empty while the source is online.
type inherited struct {
	source          *agentlessv1.Source
	pollers, poller string
	reason          string
}

// recordKey is the fields in which the records of one set's devices differ.
type recordKey struct {
	reason, class, member string
	stopped               bool
}

// forRevision adapts a set, which may be nil, to the next revision of its source, and returns it.
// It returns nil if that revision has no device set, and a new set if the kind has changed. After a
// change of target the devices are mostly the same, but their polls are forgotten.
func (set *deviceSet) forRevision(before, s *agentlessv1.Source) *deviceSet {
	if !source.HasDeviceSet(s) {
		return nil
	}
	if set == nil || before.GetKind() != s.GetKind() {
		set = &deviceSet{devices: map[string]*setDevice{}, names: nameTable{}, hardware: map[string]*hardwareIDs{}, dirty: map[*setDevice]bool{}, states: map[string]uint32{}}
	}
	if before.GetTarget() != s.GetTarget() {
		for _, d := range set.devices {
			d.poll = setPoll{}
			d.polledAt = 0
		}
	}
	set.limit = source.MaxDevices(source.KindOf(s.GetKind()), s)
	return set
}

func (set *deviceSet) ensureDevice(id string) *setDevice {
	if set.devices[id] == nil {
		set.devices[id] = &setDevice{id: id}
	}
	return set.devices[id]
}

// recordPoll records the state of one device, and reports whether the rows or their expiry have to
// be updated.
func (set *deviceSet) recordPoll(reported catalog.Poll, now time.Time) bool {
	if now.Sub(reported.Time) >= setPollLife {
		return false
	}
	d := set.ensureDevice(reported.GetDevice())
	at := reported.Time.UnixMilli()
	if at < d.polledAt && d.polledAt <= now.UnixMilli() { // polledAt is in the future after the clock was set back
		return false
	}
	p := setPoll{state: reported.GetState(), reason: catalog.Text(reported.GetReason()), address: addressOf(reported)}
	p.stopped = reported.GetStopped() && p.state == agentlessv1.PollState_POLL_STATE_OFFLINE
	differs := p != d.poll
	sooner := set.nextExpiry.IsZero() || reported.Time.Add(setPollLife).Before(set.nextExpiry)
	d.poll = p
	d.polledAt = at
	if differs {
		set.dirty[d] = true
	}
	if sooner {
		set.nextExpiry = reported.Time.Add(setPollLife)
	}
	return differs || sooner
}

// recordOmitted reads from a poll of the source itself how many devices the poller has left out.
func (set *deviceSet) recordOmitted(p catalog.Poll) {
	set.omitted = 0
	for _, s := range p.GetSeries() {
		if s.GetName() == series.Omitted && slices.Equal(s.GetLabels(), []string{"kind", "device"}) && s.GetValue() > 0 {
			set.omitted = int(min(s.GetValue(), 1<<30))
		}
	}
}

// updateDeviceSets rebuilds the rows of the device sets that may have changed. The caller holds
// t.mu.
func (t *Tracker) updateDeviceSets(now time.Time) {
	if len(t.setSources) == 0 {
		return
	}
	c := t.storage.Catalog()
	t.setsVersion = c.DeviceSetVersion()
	t.setsChanged = false
	t.setsDue = now.Add(time.Hour)
	var rows []*fleetv1.Machine
	var removed []string
	for id, sourceDevice := range t.setSources {
		set := sourceDevice.set
		if set.inherited.source == nil { // the set is new, and the table may have the rows of the source's former kind
			for row := range t.table.DevicesOfSet(id) {
				removed = append(removed, row.GetId())
			}
		}
		for _, known := range c.KnownSince(sourceDevice.id, sourceDevice.source.GetKind(), set.catalogVersion) {
			hardwareChanged := set.applyKnown(sourceDevice.source.Source, known)
			if hardwareChanged {
				t.virtualVersion++
			}
		}
		set.catalogVersion = t.setsVersion
		retryAt := set.inherit(sourceDevice, now)
		expiresAt := set.expire(now)
		for _, due := range []time.Time{retryAt, expiresAt} {
			if !due.IsZero() && due.Before(t.setsDue) {
				t.setsDue = due
			}
		}
		for d := range set.dirty {
			oldRow := d.row
			switch newRow := set.refreshRow(d, sourceDevice, t.tableTopology.memberOn(d.id), now); {
			case newRow == oldRow:
			case newRow == nil:
				removed = append(removed, d.id)
			default:
				rows = append(rows, newRow)
			}
		}
		if len(set.dirty) > 0 {
			set.dirty = map[*setDevice]bool{}
			set.sharedRecords = nil
		}
	}
	t.table = t.table.With(rows, removed)
}

// applyKnown adds, updates or removes a device by what the catalogue holds of it. It reports
// whether the device's hardware IDs have changed, by which it is paired with a member.
func (set *deviceSet) applyKnown(s *agentlessv1.Source, known catalog.Known) bool {
	d := set.devices[known.GetNode()]
	inv := known.GetInventory()
	if inv == nil && (d == nil || d.usualName == "") {
		return false
	}
	d = set.ensureDevice(known.GetNode())
	var usual, distinct string
	if inv != nil {
		usual, distinct = source.DeviceNames(s, inv.GetOrigin())
	} else {
		delete(set.devices, d.id)
	}
	if usual != d.usualName || known.Named != d.labelSince {
		set.names.remove(d, set.dirty)
		d.usualName = usual
		d.distinctName = distinct
		d.labelSince = known.Named
		set.names.add(d, set.dirty)
	}
	d.class = inv.GetClass()
	d.firstReported = known.First
	set.dirty[d] = true
	before := set.hardware[d.id]
	after := hardwareOfVM(known.DeviceSummary)
	delete(set.hardware, d.id)
	if after != nil {
		set.hardware[d.id] = after
	}
	return !before.equal(after)
}

// inherit takes over the changes of the source's row, and marks all devices dirty if there are any.
// If it puts off a new reason, it returns when to try again, and otherwise the zero time.
func (set *deviceSet) inherit(sourceDevice *device, now time.Time) time.Time {
	record := sourceDevice.row.GetPolled().GetRecord()
	next := inherited{source: sourceDevice.source.Source, pollers: fmt.Sprint(sourceDevice.pollers), poller: record.GetPoller()}
	switch sourceDevice.row.GetPresence() {
	case fleetv1.Presence_PRESENCE_ONLINE:
	case fleetv1.Presence_PRESENCE_OFFLINE:
		next.reason = "its source is offline: " + cmp.Or(record.GetReason(), "it does not answer")
	default:
		next.reason = cmp.Or(record.GetReason(), "its source is not polled")
	}
	if next == set.inherited {
		return time.Time{}
	}
	staysUnknown := next.reason != "" && set.inherited.reason != ""
	sameSourceAndPollers := next.source == set.inherited.source && next.pollers == set.inherited.pollers
	due := set.reasonSince.Add(time.Duration(len(set.devices)) * reasonDelayPerDevice)
	if staysUnknown && sameSourceAndPollers && now.Before(due) {
		return due
	}
	set.inherited = next
	set.reasonSince = now
	for _, d := range set.devices {
		set.dirty[d] = true
	}
	return time.Time{}
}

// expire forgets the polls that have gone stale. It returns when to call it again, or the zero
// time.
func (set *deviceSet) expire(now time.Time) time.Time {
	if set.nextExpiry.IsZero() || now.Before(set.nextExpiry) {
		return set.nextExpiry
	}
	stale := now.Add(-setPollLife).UnixMilli()
	oldest := now.UnixMilli()
	for id, d := range set.devices {
		switch {
		case d.polledAt > stale:
			oldest = min(oldest, d.polledAt)
		case d.usualName == "":
			delete(set.devices, id)
		case d.poll.state != agentlessv1.PollState_POLL_STATE_UNSPECIFIED:
			d.poll = setPoll{reason: "the last poll is too old: its poller no longer reports it", address: d.poll.address}
			set.dirty[d] = true
		}
	}
	set.nextExpiry = time.UnixMilli(max(oldest+setPollLife.Milliseconds(), now.Add(recheckEvery).UnixMilli()))
	return set.nextExpiry
}

// refreshRow brings a device's row and the counts of states up to date, and returns the row. An
// unchanged row keeps its pointer, and a device without an inventory has none. member is the NodeID
// of the member that runs on the device, if any.
func (set *deviceSet) refreshRow(d *setDevice, sourceDevice *device, member string, now time.Time) *fleetv1.Machine {
	oldRow := d.row
	if d.usualName == "" {
		d.row = nil
	} else if fresh := set.newRow(d, sourceDevice, member, now); !sameRow(oldRow, fresh) {
		d.row = fresh
	}
	if oldRow != nil {
		set.states[stateOf(oldRow)]--
	}
	if d.row != nil {
		set.states[stateOf(d.row)]++
	}
	return d.row
}

// newRow builds the row of a device. Since stays as it was while the presence does.
func (set *deviceSet) newRow(d *setDevice, sourceDevice *device, member string, now time.Time) *fleetv1.Machine {
	s := set.inherited.source
	key := recordKey{reason: set.inherited.reason, class: d.class, member: member}
	row := &fleetv1.Machine{
		Id: d.id, Name: set.names.nameOf(d), Role: fleet.RoleAgentless, Tags: s.GetTags(), Site: s.GetSite(), Customer: s.GetCustomer(), Address: d.poll.address,
		Since: max(d.polledAt, sourceDevice.row.GetSince()), Polled: &fleetv1.PolledDevice{EveryMs: s.GetEveryMs(), Pollers: sourceDevice.pollers, Added: d.firstReported},
	}
	switch {
	case key.reason != "":
		row.Since = now.UnixMilli()
	case d.poll.state == agentlessv1.PollState_POLL_STATE_ONLINE:
		row.Presence = fleetv1.Presence_PRESENCE_ONLINE
	case d.poll.state == agentlessv1.PollState_POLL_STATE_OFFLINE:
		row.Presence = fleetv1.Presence_PRESENCE_OFFLINE
		key.reason = d.poll.reason
		key.stopped = d.poll.stopped
	default:
		row.Since = now.UnixMilli()
		key.reason = cmp.Or(d.poll.reason, "waiting for a poll by "+set.inherited.poller)
	}
	if d.row != nil && row.GetPresence() == d.row.GetPresence() {
		row.Since = d.row.GetSince()
	}
	if set.sharedRecords == nil {
		set.sharedRecords = map[recordKey]*fleetv1.AgentlessRecord{}
	}
	if set.sharedRecords[key] == nil {
		set.sharedRecords[key] = &fleetv1.AgentlessRecord{
			Source: s.GetName(), Kind: s.GetKind(), Target: s.GetTarget(), Poller: set.inherited.poller, Actions: source.KindOf(s.GetKind()).GetActions(),
			Reason: key.reason, Class: key.class, Stopped: key.stopped, Member: key.member,
		}
	}
	row.Polled.Record = set.sharedRecords[key]
	return row
}

// sameRow reports whether two rows are equal. It looks first at what differs most often, since
// proto.Equal is slow.
func sameRow(a, b *fleetv1.Machine) bool {
	return a.GetName() == b.GetName() && a.GetPresence() == b.GetPresence() &&
		a.GetPolled().GetRecord().GetReason() == b.GetPolled().GetRecord().GetReason() && proto.Equal(a, b)
}

// stateOf is the key of a row in SourceStatus.states.
func stateOf(row *fleetv1.Machine) string {
	if row.GetPolled().GetRecord().GetStopped() {
		return "stopped"
	}
	return catalog.State(row.GetPresence())
}

// completeStatus adds the counts of the set to the status of its source, and a warning if the limit
// leaves devices out. refused is when the catalogue last had no room for a device.
func (set *deviceSet) completeStatus(status *agentlessv1.SourceStatus, s *agentlessv1.Source, refused time.Time) {
	status.Devices = 0
	status.States = maps.Clone(set.states)
	maps.DeleteFunc(status.States, func(_ string, n uint32) bool { return n == 0 })
	for _, n := range set.states {
		status.Devices += n
	}
	var problem string
	switch {
	case set.omitted > 0:
		problem = fmt.Sprintf("its poller leaves out %d devices", set.omitted)
	case time.Since(refused) < warnFor:
		problem = "devices are left out"
	case int(status.GetDevices()) > set.limit:
		problem = fmt.Sprintf("not all of its %d devices are polled", status.GetDevices())
	default:
		return
	}
	status.Warnings = append(status.Warnings, fmt.Sprintf("%s; it may have %d, which this raises: warren sources set %s --%s N", problem, set.limit, s.GetName(), source.MaxDevicesOption))
}
