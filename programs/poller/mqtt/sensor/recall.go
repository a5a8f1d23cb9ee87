package sensor

import (
	"slices"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/source"
	"warren/programs/poller/kind"
)

// Recall merges a controller's record of a sensor into the table, as kind.DeviceSet specifies.
// Anything that this poller has heard itself takes precedence over the record.
func (t *Table) Recall(known *agentlessv1.KnownDevice) {
	inv := known.GetInventory()
	key := inv.GetOrigin().GetKey()
	s := t.sensors[key]

	// A sensor that is gone has left if its record still has an inventory, and was removed
	// otherwise.
	if known.GetGone() && inv.GetSensor() != nil {
		t.recallDeparted(key, inv.GetSensor())
		return
	}
	if known.GetGone() {
		delete(t.departed, key)
		// A removed sensor stays listed only if this poller has had a live message about it.
		if s == nil {
			t.markRemoved(key)
		} else if !s.seenLive {
			t.Remove(key)
		}
		return
	}

	if s == nil {
		if t.departed[key] != nil { // The sensor has left, and the controller has yet to learn that.
			t.recallDeparted(key, inv.GetSensor())
			return
		}
		if t.removed[key] {
			return
		}
		s = t.addSensor(key)
		if s == nil {
			return
		}
		s.dialect = kind.Text(inv.GetSensor().GetDialect())
	}

	s.recallFacts(inv)
	for _, setting := range inv.GetSensor().GetSettings() {
		s.recallSetting(setting)
	}
	if !s.recalled { // Later records mostly repeat this poller's own reports, so only the first is used.
		s.recallLearntState(known)
	}
	s.recalled = true
	s.updateState(time.Now())
}

// recallFacts copies the facts from a controller's inventory.
func (s *Sensor) recallFacts(inv *fleetv1.Inventory) {
	area := inv.GetArea()
	hardware := inv.GetHardware()
	for _, set := range inv.GetSensor().GetSettings() {
		// If somebody has set the area, the sensor's own area is this setting's reported value.
		if set.GetName() == source.AreaSetting {
			area = set.GetReported()
		}
	}

	s.correctChangeEvents(&s.facts[Firmware], firmwareChanged, "", kind.Text(hardware.GetFirmware()))
	for factKind, text := range []string{
		Name: inv.GetOrigin().GetName(), Vendor: hardware.GetVendor(), Model: hardware.GetModel(), Serial: hardware.GetSerial(),
		Firmware: hardware.GetFirmware(), OfferedFirmware: inv.GetSensor().GetAvailableFirmware(), Area: area,
	} {
		if text != "" {
			s.ReportFact(Fact(factKind), text, recalled)
		}
	}
}

// correctChangeEvents corrects the change events of a fact that this poller heard before it had the
// controller's record. Those events compared the fact with nothing, or with a retained message that
// may be stale. If the events are still unread, or there were none, they are replaced by one event
// for the change from recalledValue to the published value.
func (s *Sensor) correctChangeEvents(f *fact, eventKind, subject, recalledValue string) {
	if s.recalled || f.trust != Current || recalledValue == "" {
		return
	}

	oldCount := len(s.events)
	s.events = slices.DeleteFunc(s.events, func(e *fleetv1.Event) bool { return e.GetKind() == eventKind && e.GetSubject() == subject })
	// Either no change has been published yet, or its events have just been deleted.
	if f.limitedUntil == 0 || len(s.events) < oldCount {
		s.addChangeEvent(eventKind, subject, recalledValue, f.published)
	}
}

// recallSetting merges a controller's record of a setting. Of two desired values, the one that was
// set later wins.
func (s *Sensor) recallSetting(known *fleetv1.Setting) {
	// The record's field Asked is when a person set the desired value, in Unix milliseconds, or 0
	// if nobody has. A setting that the table lacks is added if somebody has set it, or if no
	// dialect has described the sensor yet.
	set := s.findSetting(known.GetName())
	if set == nil && (known.GetAsked() != 0 || !s.claimed) {
		set = s.findOrAddSetting(known.GetName(), 2*maxSettings)
	}
	if set == nil {
		return
	}

	// The record shows source.SecretValue in place of a password. It makes the setting secret
	// unless the sensor has declared the setting itself.
	if known.GetReported() == source.SecretValue && set.control == nil {
		s.makeSecret(set)
	}
	if set.secret {
		// If the controllers still hold a password, a later and empty desired value makes them drop
		// it.
		if known.GetDesired() != "" && known.GetAsked() >= set.desiredAtMs {
			set.desiredAtMs = known.GetAsked() + 1
			s.notifyChanged()
		}
		return
	}

	if known.GetAsked() > set.desiredAtMs {
		set.setDesired(kind.Text(known.GetDesired()), known.GetAsked())
		if known.GetDrifted() && set.name != source.AreaSetting {
			set.drifted = true
		}
		// If the desired value was set before this poller started, every report that the poller has
		// heard is an answer to it.
		if known.GetDrifted() || known.GetAsked() < s.table.createdAt.UnixMilli() {
			set.answered = set.reported.trust == Current
		}
		s.notifyChanged()
	}

	// Merge the value that the sensor has reported, according to the record.
	if reported := kind.Text(known.GetReported()); reported != "" && reported != source.SecretValue && set.name != source.AreaSetting {
		if set.isSameValue(reported, set.reported.published) {
			reported = set.reported.published
		}
		s.correctChangeEvents(&set.reported, settingChanged, set.name, reported)
		set.reported.set(reported, recalled)
	}
	s.publishSetting(set)
}

// recallLearntState copies the state that earlier pollers have learnt: how long the sensor may be
// silent, when it was last heard, whether it is offline, and the usual ranges of its values.
func (s *Sensor) recallLearntState(known *agentlessv1.KnownDevice) {
	const maxDuration = 10 * 365 * 24 * time.Hour
	inv := known.GetInventory()
	now := time.Now()
	if s.rhythm.limit == 0 {
		s.rhythm.limit = min(time.Duration(inv.GetSensor().GetSilentAfter())*time.Second, maxDuration)
	}

	if s.lastHeard.IsZero() {
		if known.QuietMs != nil {
			quietMs := min(known.GetQuietMs(), uint64(maxDuration.Milliseconds())) + 1
			s.lastHeard = now.Add(-time.Duration(quietMs) * time.Millisecond)
		}
		for _, absence := range []string{silent, disconnected} {
			if s.offlineReason == "" && slices.Contains(inv.GetEquipment().GetFaults(), absence) {
				s.offlineReason = absence
			}
		}
	}

	for name, usual := range inv.GetSensor().GetUsual() {
		if r := [2]float64{usual.GetLow(), usual.GetHigh()}; isValidRange(r) && isValidName(name) && len(s.usualRanges) < MaxValues {
			if s.usualRanges == nil {
				s.usualRanges = map[string][2]float64{}
			}
			s.usualRanges[name] = r
			s.usualRangesChangedAt = toUnixSeconds(now)
		}
	}

	for i := range s.values {
		s.values[i].history.resumeFrom(s.usualRanges, s.values[i].name, toUnixSeconds(now))
	}
	s.notifyChanged()
}
