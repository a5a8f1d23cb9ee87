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
	// manyLife is how long the poll of one of many devices is fresh.
	setPollLife = 5 * time.Minute
	// reasonCost is how long each device delays another reason for which all are unknown. A
	// reason can differ from poll to poll, and changes every row.
	reasonCost = 3 * time.Millisecond
	// warnFor is how long a source's status says that a device was refused.
	warnFor = 15 * time.Minute
)

// many is the devices of a source that has many. Tracker.mu guards it.
type deviceSet struct {
	limit int
	// devices include those whose polls have come before their inventory.
	devices map[string]*setDevice
	names   names
	// claims are those of the virtual machines, by ID.
	claims map[string]*claim
	// changed are those whose rows may be wrong.
	changed map[*setDevice]bool
	// version is the catalogue's, up to which the devices are known here.
	version uint64
	// inherited is what all rows have of the source's, and reasonSince when it got its reason.
	inherited   inherited
	reasonSince time.Time
	// No poll goes stale before expires.
	expires time.Time
	// states counts the rows. omitted is how many devices the poller says that it has left out.
	states  map[string]uint32
	omitted int
	// records are those that rows share.
	records map[ownRecord]*fleetv1.AgentlessRecord
}

// oneOfMany is a device of such a source.
type setDevice struct {
	id string
	// usual and distinct are its two names. They are empty while it has no inventory.
	usual, distinct string
	class           string
	first, named    int64
	// The newest poll, and its time in Unix milliseconds.
	polled setPoll
	time   int64
	shown  *fleetv1.Machine
}

type setPoll struct {
	state           agentlessv1.PollState
	stopped         bool
	reason, address string
}

// inherited is what the devices take from their source. reason is empty while that is online.
type inherited struct {
	source          *agentlessv1.Source
	pollers, poller string
	reason          string
}

// ownRecord is what tells the records of one source's devices apart.
type ownRecord struct {
	reason, class, member string
	stopped               bool
}

// revised is m, which may be nil, for the next revision of a source. The devices of another kind
// are others. Those at another target are mostly the same, but nothing is known of their states.
func (m *deviceSet) revised(before, s *agentlessv1.Source) *deviceSet {
	if !source.HasDeviceSet(s) {
		return nil
	}
	if m == nil || before.GetKind() != s.GetKind() {
		m = &deviceSet{devices: map[string]*setDevice{}, names: names{}, claims: map[string]*claim{}, changed: map[*setDevice]bool{}, states: map[string]uint32{}}
	}
	if before.GetTarget() != s.GetTarget() {
		for _, d := range m.devices {
			d.polled, d.time = setPoll{}, 0
		}
	}
	m.limit = source.MaxDevices(source.KindOf(s.GetKind()), s)
	return m
}

func (m *deviceSet) ensure(id string) *setDevice {
	if m.devices[id] == nil {
		m.devices[id] = &setDevice{id: id}
	}
	return m.devices[id]
}

// note takes in the state of a poll, and tells whether the table has to be looked over.
func (m *deviceSet) note(from catalog.Poll, now time.Time) bool {
	if now.Sub(from.Time) >= setPollLife {
		return false
	}
	d, at := m.ensure(from.GetDevice()), from.Time.UnixMilli()
	if at < d.time && d.time <= now.UnixMilli() { // the latter unless the clock was set back
		return false
	}
	p := setPoll{state: from.GetState(), reason: catalog.Text(from.GetReason()), address: addressOf(from)}
	p.stopped = from.GetStopped() && p.state == agentlessv1.PollState_POLL_STATE_OFFLINE
	differs, sooner := p != d.polled, m.expires.IsZero() || from.Time.Add(setPollLife).Before(m.expires)
	d.polled = p
	d.time = at
	if differs {
		m.changed[d] = true
	}
	if sooner {
		m.expires = from.Time.Add(setPollLife)
	}
	return differs || sooner
}

