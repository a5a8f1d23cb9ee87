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
	// maxSetEvents is how many events are kept of a device in a device set.
	maxSetEvents = 100
)

// recordsOfPolls turns each poll into a partial record, which holds the poll's events, a removal or
// an inventory. The caller merges these with the stored records.
func recordsOfPolls(b *fleetv1.Batch, polls []Poll) (records []*fleetv1.CatalogDevice) {
	lastSequence := map[string]uint64{}
	for _, p := range polls {
		// One entry can yield several events or marks for a device, so each gets a sequence number
		// of its own; see eventIndexBits.
		nextSequence := func() uint64 {
			lastSequence[p.GetDevice()] = max(p.Sequence<<eventIndexBits, lastSequence[p.GetDevice()]+1)
			return lastSequence[p.GetDevice()]
		}

		d := &fleetv1.CatalogDevice{Id: p.GetDevice()}
		at := p.Time.UnixMilli()
		switch {
		case b.GetLane() == string(fleet.PolledEvents):
			for _, e := range p.GetEvents()[max(0, len(p.GetEvents())-maxSetEvents):] {
				d.Events = append(d.Events, &fleetv1.CatalogEvent{Stream: b.GetStream(), Sequence: nextSequence(), Time: at, Event: e})
			}
		// The device is gone. If the poll still has an inventory, the device has only left its
		// source and may return, so its desired settings are kept.
		case p.GetGone():
			d.Removed = &fleetv1.CatalogMark{Stream: b.GetStream(), Sequence: nextSequence(), Time: at}
			d.Left = p.GetInventory() != nil
			d.Desired = p.GetInventory()
			d.Key = p.GetInventory().GetOrigin().GetKey()
		default:
			// First is when the device was first reported, and Named is when it was first reported
			// with its present label.
			d.Inventory = p.GetInventory()
			d.First = at
			d.Named = at
			d.Mark = &fleetv1.CatalogMark{Stream: b.GetStream(), Sequence: nextSequence(), Time: at}
		}
		records = append(records, d)
	}
	return records
}

