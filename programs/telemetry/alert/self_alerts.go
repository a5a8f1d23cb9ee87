package alert

import (
	"time"

	"warren/programs/telemetry/alert/rule"
)

const (
	// impairedDelay is how long failing storage or an overload must last before its alert fires.
	impairedDelay = 10 * time.Second
	// primaryFailingDelay is longer than a restart of the primary storage, during which nothing is
	// lost.
	primaryFailingDelay = 10 * time.Minute
	// selfAlertHoldTime is how long an alert about this controller stays after its cause has gone.
	// In that time, devices deliver the readings that they have kept. It also makes a controller
	// that flaps at its limit raise only one alert.
	selfAlertHoldTime = time.Minute
)

// selfAlerts lists the alerts that this controller has raised about itself. No rule could raise
// them, because the data that would show the trouble does not reach the controller.
func (s *state) selfAlerts() []*instance {
	var out []*instance
	for _, in := range []*instance{s.CutOff, s.StorageFailing, s.Overloaded, s.PrimaryFailing} {
		if in != nil {
			out = append(out, in)
		}
	}
	return out
}

// newSelfAlert begins an alert about this controller. In the summary, problem follows the
// controller's name.
func (s *state) newSelfAlert(m *meshView, name, problem, action string, now time.Time) *instance {
	self := m.Machine(m.GetSelf())
	id := alertID(name, "controller", self.GetId())
	return &instance{
		period: s.beginPeriod(id, now), ID: id, Node: self.GetId(), Matched: now, DefaultRule: name != rule.StorageFailing,
		Labels:      map[string]string{"alertname": name, "severity": "critical", "node": self.GetId(), "device": self.GetName()},
		Annotations: map[string]string{"summary": "Controller " + self.GetName() + " " + problem, "action": action},
	}
}

// updateStorageAlert raises and ends the alert that this controller cannot store samples.
func (s *state) updateStorageAlert(m *meshView, working bool, now time.Time) {
	if s.StorageFailing == nil && !working && m.Machine(m.GetSelf()) != nil {
		s.StorageFailing = s.newSelfAlert(m, rule.StorageFailing, "cannot store readings, so it misses alerts: its disk is full or failing",
			"Free space on the disk of its state folder. Devices keep their readings meanwhile.", now)
	}
	s.StorageFailing = s.advanceSelfAlert(m, s.StorageFailing, !working, impairedDelay, now)
}

// updateOverloadAlert raises and ends the alert that this controller is too busy to keep track of
// its machines.
func (s *state) updateOverloadAlert(m *meshView, now time.Time) {
	if s.Overloaded == nil && m.GetOverloaded() && m.Machine(m.GetSelf()) != nil {
		s.Overloaded = s.newSelfAlert(m, rule.Overloaded, "is overloaded, so it cannot tell which machines are down",
			"See what else runs there, or give it more processor cores or memory.", now)
	}
	s.Overloaded = s.advanceSelfAlert(m, s.Overloaded, m.GetOverloaded(), impairedDelay, now)
}

// updatePrimaryAlert raises and ends the alert that this controller cannot use the primary remote storage.
func (s *state) updatePrimaryAlert(m *meshView, failing bool, now time.Time) {
	if s.PrimaryFailing == nil && failing && m.Machine(m.GetSelf()) != nil {
		s.PrimaryFailing = s.newSelfAlert(m, rule.PrimaryFailing, "cannot use the primary remote storage",
			"Check that storage; warren status on the controller names the fault. The controllers keep new samples meanwhile.", now)
	}
	s.PrimaryFailing = s.advanceSelfAlert(m, s.PrimaryFailing, failing, primaryFailingDelay, now)
}

// advanceSelfAlert updates an alert about this controller, which may be nil, and fires it once its
// cause has lasted for delay. It returns the alert, or nil once the alert has ended.
func (s *state) advanceSelfAlert(m *meshView, in *instance, hasCause bool, delay time.Duration, now time.Time) *instance {
	// While the cause lasts, the alert stays, and its delay counts from the end of any maintenance
	// window. Without the cause, the alert ends after selfAlertHoldTime.
	switch {
	case in == nil:
	case hasCause:
		in.Matched = now
		if !in.isFiring() && now.Sub(laterOf(in.Since, m.maintenanceEnd(m.Machine(m.GetSelf()), now))) >= delay {
			in.Fired = now
			s.changed = true
		}
	case now.Sub(in.Matched) >= selfAlertHoldTime:
		s.endInstance(m, in, now)
		return nil
	}
	return in
}

// isAboutAbsence reports whether a rule detects that a machine or sensor has gone silent. An
// overloaded controller cannot know that.
func isAboutAbsence(r *rule.Rule) bool { return r.ReadsPresence() || r.ReadsSilent() }
