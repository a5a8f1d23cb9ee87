package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/internal/wire"
	"warren/fleet/series"
	"warren/internal/rpc"
)

const (
	// minReadingInterval is the shortest time between two updates of the latest readings of a
	// device without an agent. Each update makes every technician's node fetch the device's summary
	// again.
	minReadingInterval = 10 * time.Second
	// duplicateWindow is how far apart two pollers' times for the same event may be.
	duplicateWindow = 30 * time.Second
	// eventIndexBits is the number of low bits of an event's sequence number that hold the event's
	// index within its entry. The other bits hold the entry's sequence number, which counts
	// microseconds and so leaves room for them.
	eventIndexBits = 12
)

// Poll is the result of one poll of a device without an agent, as a poller has reported it.
type Poll struct {
	*agentlessv1.Poll
	// Sequence is the sequence number of the poll's entry in its batch.
	Sequence uint64
	Time     time.Time
}

// FormatPresence returns the word that lists show for a presence.
func FormatPresence(p fleetv1.Presence) string {
	switch p {
	case fleetv1.Presence_PRESENCE_ONLINE:
		return "online"
	case fleetv1.Presence_PRESENCE_OFFLINE:
		return "offline"
	default:
		return "unknown"
	}
}

// recordOf builds the record of a device without an agent from its roster row.
func recordOf(m *fleetv1.Machine) *fleetv1.DeviceRecord {
	r := &fleetv1.DeviceRecord{
		Id: m.GetId(), Name: m.GetName(), Role: m.GetRole(), Tags: m.GetTags(), Site: m.GetSite(), Customer: m.GetCustomer(), Ownership: "managed",
		Online: m.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE, State: FormatPresence(m.GetPresence()),
		Joined: m.GetPolled().GetAdded(), Agentless: m.GetPolled().GetRecord(),
	}
	if m.GetAddress() != "" {
		r.Addresses = []string{m.GetAddress()}
	}
	return r
}

// RecordPoll records when a polled device last answered, and its latest readings.
func (c *Catalog) RecordPoll(p Poll) {
	if set := c.setOf(p.GetDevice()); set != nil {
		set.recordPoll(p)
	} else if m, _ := c.findMachine(p.GetDevice()); m != nil && p.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE {
		c.recordSeen(m, p.Time.UnixMilli(), readingsOf(samplesOf(p), p.Time.UnixMilli()), minReadingInterval)
	}
}

// samplesOf returns those samples of a poll that a summary's latest readings are made from.
func samplesOf(p Poll) (samples []fleet.Sample) {
	for _, s := range p.GetSeries() {
		switch s.GetName() {
		case series.CPUUsed, series.MemoryUsed, series.MemoryAvailable, series.Load5, series.DiskSize, series.DiskUsed, series.DiskFree, series.Battery:
			sample := fleet.Sample{Name: s.GetName(), Value: s.GetValue()}
			if labels := s.GetLabels(); len(labels) > 1 {
				sample.LabelValue = SanitiseText(labels[1])
			}
			if isFinite(sample.Value) {
				samples = append(samples, sample)
			}
		}
	}
	return samples
}

// InventoryVersion returns a number that grows whenever an inventory is stored. Inventories in
// device sets do not count; see DeviceSetVersion.
func (c *Catalog) InventoryVersion() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.inventoryVersion
}

