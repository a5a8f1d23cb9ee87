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
	// setPollStaleAfter is how long the poll of a device in a device set is fresh.
	setPollStaleAfter = 5 * time.Minute
	// reasonDelayPerDevice limits how often a set changes the reason why all its devices are
	// unknown: the least interval is this delay times the number of devices. The reason can differ
	// from poll to poll, and each change rebuilds every row.
	reasonDelayPerDevice = 3 * time.Millisecond
	// refusalWarningTime is how long a source's status keeps warning that there was no room for a
	// device.
	refusalWarningTime = 15 * time.Minute
)

// deviceSet is the state of the sensors or virtual machines behind one broker or account, which is
// their source. Each device has a row in the controller's table of devices. Tracker.mu guards the
// set.
type deviceSet struct {
	// maxDevices is how many devices the source allows.
	maxDevices int
	// devices are keyed by ID, and include devices whose polls have come before their inventory.
	devices map[string]*setDevice
	names   nameTable
	// hardware maps the ID of each virtual machine to its serial numbers and MAC addresses.
	hardware map[string]*hardwareIDs
	// dirty has the devices whose rows may be out of date.
	dirty map[*setDevice]bool
	// catalogVersion is the catalogue's DeviceSetVersion up to which changes have been applied.
	catalogVersion uint64
	// inherited has the values that all rows take from the source's row. inheritedAt is when they
	// last changed.
	inherited   inheritedFields
	inheritedAt time.Time
	// nextExpiry is the earliest time at which a poll can go stale. It is zero before the first
	// poll.
	nextExpiry time.Time
	// countByState counts the rows in each state. omittedCount is how many devices the poller says
	// that it has left out.
	countByState map[string]uint32
	omittedCount int
	// sharedRecords lets the rows that are built in one update share equal records.
	sharedRecords map[recordKey]*fleetv1.AgentlessRecord
}

// setDevice is one device of a set.
type setDevice struct {
	id string
	// usualName is LABEL.SOURCE. distinctName adds part of the ID, and is used if another device
	// has the usual name. Both are empty while the device has no inventory.
	usualName, distinctName string
	class                   string
	// firstReported is when the device was first reported, and labelSince when it was first
	// reported with its present label. Both are in Unix milliseconds.
	firstReported, labelSince int64
	// poll is the newest poll, and polledAt its time in Unix milliseconds.
	poll     setPoll
	polledAt int64
	// row is the device's row in the table; nil while it has no inventory.
	row *fleetv1.Machine
}

// setPoll is the part of a poll that concerns the state of a device in a set.
type setPoll struct {
	state           agentlessv1.PollState
	stopped         bool
	reason, address string
}

// inheritedFields are the values that the devices of a set take from their source.
type inheritedFields struct {
	source *agentlessv1.Source
	// pollers has the IDs of all pollers as text. poller is the current poller's name.
	pollers, poller string
	// reason says why all devices are unknown. It is empty while the source is online.
	reason string
}

// recordKey has the fields in which the records of one set's devices can differ.
type recordKey struct {
	reason, class, member string
	stopped               bool
}

// forRevision adapts a set, which may be nil, to the next revision of its source, and returns it.
// It returns nil if that revision has no device set, and a new set if the kind has changed. A new
// target usually has the same devices, so the set keeps them and forgets only their polls.
func (set *deviceSet) forRevision(previous, next *agentlessv1.Source) *deviceSet {
	if !source.HasDeviceSet(next) {
		return nil
	}

	if set == nil || previous.GetKind() != next.GetKind() {
		set = &deviceSet{devices: map[string]*setDevice{}, names: nameTable{}, hardware: map[string]*hardwareIDs{}, dirty: map[*setDevice]bool{}, countByState: map[string]uint32{}}
	}
	if previous.GetTarget() != next.GetTarget() {
		for _, d := range set.devices {
			d.poll = setPoll{}
			d.polledAt = 0
		}
	}

	set.maxDevices = source.MaxDevices(source.KindOf(next.GetKind()), next)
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
	if now.Sub(reported.Time) >= setPollStaleAfter {
		return false
	}

	d := set.ensureDevice(reported.GetDevice())
	polledAt := reported.Time.UnixMilli()
	// Ignore an older poll, unless the last one lies in the future because the clock was set back.
	if polledAt < d.polledAt && d.polledAt <= now.UnixMilli() {
		return false
	}

	p := setPoll{state: reported.GetState(), reason: catalog.SanitiseText(reported.GetReason()), address: addressOf(reported)}
	p.stopped = reported.GetStopped() && p.state == agentlessv1.PollState_POLL_STATE_OFFLINE
	changed := p != d.poll
	expiresSooner := set.nextExpiry.IsZero() || reported.Time.Add(setPollStaleAfter).Before(set.nextExpiry)

	d.poll = p
	d.polledAt = polledAt
	if changed {
		set.dirty[d] = true
	}
	if expiresSooner {
		set.nextExpiry = reported.Time.Add(setPollStaleAfter)
	}
	return changed || expiresSooner
}