// noteOmitted takes in a poll of the source itself.
func (m *deviceSet) noteOmitted(p catalog.Poll) {
	m.omitted = 0
	for _, s := range p.GetSeries() {
		if s.GetName() == series.Omitted && slices.Equal(s.GetLabels(), []string{"kind", "device"}) && s.GetValue() > 0 {
			m.omitted = int(min(s.GetValue(), 1<<30))
		}
	}
}

// updateMany makes the rows anew that may have changed. The caller holds t.mu.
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
	for id, d := range t.setSources {
		m := d.set
		if m.inherited.source == nil { // the table may have those of another kind
			for row := range t.table.DevicesOfSet(id) {
				removed = append(removed, row.GetId())
			}
		}
		for _, known := range c.KnownSince(d.id, d.source.GetKind(), m.version) {
			if m.learn(d.source.Source, known) {
				t.virtualVersion++
			}
		}
		m.version = t.setsVersion
		for _, due := range []time.Time{m.inherit(d, now), m.expire(now)} {
			if !due.IsZero() && due.Before(t.setsDue) {
				t.setsDue = due
			}
		}
		for one := range m.changed {
			was := one.shown
			switch is := m.show(one, d, t.links.member(one.id), now); {
			case is == was:
			case is == nil:
				removed = append(removed, one.id)
			default:
				rows = append(rows, is)
			}
		}
		if len(m.changed) > 0 {
			m.changed, m.records = map[*setDevice]bool{}, nil
		}
	}
	t.table = t.table.With(rows, removed)
}

// learn takes in what the catalogue holds of a device, and tells whether links may have changed.
func (m *deviceSet) learn(s *agentlessv1.Source, known catalog.Known) bool {
	d, inv := m.devices[known.GetNode()], known.GetInventory()
	if inv == nil && (d == nil || d.usual == "") {
		return false
	}
	d = m.ensure(known.GetNode())
	var usual, distinct string
	if inv != nil {
		usual, distinct = source.DeviceNames(s, inv.GetOrigin())
	} else {
		delete(m.devices, d.id)
	}
	if usual != d.usual || known.Named != d.named {
		m.names.remove(d, m.changed)
		d.usual = usual
		d.distinct = distinct
		d.named = known.Named
		m.names.add(d, m.changed)
	}
	d.class = inv.GetClass()
	d.first = known.First
	m.changed[d] = true
	before, after := m.claims[d.id], virtualClaim(known.DeviceSummary)
	delete(m.claims, d.id)
	if after != nil {
		m.claims[d.id] = after
	}
	return !before.equal(after)
}

// inherit takes over what has changed in the source's row. It gives when to try again, or zero.
func (m *deviceSet) inherit(d *device, now time.Time) time.Time {
	record := d.shown.GetPolled().GetRecord()
	next := inherited{source: d.source.Source, pollers: fmt.Sprint(d.pollers), poller: record.GetPoller()}
	switch d.shown.GetPresence() {
	case fleetv1.Presence_PRESENCE_ONLINE:
	case fleetv1.Presence_PRESENCE_OFFLINE:
		next.reason = "its source is offline: " + cmp.Or(record.GetReason(), "it does not answer")
	default:
		next.reason = cmp.Or(record.GetReason(), "its source is not polled")
	}
	if next == m.inherited {
		return time.Time{}
	}
	if due := m.reasonSince.Add(time.Duration(len(m.devices)) * reasonCost); next.reason != "" && m.inherited.reason != "" && next.source == m.inherited.source && next.pollers == m.inherited.pollers && now.Before(due) {
		return due
	}
	m.inherited, m.reasonSince = next, now
	for _, one := range m.devices {
		m.changed[one] = true
	}
	return time.Time{}
}