// Summary returns the summary of a member or a device without an agent, or nil. It must not be
// changed.
func (c *Catalog) Summary(id string) *fleetv1.DeviceSummary {
	if set := c.setOf(id); set != nil {
		return set.deviceSummary(id, false)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.machines[id]; m != nil {
		return m.summary
	}
	return nil
}

// ReadInventory reads a device's inventory from the disk, without its packages. It returns nil if
// there is none.
func (c *Catalog) ReadInventory(id string) (*fleetv1.Inventory, error) {
	stored, err := c.readLane(id, fleet.Inventory)
	return stored.GetInventory(), err
}

// DeliverPolled stores the inventories or events of a poller's batch. polls holds the batch's
// entries that the caller has decoded and accepted, in order.
func (c *Catalog) DeliverPolled(b *fleetv1.Batch, polls []Poll) (*fleetv1.Receipt, error) {
	poller, _ := c.findMachine(b.GetNode())
	lane := fleet.Lane(b.GetLane())
	switch {
	// A poller must be a known member. Only the ID of a device without an agent names a source.
	case poller == nil || fleet.SourceOf(b.GetNode()) != "":
		return nil, rpc.Refuse(connect.CodeUnavailable, "again in a moment", "this controller does not know the machine yet")
	case lane != fleet.PolledInventories && lane != fleet.PolledEvents:
		return nil, rpc.Refuse(connect.CodeUnimplemented, "upgrade this controller", "there is no lane %.40q", lane)
	}

	sequence, err := c.storePolls(poller, b, polls)
	if err != nil {
		return nil, rpc.Refuse(connect.CodeUnavailable, "make room on the controller's disk", "the controller cannot store the %s: %w", lane, err)
	}
	return &fleetv1.Receipt{Sequence: sequence}, nil
}

// storePolls stores the polls that are new, and then the mark of the poller's lane. It returns the
// last sequence number that is stored.
func (c *Catalog) storePolls(poller *machine, b *fleetv1.Batch, polls []Poll) (sequence uint64, err error) {
	poller.fileMu.Lock()
	defer poller.fileMu.Unlock()

	stored, err := c.readLane(b.GetNode(), fleet.Lane(b.GetLane()))
	if err != nil {
		return 0, err
	}
	if stored.GetMark().GetStream() == b.GetStream() {
		sequence = stored.GetMark().GetSequence()
	}
	entries := b.GetEntries()
	if len(entries) == 0 || entries[len(entries)-1].GetSequence() <= sequence {
		return sequence, nil
	}

	// Group the polls that are not stored yet by their device set or device.
	byDevice := map[string][]Poll{}
	bySet := map[*deviceSet][]Poll{}
	for _, p := range polls {
		switch set := c.setOf(p.GetDevice()); {
		// This poll is stored already.
		case p.Sequence <= sequence:
		case set != nil:
			bySet[set] = append(bySet[set], p)
		default:
			byDevice[p.GetDevice()] = append(byDevice[p.GetDevice()], p)
		}
	}

	for set, polls := range bySet {
		if err := set.storeRecords(recordsOfPolls(b, polls), c.deviceLimit(set)); err != nil {
			return 0, err
		}
	}
	for id, polls := range byDevice {
		if err := c.storeDevicePolls(id, b, polls); err != nil {
			return 0, err
		}
	}

	mark := &fleetv1.CatalogMark{Stream: b.GetStream(), Sequence: entries[len(entries)-1].GetSequence()}
	return mark.GetSequence(), c.writeFile(c.lanePath(b.GetNode(), fleet.Lane(b.GetLane())), &fleetv1.CatalogLane{Mark: mark})
}

// storeDevicePolls stores the polls of one device that is in no device set. It writes each of the
// device's files at most once, and can safely be repeated after a crash.
func (c *Catalog) storeDevicePolls(id string, b *fleetv1.Batch, polls []Poll) error {
	m, row := c.findMachine(id)
	if row.GetPolled() == nil {
		return nil
	}
	m.fileMu.Lock()
	defer m.fileMu.Unlock()

	var events []*fleetv1.CatalogEvent
	// appendEvents numbers and sanitises the events of one poll. It takes only the last ones that
	// fit into eventIndexBits.
	appendEvents := func(p Poll, newEvents []*fleetv1.Event) {
		for _, e := range newEvents[max(0, len(newEvents)-1<<eventIndexBits):] {
			sequence := p.Sequence << eventIndexBits
			if len(events) > 0 {
				sequence = max(sequence, events[len(events)-1].GetSequence()+1)
			}
			sanitiseMessage(e.ProtoReflect())
			if e.GetKind() != "" {
				events = append(events, &fleetv1.CatalogEvent{Stream: b.GetStream(), Sequence: sequence, Time: p.Time.UnixMilli(), Event: e})
			}
		}
	}

	// current is the device's newest inventory so far. It stays nil for a batch of events. next is
	// the inventory to store, if any.
	var current, next *fleetv1.CatalogLane
	if b.GetLane() == string(fleet.PolledInventories) {
		var err error
		if current, err = c.readLane(id, fleet.Inventory); err != nil {
			return err
		}
	}

	for _, p := range polls {
		if current == nil {
			appendEvents(p, p.GetEvents())
		} else if inv := fitInventory(p.GetInventory(), maxBody); replacesInventory(p, inv, b.GetStream(), current) {
			appendEvents(p, hardwareChanges(current.GetInventory(), inv))
			next = &fleetv1.CatalogLane{Mark: &fleetv1.CatalogMark{Stream: b.GetStream(), Sequence: p.Sequence, Time: p.Time.UnixMilli()}, Inventory: inv}
			current = next
		}
	}

	if len(events) > 0 {
		if err := c.addEvents(m, id, &fleetv1.CatalogMark{Stream: b.GetStream(), Sequence: events[len(events)-1].GetSequence()}, &fleetv1.CatalogLane{Events: events}); err != nil {
			return err
		}
	}
	if next == nil {
		return nil
	}
	return c.storeLane(m, id, fleet.Inventory, next)
}

// replacesInventory reports whether inv, the inventory of poll p, is newer than the stored
// inventory and should replace it. A poller that has never reached a device reports nothing but the
// device's class. Such an inventory never replaces a fuller one.
func replacesInventory(p Poll, inv *fleetv1.Inventory, stream uint64, stored *fleetv1.CatalogLane) bool {
	hasOnlyClass := func(i *fleetv1.Inventory) bool { return proto.Equal(i, &fleetv1.Inventory{Class: i.GetClass()}) }
	switch mark := stored.GetMark(); {
	case inv == nil, hasOnlyClass(inv) && stored.GetInventory() != nil && !hasOnlyClass(stored.GetInventory()):
		return false
	case mark.GetStream() == stream:
		return p.Sequence >= mark.GetSequence()
	default:
		// A stored time lies in the future after the clock was set back. Any inventory then
		// replaces it.
		return p.Time.UnixMilli() > mark.GetTime() || mark.GetTime() > time.Now().UnixMilli()
	}
}

// fitInventory sanitises a poller's inventory, and cuts it in place to at most maxBytes and
// maxValues. It halves the longest list as often as needed, and notes the cuts in inv.Unread. It
// returns nil if inv cannot be made to fit.
func fitInventory(inv *fleetv1.Inventory, maxBytes int) *fleetv1.Inventory {
	if inv == nil {
		return nil
	}

	inv.Sharing = fleetv1.Sharing_SHARING_UNSPECIFIED
	inv.Packages = nil
	inv.Class = cmp.Or(inv.GetClass(), "other")
	sanitiseMessage(inv.ProtoReflect())

	cutByField := map[string]int{}
	for {
		body, err := proto.Marshal(inv)
		if err == nil && len(body) <= maxBytes && wire.CountValues(body, inv.ProtoReflect().Descriptor()) <= maxValues {
			break
		}

		// Find the field whose lists have the most elements in total.
		lists := map[string][]truncatable{}
		collectLists(inv.ProtoReflect(), lists)
		longest := ""
		longestLen := 0
		for _, name := range slices.Sorted(maps.Keys(lists)) {
			n := 0
			for _, list := range lists[name] {
				n += list.Len()
			}
			if n > longestLen {
				longest = name
				longestLen = n
			}
		}
		if longestLen == 0 {
			return nil
		}

		for _, list := range lists[longest] {
			cutByField[longest] += list.Len() - list.Len()/2
			list.Truncate(list.Len() / 2)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(cutByField)) {
		inv.Unread = append(inv.Unread, &fleetv1.UnreadSection{
			Section: name, Cause: "failed", Reason: fmt.Sprintf("%d entries were left out, since the inventory is larger than controllers keep", cutByField[name]),
		})
	}
	return inv
}

// truncatable is a protobuf list or map that can be shortened.
type truncatable interface {
	Len() int
	Truncate(int)
}

// sortedMap treats a protobuf map with string keys as a list in the order of its keys.
type sortedMap struct{ protoreflect.Map }

func (m sortedMap) Truncate(n int) {
	for _, key := range m.sortedKeys()[n:] {
		m.Clear(protoreflect.ValueOfString(key).MapKey())
	}
}

func (m sortedMap) sortedKeys() (out []string) {
	m.Range(func(key protoreflect.MapKey, _ protoreflect.Value) bool {
		out = append(out, key.String())
		return true
	})
	slices.Sort(out)
	return out
}

// collectLists adds all lists and maps within m to into, by the name of their field.
func collectLists(m protoreflect.Message, into map[string][]truncatable) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsMap():
			into[string(f.Name())] = append(into[string(f.Name())], sortedMap{v.Map()})
		case f.IsList():
			into[string(f.Name())] = append(into[string(f.Name())], v.List())
			for i := 0; f.Message() != nil && i < v.List().Len(); i++ {
				collectLists(v.List().Get(i).Message(), into)
			}
		case f.Message() != nil:
			collectLists(v.Message(), into)
		}
		return true
	})
}