// recordOmitted reads from a poll of the source itself how many devices the poller has left out.
func (set *deviceSet) recordOmitted(p catalog.Poll) {
	set.omittedCount = 0
	for _, s := range p.GetSeries() {
		if s.GetName() == series.Omitted && slices.Equal(s.GetLabels(), []string{"kind", "device"}) && s.GetValue() > 0 {
			set.omittedCount = int(min(s.GetValue(), 1<<30))
		}
	}
}

// updateDeviceSets rebuilds the rows of the device sets that may have changed. The caller holds
// t.mu.
func (t *Tracker) updateDeviceSets(now time.Time) {
	if len(t.setSources) == 0 {
		return
	}

	catalogue := t.storage.Catalog()
	t.setsVersion = catalogue.DeviceSetVersion()
	t.setsChanged = false
	t.setsDue = now.Add(time.Hour)

	var changedRows []*fleetv1.Machine
	var removedIDs []string
	for id, sourceDevice := range t.setSources {
		set := sourceDevice.set
		// A new set may replace the set of another kind, whose rows are still in the table.
		if set.inherited.source == nil {
			for row := range t.table.DevicesOfSet(id) {
				removedIDs = append(removedIDs, row.GetId())
			}
		}

		// Apply the changes from the catalogue, from the source's own row, and from the passing of
		// time.
		for _, stored := range catalogue.DevicesChangedSince(sourceDevice.id, sourceDevice.source.GetKind(), set.catalogVersion) {
			hardwareChanged := set.applyStored(sourceDevice.source.Source, stored)
			if hardwareChanged {
				t.pairingVersion++
			}
		}
		set.catalogVersion = t.setsVersion

		retryAt := set.inheritFromSource(sourceDevice, now)
		expiresAt := set.expireStalePolls(now)
		for _, due := range []time.Time{retryAt, expiresAt} {
			if !due.IsZero() && due.Before(t.setsDue) {
				t.setsDue = due
			}
		}

		// Rebuild the rows that those changes affect.
		for d := range set.dirty {
			oldRow := d.row
			switch newRow := set.refreshRow(d, sourceDevice, t.tableTopology.memberOn(d.id), now); {
			// The row is unchanged.
			case newRow == oldRow:
			case newRow == nil:
				removedIDs = append(removedIDs, d.id)
			default:
				changedRows = append(changedRows, newRow)
			}
		}
		if len(set.dirty) > 0 {
			set.dirty = map[*setDevice]bool{}
			set.sharedRecords = nil
		}
	}

	t.table = t.table.WithChanges(changedRows, removedIDs)
}

// applyStored adds, updates or removes a device, to match its entry in the catalogue. An entry
// without an inventory removes the device. applyStored reports whether the device's hardware IDs
// have changed, by which a virtual machine is paired with the member that runs on it.
func (set *deviceSet) applyStored(s *agentlessv1.Source, stored catalog.KnownDevice) bool {
	d := set.devices[stored.GetNode()]
	inv := stored.GetInventory()
	// There is nothing to remove, since the device has never had an inventory here.
	if inv == nil && (d == nil || d.usualName == "") {
		return false
	}

	d = set.ensureDevice(stored.GetNode())
	var usual, distinct string
	if inv != nil {
		usual, distinct = source.DeviceNames(s, inv.GetOrigin())
	} else {
		delete(set.devices, d.id)
	}

	if usual != d.usualName || stored.LabelSince != d.labelSince {
		set.names.remove(d, set.dirty)
		d.usualName = usual
		d.distinctName = distinct
		d.labelSince = stored.LabelSince
		set.names.add(d, set.dirty)
	}

	d.class = inv.GetClass()
	d.firstReported = stored.FirstReported
	set.dirty[d] = true

	before := set.hardware[d.id]
	after := hardwareOfVM(stored.DeviceSummary)
	delete(set.hardware, d.id)
	if after != nil {
		set.hardware[d.id] = after
	}
	return !before.equal(after)
}

// inheritFromSource updates set.inherited from the source's row, and marks all devices dirty if
// that changes anything. It may postpone a new reason (see reasonDelayPerDevice). It then returns
// when to try again, and otherwise the zero time.
func (set *deviceSet) inheritFromSource(sourceDevice *device, now time.Time) time.Time {
	record := sourceDevice.row.GetPolled().GetRecord()
	next := inheritedFields{source: sourceDevice.source.Source, pollers: fmt.Sprint(sourceDevice.pollers), poller: record.GetPoller()}
	switch sourceDevice.row.GetPresence() {
	// An online source gives no reason, so each device has the state of its own poll.
	case fleetv1.Presence_PRESENCE_ONLINE:
	case fleetv1.Presence_PRESENCE_OFFLINE:
		next.reason = "its source is offline: " + cmp.Or(record.GetReason(), "it does not answer")
	default:
		next.reason = cmp.Or(record.GetReason(), "its source is not polled")
	}
	if next == set.inherited {
		return time.Time{}
	}

	// Postpone the change if the devices only go from one reason for being unknown to another.
	staysUnknown := next.reason != "" && set.inherited.reason != ""
	sameSourceAndPollers := next.source == set.inherited.source && next.pollers == set.inherited.pollers
	due := set.inheritedAt.Add(time.Duration(len(set.devices)) * reasonDelayPerDevice)
	if staysUnknown && sameSourceAndPollers && now.Before(due) {
		return due
	}

	set.inherited = next
	set.inheritedAt = now
	for _, d := range set.devices {
		set.dirty[d] = true
	}
	return time.Time{}
}