// sanitiseRecord cuts a record from a poller or another controller down to the limits, in place. It
// drops the inventory unless the device's ID is derived from the inventory's origin key. It reports
// whether anything is left to store.
func sanitiseRecord(d *fleetv1.CatalogDevice) bool {
	d.Inventory = fitInventory(d.GetInventory(), maxSetInventory)
	d.LastSeen = 0
	d.Desired = desiredSettingsOf(fitInventory(d.GetDesired(), maxSetInventory))

	isOwnKey := func(key string) bool { return key != "" && fleet.DeviceID(fleet.SourceOf(d.GetId()), key) == d.GetId() }
	if d.GetMark() == nil || !isOwnKey(d.GetInventory().GetOrigin().GetKey()) {
		dropInventory(d)
	}
	if !isOwnKey(SanitiseText(d.GetKey())) {
		d.Key = ""
	}

	if sensor := d.GetInventory().GetSensor(); sensor != nil {
		slices.SortStableFunc(sensor.Settings, func(a, b *fleetv1.Setting) int { return strings.Compare(a.GetName(), b.GetName()) })
		sensor.Settings = slices.CompactFunc(sensor.Settings, func(a, b *fleetv1.Setting) bool { return a.GetName() == b.GetName() })
	}

	d.Events = slices.DeleteFunc(d.Events, func(e *fleetv1.CatalogEvent) bool {
		sanitiseMessage(e.GetEvent().ProtoReflect())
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
		// The second condition holds after the clock was set back, when b's time lies in the
		// future.
		return a.GetTime() > b.GetTime() || b.GetTime() > time.Now().UnixMilli()
	}
}

// mergeRecords combines two records of one device into a new record. It leaves stored as it is, but
// may change incoming. Controllers that merge each other's records arrive at the same inventory and
// times, in whatever order they merge.
func mergeRecords(stored, incoming *fleetv1.CatalogDevice) *fleetv1.CatalogDevice {
	merged := proto.CloneOf(stored)
	merged.Id = incoming.GetId()

	// The later removal wins, and drops an inventory that is older than it.
	if isLater(incoming.GetRemoved(), merged.GetRemoved()) {
		merged.Removed = incoming.GetRemoved()
		merged.Left = incoming.GetLeft()
		if isLater(merged.GetRemoved(), merged.GetMark()) {
			merged.Desired = desiredSettingsOf(merged.GetDesired(), merged.GetInventory())
			dropInventory(merged)
		}
	}

	switch {
	case !isLater(incoming.GetMark(), merged.GetRemoved()):
		// incoming has no inventory, or one from before the removal.
	case merged.GetInventory() == nil:
		merged.Inventory = incoming.GetInventory()
		merged.Mark = incoming.GetMark()
		merged.First = incoming.GetFirst()
		merged.Named = incoming.GetNamed()
	default:
		mergeInventories(merged, incoming)
	}
	mergeDesiredOfDeparted(merged, incoming)

	// Keep passwords out of the desired settings and the events.
	secrets := secretSettings(merged.GetInventory())
	for _, setting := range secrets {
		setting.Desired = ""
	}

	events := slices.DeleteFunc(mergeEvents(merged.GetEvents(), incoming.GetEvents()), func(e *fleetv1.CatalogEvent) bool {
		beforeRemoval := !merged.GetLeft() && e.GetTime() < merged.GetRemoved().GetTime()
		aboutSecret := secrets[e.GetEvent().GetSubject()] != nil
		return beforeRemoval || aboutSecret
	})
	events = dropDuplicateEvents(events)
	if len(events) > maxSetEvents {
		events = events[:maxSetEvents]
	}
	slices.Reverse(events)
	merged.Events = events

	// A record without an inventory needs its own copy of the origin key, so that Recall can name
	// the removed device to pollers.
	merged.Key = ""
	if merged.GetInventory() == nil {
		merged.Key = cmp.Or(stored.GetKey(), stored.GetInventory().GetOrigin().GetKey(), incoming.GetKey(), incoming.GetInventory().GetOrigin().GetKey())
	}
	return merged
}

// mergeDesiredOfDeparted preserves the desired settings of a sensor that has left its source and
// may return. While the sensor is away they are kept in into.Desired. When it returns, they are
// merged into its inventory.
func mergeDesiredOfDeparted(into, incoming *fleetv1.CatalogDevice) {
	desired := into.GetDesired()
	into.Desired = nil
	if !into.GetLeft() {
		return
	}

	// The incoming desired settings count only if they come with a removal that is not older than
	// the one in force.
	if !isLater(into.GetRemoved(), incoming.GetRemoved()) {
		desired = desiredSettingsOf(desired, incoming.GetDesired())
	}
	if into.GetInventory() == nil {
		into.Desired = fitInventory(desired, maxSetInventory)
	} else {
		source.MergeDesired(into.GetInventory(), desired)
	}
}

// desiredSettingsOf returns a new inventory that holds only the desired sensor settings of the
// given inventories. It returns nil if they have none.
func desiredSettingsOf(inventories ...*fleetv1.Inventory) *fleetv1.Inventory {
	all := &fleetv1.Inventory{Sensor: &fleetv1.Sensor{}}
	for _, inv := range inventories {
		source.MergeDesired(all, inv)
	}
	if len(all.GetSensor().GetSettings()) == 0 {
		return nil
	}
	return &fleetv1.Inventory{Sensor: all.GetSensor()}
}

// secretSettings returns the settings that the sensor marks as passwords, by name. Earlier reports
// may still have contained their values, if they came from an older poller or before the sensor
// marked them.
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
// takes over the desired settings of the older one. First becomes the earlier of the two times, and
// so does Named if the device's label is unchanged.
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
		into.Inventory = cmp.Or(fitInventory(into.GetInventory(), maxSetInventory), older)
	}
}

func labelOf(inv *fleetv1.Inventory) string {
	return identity.Label(cmp.Or(inv.GetOrigin().GetName(), inv.GetOrigin().GetKey()))
}
