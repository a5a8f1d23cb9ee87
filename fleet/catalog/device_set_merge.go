package catalog

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/source"
	"warren/mesh/identity"
)

const (
	// maxManyInventory bounds the inventory of one of many devices, in bytes.
	maxSetInventory = 64 << 10
	// keepManyEvents is how many events one of many devices keeps.
	keepSetEvents = 100
)

// reportsOf makes a record of each poll, to be merged with what is held.
func reportsOf(b *fleetv1.Batch, polls []Poll) (out []*fleetv1.CatalogDevice) {
	last := map[string]uint64{}
	for _, p := range polls {
		next := func() uint64 {
			last[p.GetDevice()] = max(p.Sequence<<indexBits, last[p.GetDevice()]+1)
			return last[p.GetDevice()]
		}
		d, at := &fleetv1.CatalogDevice{Id: p.GetDevice()}, p.Time.UnixMilli()
		switch {
		case b.GetLane() == string(fleet.PolledEvents):
			for _, e := range p.GetEvents()[max(0, len(p.GetEvents())-keepSetEvents):] {
				d.Events = append(d.Events, &fleetv1.CatalogEvent{Stream: b.GetStream(), Sequence: next(), Time: at, Event: e})
			}
		case p.GetGone():
			d.Removed = &fleetv1.CatalogMark{Stream: b.GetStream(), Sequence: next(), Time: at}
			d.Left = p.GetInventory() != nil
			d.Desired = p.GetInventory()
			d.Key = p.GetInventory().GetOrigin().GetKey()
		default:
			d.Inventory = p.GetInventory()
			d.First = at
			d.Named = at
			d.Mark = &fleetv1.CatalogMark{Stream: b.GetStream(), Sequence: next(), Time: at}
		}
		out = append(out, d)
	}
	return out
}

// clean brings a record from outside within the bounds. An inventory counts only for the device
// whose ID is made of its origin. It tells whether anything is left.
func clean(d *fleetv1.CatalogDevice) bool {
	d.Inventory, d.LastSeen = bounded(d.GetInventory(), maxSetInventory), 0
	d.Desired = desiredOf(bounded(d.GetDesired(), maxSetInventory))
	own := func(key string) bool { return key != "" && fleet.DeviceID(fleet.SourceOf(d.GetId()), key) == d.GetId() }
	if d.GetMark() == nil || !own(d.GetInventory().GetOrigin().GetKey()) {
		dropInventory(d)
	}
	if !own(Text(d.GetKey())) {
		d.Key = ""
	}
	if sensor := d.GetInventory().GetSensor(); sensor != nil {
		slices.SortStableFunc(sensor.Settings, func(a, b *fleetv1.Setting) int { return strings.Compare(a.GetName(), b.GetName()) })
		sensor.Settings = slices.CompactFunc(sensor.Settings, func(a, b *fleetv1.Setting) bool { return a.GetName() == b.GetName() })
	}
	d.Events = slices.DeleteFunc(d.Events, func(e *fleetv1.CatalogEvent) bool {
		sanitise(e.GetEvent().ProtoReflect())
		return e.GetEvent().GetKind() == ""
	})
	return d.GetInventory() != nil || d.GetRemoved() != nil || len(d.GetEvents()) > 0
}

func dropInventory(d *fleetv1.CatalogDevice) {
	d.Inventory = nil
	d.Mark = nil
	d.First = 0
	d.Named = 0
}

// later tells whether a mark comes after another. Either may be nil, which comes before all.
func later(a, b *fleetv1.CatalogMark) bool {
	switch {
	case a == nil || b == nil:
		return a != nil
	case a.GetStream() == b.GetStream():
		return a.GetSequence() > b.GetSequence()
	default:
		return a.GetTime() > b.GetTime() || b.GetTime() > time.Now().UnixMilli() // the latter after the clock was set back
	}
}

