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
	// readEvery is how often the latest readings of a device without an agent are replaced at
	// most, since every technician's node then fetches its summary.
	readEvery = 10 * time.Second
	// sameWithin is how far apart two pollers may date one event.
	sameWithin = 30 * time.Second
	// indexBits number the events of one device within an entry. Sequence numbers count
	// microseconds, which leaves these bits free.
	indexBits = 12
)

// Poll is a poll of a device without an agent, from one of its pollers.
type Poll struct {
	*agentlessv1.Poll
	// Sequence is the sequence number of the poll's entry in its batch.
	Sequence uint64
	Time     time.Time
}

// State is a presence as lists show it.
func State(p fleetv1.Presence) string {
	switch p {
	case fleetv1.Presence_PRESENCE_ONLINE:
		return "online"
	case fleetv1.Presence_PRESENCE_OFFLINE:
		return "offline"
	default:
		return "unknown"
	}
}

func recordOf(m *fleetv1.Machine) *fleetv1.DeviceRecord {
	r := &fleetv1.DeviceRecord{
		Id: m.GetId(), Name: m.GetName(), Role: m.GetRole(), Tags: m.GetTags(), Site: m.GetSite(), Customer: m.GetCustomer(), Ownership: "managed",
		Online: m.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE, State: State(m.GetPresence()),
		Joined: m.GetPolled().GetAdded(), Agentless: m.GetPolled().GetRecord(),
	}
	if m.GetAddress() != "" {
		r.Addresses = []string{m.GetAddress()}
	}
	return r
}

// Observe notes when a device has answered, and its latest readings.
func (c *Catalog) Observe(p Poll) {
	if set := c.setOf(p.GetDevice()); set != nil {
		set.observe(p)
	} else if m, _ := c.member(p.GetDevice()); m != nil && p.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE {
		c.observe(m, p.Time.UnixMilli(), readingsOf(samplesOf(p), p.Time.UnixMilli()), readEvery)
	}
}

// samplesOf returns the series of a poll that make its latest readings.
func samplesOf(p Poll) (samples []fleet.Sample) {
	for _, s := range p.GetSeries() {
		switch s.GetName() {
		case series.CPUUsed, series.MemoryUsed, series.MemoryAvailable, series.Load5, series.DiskSize, series.DiskUsed, series.DiskFree, series.Battery:
			sample := fleet.Sample{Name: s.GetName(), Value: s.GetValue()}
			if labels := s.GetLabels(); len(labels) > 1 {
				sample.Thing = Text(labels[1])
			}
			if finite(sample.Value) {
				samples = append(samples, sample)
			}
		}
	}
	return samples
}

// Inventories changes whenever an inventory is stored, other than one in a device set.
func (c *Catalog) Inventories() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.inventories
}

