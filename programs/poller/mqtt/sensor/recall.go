package sensor

import (
	"slices"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/source"
	"warren/programs/poller/kind"
)

// Recall implements the method of kind.DeviceSet. What this poller has heard itself takes
// precedence.
func (t *Table) Recall(known *agentlessv1.KnownDevice) {
	inv := known.GetInventory()
	key := inv.GetOrigin().GetKey()
	s := t.sensors[key]
	if known.GetGone() && inv.GetSensor() != nil {
		t.recallLeft(key, inv.GetSensor())
		return
	}
	if known.GetGone() {
		delete(t.left, key)
		if s == nil {
			t.markRemoved(key)
		} else if !s.live {
			t.Remove(key)
		}
		return
	}
	if s == nil {
		if t.left[key] != nil { // it has left, which the controller has yet to learn
			t.recallLeft(key, inv.GetSensor())
			return
		}
		if t.removed[key] {
			return
		}
		s = t.add(key)
		if s == nil {
			return
		}
		s.dialect = kind.Text(inv.GetSensor().GetDialect())
	}
	s.recallFacts(inv)
	for _, setting := range inv.GetSensor().GetSettings() {
		s.recallSetting(setting)
	}
	if !s.recalled { // later answers mostly repeat what this poller has reported
		s.recallHabits(known)
	}
	s.recalled = true
	s.updateState(time.Now())
}

// recallFacts takes the facts from a controller's inventory.
func (s *Sensor) recallFacts(inv *fleetv1.Inventory) {
	area := inv.GetArea()
	hardware := inv.GetHardware()
	for _, set := range inv.GetSensor().GetSettings() {
		if set.GetName() == source.AreaSetting {
			area = set.GetReported()
		}
	}
	s.recallChange(&s.facts[Firmware], firmwareChanged, "", kind.Text(hardware.GetFirmware()))
	for which, text := range []string{
		Name: inv.GetOrigin().GetName(), Vendor: hardware.GetVendor(), Model: hardware.GetModel(), Serial: hardware.GetSerial(),
		Firmware: hardware.GetFirmware(), Offered: inv.GetSensor().GetAvailableFirmware(), Area: area,
	} {
		if text != "" {
			s.ReportFact(Fact(which), text, recalled)
		}
	}
}

// recallChange corrects the events of a fact that was heard before the controller said what it had
// been. Its events so far started from nothing, or from a retained message that may be stale. If
// they are still unread, or there were none, they are replaced by one event that starts from was,
// the recalled value.
func (s *Sensor) recallChange(f *fact, eventKind, subject, was string) {
	if s.recalled || f.trust != Current || was == "" {
		return
	}
	unread := len(s.events)
	s.events = slices.DeleteFunc(s.events, func(e *fleetv1.Event) bool { return e.GetKind() == eventKind && e.GetSubject() == subject })
	if f.limitedUntil == 0 || len(s.events) < unread {
		s.addChangeEvent(eventKind, subject, was, f.published)
	}
}

// recallSetting merges a controller's view of a setting. The later wish wins.
func (s *Sensor) recallSetting(known *fleetv1.Setting) {
	set := s.setting(known.GetName())
	if set == nil && (known.GetAsked() != 0 || !s.claimed) {
		set = s.addSetting(known.GetName(), 2*maxSettings)
	}
	if set == nil {
		return
	}
	if known.GetReported() == source.SecretValue && set.control == nil {
		s.makeSecret(set)
	}
	if set.secret {
		if known.GetDesired() != "" && known.GetAsked() >= set.askedAt { // a later, empty wish makes the controllers drop the password
			set.askedAt = known.GetAsked() + 1
			s.notifyChanged()
		}
		return
	}
	if known.GetAsked() > set.askedAt {
		set.setDesired(kind.Text(known.GetDesired()), known.GetAsked())
		if known.GetDrifted() && set.name != source.AreaSetting {
			set.drifted = true
		}
		// If the wish is older than this poller, everything that the poller has heard is an answer
		// to it.
		if known.GetDrifted() || known.GetAsked() < s.table.started.UnixMilli() {
			set.answered = set.reported.trust == Current
		}
		s.notifyChanged()
	}
	if reported := kind.Text(known.GetReported()); reported != "" && reported != source.SecretValue && set.name != source.AreaSetting {
		if set.same(reported, set.reported.published) {
			reported = set.reported.published
		}
		s.recallChange(&set.reported, settingChanged, set.name, reported)
		set.reported.set(reported, recalled)
	}
	s.publishSetting(set)
}

// recallHabits takes over what earlier pollers have learnt: how long the sensor may be silent, when
// it was last heard, whether it is offline, and the usual ranges of its values.
func (s *Sensor) recallHabits(known *agentlessv1.KnownDevice) {
	const longest = 10 * 365 * 24 * time.Hour
	inv := known.GetInventory()
	now := time.Now()
	if s.rhythm.limit == 0 {
		s.rhythm.limit = min(time.Duration(inv.GetSensor().GetSilentAfter())*time.Second, longest)
	}
	if s.heard.IsZero() {
		if known.QuietMs != nil {
			quietMs := min(known.GetQuietMs(), uint64(longest.Milliseconds())) + 1
			s.heard = now.Add(-time.Duration(quietMs) * time.Millisecond)
		}
		for _, absence := range []string{silent, disconnected} {
			if s.absence == "" && slices.Contains(inv.GetEquipment().GetFaults(), absence) {
				s.absence = absence
			}
		}
	}
	for name, usual := range inv.GetSensor().GetUsual() {
		if r := [2]float64{usual.GetLow(), usual.GetHigh()}; validRange(r) && validName(name) && len(s.usual) < MaxValues {
			if s.usual == nil {
				s.usual = map[string][2]float64{}
			}
			s.usual[name] = r
			s.usualAt = toSeconds(now)
		}
	}
	for i := range s.values {
		s.values[i].history.resume(s.usual, s.values[i].name, toSeconds(now))
	}
	s.notifyChanged()
}