// expireStalePolls forgets the polls that have gone stale. It returns when to call it again, or the
// zero time if there has been no poll.
func (set *deviceSet) expireStalePolls(now time.Time) time.Time {
	if set.nextExpiry.IsZero() || now.Before(set.nextExpiry) {
		return set.nextExpiry
	}

	staleBefore := now.Add(-setPollStaleAfter).UnixMilli()
	oldest := now.UnixMilli()
	for id, d := range set.devices {
		switch {
		case d.polledAt > staleBefore:
			oldest = min(oldest, d.polledAt)
		// The device never got an inventory.
		case d.usualName == "":
			delete(set.devices, id)
		case d.poll.state != agentlessv1.PollState_POLL_STATE_UNSPECIFIED:
			d.poll = setPoll{reason: "the last poll is too old: its poller no longer reports it", address: d.poll.address}
			set.dirty[d] = true
		}
	}

	set.nextExpiry = time.UnixMilli(max(oldest+setPollStaleAfter.Milliseconds(), now.Add(recheckInterval).UnixMilli()))
	return set.nextExpiry
}

// refreshRow updates a device's row and the counts of states, and returns the row. An unchanged row
// keeps its pointer. A device without an inventory has no row. member is the NodeID of the member
// that runs on the device, if any.
func (set *deviceSet) refreshRow(d *setDevice, sourceDevice *device, member string, now time.Time) *fleetv1.Machine {
	oldRow := d.row
	if d.usualName == "" {
		d.row = nil
	} else if rebuilt := set.newRow(d, sourceDevice, member, now); !sameRow(oldRow, rebuilt) {
		d.row = rebuilt
	}

	if oldRow != nil {
		set.countByState[stateOf(oldRow)]--
	}
	if d.row != nil {
		set.countByState[stateOf(d.row)]++
	}
	return d.row
}

// newRow builds the row of a device. The row's Since changes only when its Presence does.
func (set *deviceSet) newRow(d *setDevice, sourceDevice *device, member string, now time.Time) *fleetv1.Machine {
	s := set.inherited.source
	key := recordKey{reason: set.inherited.reason, class: d.class, member: member}
	row := &fleetv1.Machine{
		Id: d.id, Name: set.names.nameOf(d), Role: fleet.RoleAgentless, Tags: s.GetTags(), Site: s.GetSite(), Customer: s.GetCustomer(), Address: d.poll.address,
		Since: max(d.polledAt, sourceDevice.row.GetSince()), Polled: &fleetv1.PolledDevice{EveryMs: s.GetEveryMs(), Pollers: sourceDevice.pollers, Added: d.firstReported},
	}

	switch {
	// The source is not online, so the device is unknown whatever its last poll says.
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

// sameRow reports whether two rows are equal. It first compares the fields that differ most often,
// since proto.Equal is slow.
func sameRow(a, b *fleetv1.Machine) bool {
	return a.GetName() == b.GetName() && a.GetPresence() == b.GetPresence() &&
		a.GetPolled().GetRecord().GetReason() == b.GetPolled().GetRecord().GetReason() && proto.Equal(a, b)
}

// stateOf returns a row's state, as a key of SourceStatus.States.
func stateOf(row *fleetv1.Machine) string {
	if row.GetPolled().GetRecord().GetStopped() {
		return "stopped"
	}
	return catalog.FormatPresence(row.GetPresence())
}

// completeStatus adds the counts of the set to the status of its source, and a warning if
// maxDevices leaves devices out. lastRefusal is when the catalogue last had no room for a device.
func (set *deviceSet) completeStatus(status *agentlessv1.SourceStatus, s *agentlessv1.Source, lastRefusal time.Time) {
	status.Devices = 0
	status.States = maps.Clone(set.countByState)
	maps.DeleteFunc(status.States, func(_ string, n uint32) bool { return n == 0 })
	for _, n := range set.countByState {
		status.Devices += n
	}

	var problem string
	switch {
	case set.omittedCount > 0:
		problem = fmt.Sprintf("its poller leaves out %d devices", set.omittedCount)
	case time.Since(lastRefusal) < refusalWarningTime:
		problem = "devices are left out"
	case int(status.GetDevices()) > set.maxDevices:
		problem = fmt.Sprintf("not all of its %d devices are polled", status.GetDevices())
	default:
		return
	}
	status.Warnings = append(status.Warnings, fmt.Sprintf("%s; it may have %d, which this raises: warren sources set %s --%s N", problem, set.maxDevices, s.GetName(), source.MaxDevicesOption))
}
