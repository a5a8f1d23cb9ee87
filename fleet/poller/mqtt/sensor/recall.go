package sensor

import (
	"slices"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/poller/kind"
	"warren/fleet/source"
)

// Recall is that of kind.Many. What this poller has heard itself counts for more.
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
			t.bury(key)
		} else if !s.live {
			t.Remove(key)
		}
		return
	}
	if s == nil {
		if t.left[key] != nil { // which the controller has yet to learn
			t.recallLeft(key, inv.GetSensor())
			return
		}
		if t.removed[key] {
			return
		}
		if s = t.add(key); s == nil {
			return
		}
		s.dialect = kind.Text(inv.GetSensor().GetDialect())
	}
	s.recallFacts(inv)
	for _, theirs := range inv.GetSensor().GetSettings() {
		s.recallSetting(theirs)
	}
	if !s.recalled { // later answers mostly repeat what this poller has reported
		s.recallHabits(known)
	}
	s.recalled = true
	s.judge(time.Now())
}

func (s *Sensor) recallFacts(inv *fleetv1.Inventory) {
	area, hardware := inv.GetArea(), inv.GetHardware()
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
			s.Note(Fact(which), text, recalled)
		}
	}
}

// recallChange is for a fact that was heard before it was known what it had been. Its events so far
// began at nothing, or at a retained message that may be stale, and are replaced if still unread.
func (s *Sensor) recallChange(f *fact, kindOf, subject, was string) {
	if s.recalled || f.trust != Current || was == "" {
		return
	}
	unread := len(s.events)
	s.events = slices.DeleteFunc(s.events, func(e *fleetv1.Event) bool { return e.GetKind() == kindOf && e.GetSubject() == subject })
	if f.spent == 0 || len(s.events) < unread {
		s.event(kindOf, subject, was, f.told)
	}
}

func (s *Sensor) recallSetting(theirs *fleetv1.Setting) {
	set := s.setting(theirs.GetName())
	if set == nil && (theirs.GetAsked() != 0 || !s.claimed) {
		set = s.addSetting(theirs.GetName(), 2*maxSettings)
	}
	if set == nil {
		return
	}
	if theirs.GetReported() == source.SecretValue && set.control == nil {
		s.conceal(set)
	}
	if set.secret {
		if theirs.GetDesired() != "" && theirs.GetAsked() >= set.asked { // a later wish makes controllers drop it
			set.asked = theirs.GetAsked() + 1
			s.changed()
		}
		return
	}
	if theirs.GetAsked() > set.asked {
		set.ask(kind.Text(theirs.GetDesired()), theirs.GetAsked())
		set.drifted = set.drifted || theirs.GetDrifted() && set.name != source.AreaSetting
		// All that this poller has heard came after a wish from before its start.
		if theirs.GetDrifted() || theirs.GetAsked() < s.table.started.UnixMilli() {
			set.answered = set.reported.trust == Current
		}
		s.changed()
	}
	if reported := kind.Text(theirs.GetReported()); reported != "" && reported != source.SecretValue && set.name != source.AreaSetting {
		if set.same(reported, set.reported.told) {
			reported = set.reported.told
		}
		s.recallChange(&set.reported, settingChanged, set.name, reported)
		set.reported.set(reported, recalled)
	}
	s.tellSetting(set)
}

func (s *Sensor) recallHabits(known *agentlessv1.KnownDevice) {
	const longest = 10 * 365 * 24 * time.Hour
	inv, now := known.GetInventory(), time.Now()
	if s.rhythm.limit == 0 {
		s.rhythm.limit = min(time.Duration(inv.GetSensor().GetSilentAfter())*time.Second, longest)
	}
	if s.heard.IsZero() {
		if known.QuietMs != nil {
			s.heard = now.Add(-time.Duration(min(known.GetQuietMs(), uint64(longest.Milliseconds()))+1) * time.Millisecond)
		}
		for _, absence := range []string{silent, disconnected} {
			if s.absence == "" && slices.Contains(inv.GetEquipment().GetFaults(), absence) {
				s.absence = absence
			}
		}
	}
	for name, usual := range inv.GetSensor().GetUsual() {
		if r := [2]float64{usual.GetLow(), usual.GetHigh()}; finite(r) && validName(name) && len(s.usual) < MaxValues {
			if s.usual == nil {
				s.usual = map[string][2]float64{}
			}
			s.usual[name], s.usualAt = r, at(now)
		}
	}
	for i := range s.values {
		s.values[i].history.resume(s.usual, s.values[i].name, at(now))
	}
	s.changed()
}