// hardwareChanges returns an event for each hardware field that differs between two inventories of
// a device without an agent. The events are worded like a member's. An empty field is not a change,
// because the poller may just have failed to read it.
func hardwareChanges(before, after *fleetv1.Inventory) (out []*fleetv1.Event) {
	oldHardware := before.GetHardware()
	newHardware := after.GetHardware()
	// Each triple is a field's name, its old value and its new value.
	for _, c := range [][3]string{
		{"model", oldHardware.GetModel(), newHardware.GetModel()}, {"serial number", oldHardware.GetSerial(), newHardware.GetSerial()}, {"firmware", oldHardware.GetFirmware(), newHardware.GetFirmware()},
	} {
		if c[1] != c[2] && c[1] != "" && c[2] != "" {
			out = append(out, &fleetv1.Event{Kind: "hardware.changed", Subject: c[0], Before: c[1], After: c[2], Summary: c[0] + " " + c[1] + " -> " + c[2]})
		}
	}
	return out
}

// dropDuplicateEvents removes the copies of events that several pollers have reported. events must
// be sorted newest first. If equal events are within duplicateWindow, it keeps those of the lowest
// stream, so that all controllers keep the same ones.
//
// Each poller reads the entries of a server's log again, so equal "log" events are duplicates
// however far apart they are. Only the oldest is kept.
func dropDuplicateEvents(events []*fleetv1.CatalogEvent) []*fleetv1.CatalogEvent {
	byContent := map[[6]string][]*fleetv1.CatalogEvent{}
	for _, stored := range events {
		e := stored.GetEvent()
		key := [6]string{e.GetKind(), e.GetSubject(), e.GetBefore(), e.GetAfter(), e.GetSummary(), e.GetSeverity()}
		byContent[key] = append(byContent[key], stored)
	}

	isDuplicate := map[*fleetv1.CatalogEvent]bool{}
	for _, group := range byContent {
		if group[0].GetEvent().GetKind() == "log" {
			for _, e := range group[:len(group)-1] {
				isDuplicate[e] = true
			}
			continue
		}

		for range 2 { // Walk the group twice, first towards the past and then towards the present.
			nearestTime := map[uint64]int64{} // by stream
			for _, e := range group {
				for stream, at := range nearestTime {
					isDuplicate[e] = isDuplicate[e] || stream < e.GetStream() && max(at-e.GetTime(), e.GetTime()-at) <= duplicateWindow.Milliseconds()
				}
				nearestTime[e.GetStream()] = e.GetTime()
			}
			slices.Reverse(group)
		}
	}
	return slices.DeleteFunc(events, func(e *fleetv1.CatalogEvent) bool { return isDuplicate[e] })
}