// merge gives what two records of a device say together. It changes only news. Controllers that
// merge each other's records come to the same inventory and times, in whatever order.
func merge(held, news *fleetv1.CatalogDevice) *fleetv1.CatalogDevice {
	out := proto.CloneOf(held)
	out.Id = news.GetId()
	if later(news.GetRemoved(), out.GetRemoved()) {
		out.Removed = news.GetRemoved()
		out.Left = news.GetLeft()
		if later(out.GetRemoved(), out.GetMark()) {
			out.Desired = desiredOf(out.GetDesired(), out.GetInventory())
			dropInventory(out)
		}
	}
	switch {
	case !later(news.GetMark(), out.GetRemoved()):
	case out.GetInventory() == nil:
		out.Inventory = news.GetInventory()
		out.Mark = news.GetMark()
		out.First = news.GetFirst()
		out.Named = news.GetNamed()
	default:
		mergeInventories(out, news)
	}
	mergeLeft(out, news)
	secret := secretSettings(out.GetInventory())
	for _, setting := range secret {
		setting.Desired = ""
	}
	events := slices.DeleteFunc(mergeEvents(out.GetEvents(), news.GetEvents()), func(e *fleetv1.CatalogEvent) bool {
		return !out.GetLeft() && e.GetTime() < out.GetRemoved().GetTime() || secret[e.GetEvent().GetSubject()] != nil
	})
	if events = withoutRepeats(events); len(events) > keepSetEvents {
		events = events[:keepSetEvents]
	}
	slices.Reverse(events)
	out.Events = events
	out.Key = ""
	if out.GetInventory() == nil {
		out.Key = cmp.Or(held.GetKey(), held.GetInventory().GetOrigin().GetKey(), news.GetKey(), news.GetInventory().GetOrigin().GetKey())
	}
	return out
}

// mergeLeft keeps the desired settings of a sensor that has left, and gives them back when it returns.
func mergeLeft(into, news *fleetv1.CatalogDevice) {
	desired := into.GetDesired()
	into.Desired = nil
	if !into.GetLeft() {
		return
	}
	if !later(into.GetRemoved(), news.GetRemoved()) {
		desired = desiredOf(desired, news.GetDesired())
	}
	if into.GetInventory() == nil {
		into.Desired = bounded(desired, maxSetInventory)
	} else {
		source.MergeDesired(into.GetInventory(), desired)
	}
}

// desiredOf returns an inventory with only the desired settings of some others, or nil if they have none.
func desiredOf(inventories ...*fleetv1.Inventory) *fleetv1.Inventory {
	all := &fleetv1.Inventory{Sensor: &fleetv1.Sensor{}}
	for _, inv := range inventories {
		source.MergeDesired(all, inv)
	}
	if len(all.GetSensor().GetSettings()) == 0 {
		return nil
	}
	return &fleetv1.Inventory{Sensor: all.GetSensor()}
}

// secretSettings returns those that the sensor marks as passwords, by name. An older poller may
// have reported their values, and so may any before the sensor marked them.
func secretSettings(inv *fleetv1.Inventory) map[string]*fleetv1.Setting {
	secret := map[string]*fleetv1.Setting{}
	for _, setting := range inv.GetSensor().GetSettings() {
		if setting.GetReported() == source.SecretValue {
			secret[setting.GetName()] = setting
		}
	}
	return secret
}

func mergeInventories(into, news *fleetv1.CatalogDevice) {
	older, named := news.GetInventory(), min(into.GetNamed(), news.GetNamed())
	if later(news.GetMark(), into.GetMark()) {
		older = into.GetInventory()
		into.Inventory = news.GetInventory()
		into.Mark = news.GetMark()
		into.Named = news.GetNamed()
	}
	into.First = min(into.GetFirst(), news.GetFirst())
	if labelOf(older) == labelOf(into.GetInventory()) {
		into.Named = named
	}
	source.MergeDesired(into.GetInventory(), older)
	if proto.Size(into.GetInventory()) > 2*maxSetInventory {
		into.Inventory = cmp.Or(bounded(into.GetInventory(), maxSetInventory), older)
	}
}

func labelOf(inv *fleetv1.Inventory) string {
	return identity.Label(cmp.Or(inv.GetOrigin().GetName(), inv.GetOrigin().GetKey()))
}
