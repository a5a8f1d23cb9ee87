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
	// maxSetInventory bounds the inventory of a device in a device set, in bytes.
	maxSetInventory = 64 << 10
	// keepSetEvents is how many events a device in a device set keeps.
	keepSetEvents = 100
)

// recordsOfPolls turns each poll into a partial record, which is then merged with the stored
// record.
func recordsOfPolls(b *fleetv1.Batch, polls []Poll) (records []*fleetv1.CatalogDevice) {
	lastSequence := map[string]uint64{}
	for _, p := range polls {
		nextSequence := func() uint64 {
			lastSequence[p.GetDevice()] = max(p.Sequence<<indexBits, lastSequence[p.GetDevice()]+1)
			return lastSequence[p.GetDevice()]
		}
		d := &fleetv1.CatalogDevice{Id: p.GetDevice()}
		at := p.Time.UnixMilli()
		switch {
		case b.GetLane() == string(fleet.PolledEvents):
			for _, e := range p.GetEvents()[max(0, len(p.GetEvents())-keepSetEvents):] {
				d.Events = append(d.Events, &fleetv1.CatalogEvent{Stream: b.GetStream(), Sequence: nextSequence(), Time: at, Event: e})
			}
		case p.GetGone():
			d.Removed = &fleetv1.CatalogMark{Stream: b.GetStream(), Sequence: nextSequence(), Time: at}
			d.Left = p.GetInventory() != nil
			d.Desired = p.GetInventory()
			d.Key = p.GetInventory().GetOrigin().GetKey()
		default:
			d.Inventory = p.GetInventory()
			d.First = at
			d.Named = at
			d.Mark = &fleetv1.CatalogMark{Stream: b.GetStream(), Sequence: nextSequence(), Time: at}
		}
		records = append(records, d)
	}
	return records
}

// sanitiseRecord cuts a record from a poller or another controller to the bounds, in place. It
// drops an inventory unless the device's ID is derived from the inventory's origin. It reports
// whether anything is left to store.
func sanitiseRecord(d *fleetv1.CatalogDevice) bool {
	d.Inventory = bounded(d.GetInventory(), maxSetInventory)
	d.LastSeen = 0
	d.Desired = desiredOf(bounded(d.GetDesired(), maxSetInventory))
	isOwnKey := func(key string) bool { return key != "" && fleet.DeviceID(fleet.SourceOf(d.GetId()), key) == d.GetId() }
	if d.GetMark() == nil || !isOwnKey(d.GetInventory().GetOrigin().GetKey()) {
		dropInventory(d)
	}
	if !isOwnKey(Text(d.GetKey())) {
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

// isLater reports whether mark a comes after mark b. A nil mark comes before all others.
func isLater(a, b *fleetv1.CatalogMark) bool {
	switch {
	case a == nil || b == nil:
		return a != nil
	case a.GetStream() == b.GetStream():
		return a.GetSequence() > b.GetSequence()
	default:
		return a.GetTime() > b.GetTime() || b.GetTime() > time.Now().UnixMilli() // b is in the future after the clock was set back
	}
}

// mergeRecords returns what two records of a device say together. It leaves stored as it is, but
// may change incoming. Controllers that merge each other's records arrive at the same inventory and
// times, in whatever order.
func mergeRecords(stored, incoming *fleetv1.CatalogDevice) *fleetv1.CatalogDevice {
	merged := proto.CloneOf(stored)
	merged.Id = incoming.GetId()
	if isLater(incoming.GetRemoved(), merged.GetRemoved()) {
		merged.Removed = incoming.GetRemoved()
		merged.Left = incoming.GetLeft()
		if isLater(merged.GetRemoved(), merged.GetMark()) {
			merged.Desired = desiredOf(merged.GetDesired(), merged.GetInventory())
			dropInventory(merged)
		}
	}
	switch {
	case !isLater(incoming.GetMark(), merged.GetRemoved()): // no inventory, or one from before the removal
	case merged.GetInventory() == nil:
		merged.Inventory = incoming.GetInventory()
		merged.Mark = incoming.GetMark()
		merged.First = incoming.GetFirst()
		merged.Named = incoming.GetNamed()
	default:
		mergeInventories(merged, incoming)
	}
	mergeLeft(merged, incoming)
	secret := secretSettings(merged.GetInventory())
	for _, setting := range secret {
		setting.Desired = ""
	}
	events := slices.DeleteFunc(mergeEvents(merged.GetEvents(), incoming.GetEvents()), func(e *fleetv1.CatalogEvent) bool {
		beforeRemoval := !merged.GetLeft() && e.GetTime() < merged.GetRemoved().GetTime()
		aboutSecret := secret[e.GetEvent().GetSubject()] != nil
		return beforeRemoval || aboutSecret
	})
	events = withoutRepeats(events)
	if len(events) > keepSetEvents {
		events = events[:keepSetEvents]
	}
	slices.Reverse(events)
	merged.Events = events
	merged.Key = ""
	if merged.GetInventory() == nil {
		merged.Key = cmp.Or(stored.GetKey(), stored.GetInventory().GetOrigin().GetKey(), incoming.GetKey(), incoming.GetInventory().GetOrigin().GetKey())
	}
	return merged
}

// mergeLeft keeps the desired settings of a sensor that has left, and gives them back when it returns.
func mergeLeft(into, incoming *fleetv1.CatalogDevice) {
	desired := into.GetDesired()
	into.Desired = nil
	if !into.GetLeft() {
		return
	}
	if !isLater(into.GetRemoved(), incoming.GetRemoved()) {
		desired = desiredOf(desired, incoming.GetDesired())
	}
	if into.GetInventory() == nil {
		into.Desired = bounded(desired, maxSetInventory)
	} else {
		source.MergeDesired(into.GetInventory(), desired)
	}
}

// desiredOf returns an inventory with only the desired settings of inventories, or nil if they have
// none.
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

// secretSettings returns the settings that the sensor marks as passwords, by name. Their values may
// have been reported all the same: by an older poller, or before the sensor marked them.
func secretSettings(inv *fleetv1.Inventory) map[string]*fleetv1.Setting {
	secret := map[string]*fleetv1.Setting{}
	for _, setting := range inv.GetSensor().GetSettings() {
		if setting.GetReported() == source.SecretValue {
			secret[setting.GetName()] = setting
		}
	}
	return secret
}

// mergeInventories merges two records that both have an inventory. The later inventory wins, but
// keeps the desired settings of the older, and the earliest times of both.
func mergeInventories(into, incoming *fleetv1.CatalogDevice) {
	older := incoming.GetInventory()
	earliestNamed := min(into.GetNamed(), incoming.GetNamed())
	if isLater(incoming.GetMark(), into.GetMark()) {
		older = into.GetInventory()
		into.Inventory = incoming.GetInventory()
		into.Mark = incoming.GetMark()
		into.Named = incoming.GetNamed()
	}
	into.First = min(into.GetFirst(), incoming.GetFirst())
	if labelOf(older) == labelOf(into.GetInventory()) {
		into.Named = earliestNamed
	}
	source.MergeDesired(into.GetInventory(), older)
	if proto.Size(into.GetInventory()) > 2*maxSetInventory {
		into.Inventory = cmp.Or(bounded(into.GetInventory(), maxSetInventory), older)
	}
}

func labelOf(inv *fleetv1.Inventory) string {
	return identity.Label(cmp.Or(inv.GetOrigin().GetName(), inv.GetOrigin().GetKey()))
}