// Summary returns the summary of a member or a device without an agent, or nil. It must not be
// changed.
func (c *Catalog) Summary(id string) *fleetv1.DeviceSummary {
	if set := c.setOf(id); set != nil {
		return set.summary(id, false)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.machines[id]; m != nil {
		return m.summary
	}
	return nil
}

// ReadInventory reads an inventory from the disk, without its packages. It is nil where there is none.
func (c *Catalog) ReadInventory(id string) (*fleetv1.Inventory, error) {
	held, err := c.read(id, fleet.Inventory)
	return held.GetInventory(), err
}

// DeliverPolled stores the inventories and events of a poller's batch. polls has the batch's
// entries that the caller has accepted, in order.
func (c *Catalog) DeliverPolled(b *fleetv1.Batch, polls []Poll) (*fleetv1.Receipt, error) {
	poller, _ := c.member(b.GetNode())
	lane := fleet.Lane(b.GetLane())
	switch {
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

func (c *Catalog) storePolls(poller *machine, b *fleetv1.Batch, polls []Poll) (sequence uint64, err error) {
	poller.files.Lock()
	defer poller.files.Unlock()
	held, err := c.read(b.GetNode(), fleet.Lane(b.GetLane()))
	if err != nil {
		return 0, err
	}
	if held.GetMark().GetStream() == b.GetStream() {
		sequence = held.GetMark().GetSequence()
	}
	entries := b.GetEntries()
	if len(entries) == 0 || entries[len(entries)-1].GetSequence() <= sequence {
		return sequence, nil
	}
	byDevice := map[string][]Poll{}
	bySet := map[*deviceSet][]Poll{}
	for _, p := range polls {
		switch set := c.setOf(p.GetDevice()); {
		case p.Sequence <= sequence:
		case set != nil:
			bySet[set] = append(bySet[set], p)
		default:
			byDevice[p.GetDevice()] = append(byDevice[p.GetDevice()], p)
		}
	}
	for set, polls := range bySet {
		if err := set.update(recordsOfPolls(b, polls), c.limit(set)); err != nil {
			return 0, err
		}
	}
	for id, polls := range byDevice {
		if err := c.storeDevice(id, b, polls); err != nil {
			return 0, err
		}
	}
	mark := &fleetv1.CatalogMark{Stream: b.GetStream(), Sequence: entries[len(entries)-1].GetSequence()}
	return mark.GetSequence(), c.writeFile(c.path(b.GetNode(), fleet.Lane(b.GetLane())), &fleetv1.CatalogLane{Mark: mark})
}

// storeDevice writes each file of a device once. After a crash it can be repeated.
func (c *Catalog) storeDevice(id string, b *fleetv1.Batch, polls []Poll) error {
	m, listed := c.member(id)
	if listed.GetPolled() == nil {
		return nil
	}
	m.files.Lock()
	defer m.files.Unlock()
	var events []*fleetv1.CatalogEvent
	add := func(p Poll, found []*fleetv1.Event) {
		for _, e := range found[max(0, len(found)-1<<indexBits):] {
			sequence := p.Sequence << indexBits
			if len(events) > 0 {
				sequence = max(sequence, events[len(events)-1].GetSequence()+1)
			}
			sanitise(e.ProtoReflect())
			if e.GetKind() != "" {
				events = append(events, &fleetv1.CatalogEvent{Stream: b.GetStream(), Sequence: sequence, Time: p.Time.UnixMilli(), Event: e})
			}
		}
	}
	var held, next *fleetv1.CatalogLane
	if b.GetLane() == string(fleet.PolledInventories) {
		var err error
		if held, err = c.read(id, fleet.Inventory); err != nil {
			return err
		}
	}
	for _, p := range polls {
		if held == nil {
			add(p, p.GetEvents())
		} else if inv := bounded(p.GetInventory(), maxBody); replaces(p, inv, b.GetStream(), held) {
			add(p, changes(held.GetInventory(), inv))
			next = &fleetv1.CatalogLane{Mark: &fleetv1.CatalogMark{Stream: b.GetStream(), Sequence: p.Sequence, Time: p.Time.UnixMilli()}, Inventory: inv}
			held = next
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
	return c.store(m, id, fleet.Inventory, next)
}

// replaces reports whether the inventory of a poll is newer than the one held. A poller
// that has never reached a device knows only the class of its kind.
func replaces(p Poll, inv *fleetv1.Inventory, stream uint64, held *fleetv1.CatalogLane) bool {
	bare := func(i *fleetv1.Inventory) bool { return proto.Equal(i, &fleetv1.Inventory{Class: i.GetClass()}) }
	switch mark := held.GetMark(); {
	case inv == nil, bare(inv) && held.GetInventory() != nil && !bare(held.GetInventory()):
		return false
	case mark.GetStream() == stream:
		return p.Sequence >= mark.GetSequence()
	default:
		return p.Time.UnixMilli() > mark.GetTime() || mark.GetTime() > time.Now().UnixMilli() // the latter after the clock was set back
	}
}

// bounded makes a poller's inventory fit the bounds and a size in bytes, by halving its longest
// list as often as it takes, and notes that in it. It gives nil for one that cannot be made to fit.
func bounded(inv *fleetv1.Inventory, size int) *fleetv1.Inventory {
	if inv == nil {
		return nil
	}
	inv.Sharing = fleetv1.Sharing_SHARING_UNSPECIFIED
	inv.Packages = nil
	inv.Class = cmp.Or(inv.GetClass(), "other")
	sanitise(inv.ProtoReflect())
	cut := map[string]int{}
	for {
		body, err := proto.Marshal(inv)
		if err == nil && len(body) <= size && wire.CountValues(body, inv.ProtoReflect().Descriptor()) <= maxValues {
			break
		}
		lists := map[string][]shortened{}
		collectLists(inv.ProtoReflect(), lists)
		longest := ""
		length := 0
		for _, name := range slices.Sorted(maps.Keys(lists)) {
			n := 0
			for _, list := range lists[name] {
				n += list.Len()
			}
			if n > length {
				longest = name
				length = n
			}
		}
		if length == 0 {
			return nil
		}
		for _, list := range lists[longest] {
			cut[longest] += list.Len() - list.Len()/2
			list.Truncate(list.Len() / 2)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(cut)) {
		inv.Unread = append(inv.Unread, &fleetv1.UnreadSection{
			Section: name, Cause: "failed", Reason: fmt.Sprintf("%d entries were left out, since the inventory is larger than controllers keep", cut[name]),
		})
	}
	return inv
}

// shortened is a list or a map.
type shortened interface {
	Len() int
	Truncate(int)
}

// sortedMap is a map as the list of its keys, which are text.
type sortedMap struct{ protoreflect.Map }

func (m sortedMap) Truncate(n int) {
	for _, key := range m.keys()[n:] {
		m.Clear(protoreflect.ValueOfString(key).MapKey())
	}
}

func (m sortedMap) keys() (out []string) {
	m.Range(func(key protoreflect.MapKey, _ protoreflect.Value) bool {
		out = append(out, key.String())
		return true
	})
	slices.Sort(out)
	return out
}

// collectLists finds the lists and maps within m, by the name of their field.
func collectLists(m protoreflect.Message, into map[string][]shortened) {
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

// changes are the events between two inventories of a device without an agent, worded as a
// member's are. What one of them lacks may only not have been read.
func changes(before, after *fleetv1.Inventory) (out []*fleetv1.Event) {
	was := before.GetHardware()
	is := after.GetHardware()
	for _, c := range [][3]string{
		{"model", was.GetModel(), is.GetModel()}, {"serial number", was.GetSerial(), is.GetSerial()}, {"firmware", was.GetFirmware(), is.GetFirmware()},
	} {
		if c[1] != c[2] && c[1] != "" && c[2] != "" {
			out = append(out, &fleetv1.Event{Kind: "hardware.changed", Subject: c[0], Before: c[1], After: c[2], Summary: c[0] + " " + c[1] + " -> " + c[2]})
		}
	}
	return out
}

// withoutRepeats takes events with the newest first. Of equal ones that several pollers have
// reported at about the same time it keeps those of the lowest stream, so that all controllers
// keep the same. An entry of a server's log is read again by each poller, and counts once.
func withoutRepeats(events []*fleetv1.CatalogEvent) []*fleetv1.CatalogEvent {
	equal := map[[6]string][]*fleetv1.CatalogEvent{}
	for _, dated := range events {
		e := dated.GetEvent()
		key := [6]string{e.GetKind(), e.GetSubject(), e.GetBefore(), e.GetAfter(), e.GetSummary(), e.GetSeverity()}
		equal[key] = append(equal[key], dated)
	}
	repeats := map[*fleetv1.CatalogEvent]bool{}
	for _, same := range equal {
		if same[0].GetEvent().GetKind() == "log" {
			for _, e := range same[:len(same)-1] {
				repeats[e] = true
			}
			continue
		}
		for range 2 { // towards the past, and then towards the present
			last := map[uint64]int64{} // the nearest time in each stream
			for _, e := range same {
				for stream, at := range last {
					repeats[e] = repeats[e] || stream < e.GetStream() && max(at-e.GetTime(), e.GetTime()-at) <= sameWithin.Milliseconds()
				}
				last[e.GetStream()] = e.GetTime()
			}
			slices.Reverse(same)
		}
	}
	return slices.DeleteFunc(events, func(e *fleetv1.CatalogEvent) bool { return repeats[e] })
}