// expire forgets the polls that have gone stale. It gives when to look again, or zero.
func (m *deviceSet) expire(now time.Time) time.Time {
	if m.expires.IsZero() || now.Before(m.expires) {
		return m.expires
	}
	stale, oldest := now.Add(-setPollLife).UnixMilli(), now.UnixMilli()
	for id, d := range m.devices {
		switch {
		case d.time > stale:
			oldest = min(oldest, d.time)
		case d.usual == "":
			delete(m.devices, id)
		case d.polled.state != agentlessv1.PollState_POLL_STATE_UNSPECIFIED:
			d.polled, m.changed[d] = setPoll{reason: "the last poll is too old: its poller no longer reports it", address: d.polled.address}, true
		}
	}
	m.expires = time.UnixMilli(max(oldest+setPollLife.Milliseconds(), now.Add(lookAgain).UnixMilli()))
	return m.expires
}

// show makes a device's row anew if it differs, and gives it. One without an inventory has none.
func (m *deviceSet) show(d *setDevice, of *device, member string, now time.Time) *fleetv1.Machine {
	was := d.shown
	if d.usual == "" {
		d.shown = nil
	} else if is := m.row(d, of, member, now); !sameRow(was, is) {
		d.shown = is
	}
	if was != nil {
		m.states[stateOf(was)]--
	}
	if d.shown != nil {
		m.states[stateOf(d.shown)]++
	}
	return d.shown
}

func (m *deviceSet) row(d *setDevice, of *device, member string, now time.Time) *fleetv1.Machine {
	s, own := m.inherited.source, ownRecord{reason: m.inherited.reason, class: d.class, member: member}
	row := &fleetv1.Machine{
		Id: d.id, Name: m.names.of(d), Role: fleet.RoleAgentless, Tags: s.GetTags(), Site: s.GetSite(), Customer: s.GetCustomer(), Address: d.polled.address,
		Since: max(d.time, of.shown.GetSince()), Polled: &fleetv1.PolledDevice{EveryMs: s.GetEveryMs(), Pollers: of.pollers, Added: d.first},
	}
	switch {
	case own.reason != "":
		row.Since = now.UnixMilli()
	case d.polled.state == agentlessv1.PollState_POLL_STATE_ONLINE:
		row.Presence = fleetv1.Presence_PRESENCE_ONLINE
	case d.polled.state == agentlessv1.PollState_POLL_STATE_OFFLINE:
		row.Presence = fleetv1.Presence_PRESENCE_OFFLINE
		own.reason = d.polled.reason
		own.stopped = d.polled.stopped
	default:
		row.Since, own.reason = now.UnixMilli(), cmp.Or(d.polled.reason, "waiting for a poll by "+m.inherited.poller)
	}
	if d.shown != nil && row.GetPresence() == d.shown.GetPresence() {
		row.Since = d.shown.GetSince()
	}
	if m.records == nil {
		m.records = map[ownRecord]*fleetv1.AgentlessRecord{}
	}
	if m.records[own] == nil {
		m.records[own] = &fleetv1.AgentlessRecord{
			Source: s.GetName(), Kind: s.GetKind(), Target: s.GetTarget(), Poller: m.inherited.poller, Actions: source.KindOf(s.GetKind()).GetActions(),
			Reason: own.reason, Class: own.class, Stopped: own.stopped, Member: own.member,
		}
	}
	row.Polled.Record = m.records[own]
	return row
}

// sameRow looks first at what differs most often, since proto.Equal is slow.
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

// describe completes the status of the source, which last refused a device at some time.
func (m *deviceSet) describe(status *agentlessv1.SourceStatus, s *agentlessv1.Source, refused time.Time) {
	status.Devices, status.States = 0, maps.Clone(m.states)
	maps.DeleteFunc(status.States, func(_ string, n uint32) bool { return n == 0 })
	for _, n := range m.states {
		status.Devices += n
	}
	var what string
	switch {
	case m.omitted > 0:
		what = fmt.Sprintf("its poller leaves out %d devices", m.omitted)
	case time.Since(refused) < warnFor:
		what = "devices are left out"
	case int(status.GetDevices()) > m.limit:
		what = fmt.Sprintf("not all of its %d devices are polled", status.GetDevices())
	default:
		return
	}
	status.Warnings = append(status.Warnings, fmt.Sprintf("%s; it may have %d, which this raises: warren sources set %s --%s N", what, m.limit, s.GetName(), source.MaxDevicesOption))
}
