package alert

import (
	"time"

	"warren/programs/telemetry/alert/rule"
)

const (
	impairedFor = 10 * time.Second
	// primaryFailingFor outlasts a restart of the primary storage, during which nothing is lost.
	primaryFailingFor = 10 * time.Minute
	// refillFor is how long an alert outlasts its cause. Devices deliver what they kept meanwhile,
	// and a controller that flaps at its limit raises one alert.
	refillFor = time.Minute
)

// own lists the alerts that this controller has about itself. No rule could raise them: what
// would show the trouble does not reach it.
func (s *state) own() []*instance {
	var out []*instance
	for _, in := range []*instance{s.CutOff, s.StorageFailing, s.Overloaded, s.PrimaryFailing} {
		if in != nil {
			out = append(out, in)
		}
	}
	return out
}

// ownAlert begins an alert about this controller. says follows its name in the summary.
func (s *state) ownAlert(m *mesh, name, says, action string, now time.Time) *instance {
	self := m.Machine(m.GetSelf())
	id := alertID(name, "controller", self.GetId())
	return &instance{
		period: s.begin(id, now), ID: id, Node: self.GetId(), Matched: now, DefaultRule: name != rule.StorageFailing,
		Labels:      map[string]string{"alertname": name, "severity": "critical", "node": self.GetId(), "device": self.GetName()},
		Annotations: map[string]string{"summary": "Controller " + self.GetName() + " " + says, "action": action},
	}
}

// watchStorage raises and ends the alert that this controller stores no samples.
func (s *state) watchStorage(m *mesh, working bool, now time.Time) {
	if s.StorageFailing == nil && !working && m.Machine(m.GetSelf()) != nil {
		s.StorageFailing = s.ownAlert(m, rule.StorageFailing, "cannot store readings, so it misses alerts: its disk is full or failing",
			"Free space on the disk of its state folder. Devices keep their readings meanwhile.", now)
	}
	s.StorageFailing = s.impaired(m, s.StorageFailing, !working, impairedFor, now)
}

// watchLoad raises and ends the alert that this controller is too busy to hear its machines.
func (s *state) watchLoad(m *mesh, now time.Time) {
	if s.Overloaded == nil && m.GetOverloaded() && m.Machine(m.GetSelf()) != nil {
		s.Overloaded = s.ownAlert(m, rule.Overloaded, "is overloaded, so it cannot tell which machines are down",
			"See what else runs there, or give it more processor cores or memory.", now)
	}
	s.Overloaded = s.impaired(m, s.Overloaded, m.GetOverloaded(), impairedFor, now)
}

// watchPrimary raises and ends the alert that this controller cannot use the primary remote storage.
func (s *state) watchPrimary(m *mesh, failing bool, now time.Time) {
	if s.PrimaryFailing == nil && failing && m.Machine(m.GetSelf()) != nil {
		s.PrimaryFailing = s.ownAlert(m, rule.PrimaryFailing, "cannot use the primary remote storage",
			"Check that storage; warren status on the controller names the fault. The controllers keep new samples meanwhile.", now)
	}
	s.PrimaryFailing = s.impaired(m, s.PrimaryFailing, failing, primaryFailingFor, now)
}

// impaired updates an alert about this controller, which may be nil, and fires it once its cause has
// held for wait. It returns nil once the alert has ended.
func (s *state) impaired(m *mesh, in *instance, holds bool, wait time.Duration, now time.Time) *instance {
	switch {
	case in == nil:
	case holds:
		in.Matched = now
		if !in.firing() && now.Sub(later(in.Since, m.maintenanceEnd(m.Machine(m.GetSelf()), now))) >= wait {
			in.Fired = now
			s.changed = true
		}
	case now.Sub(in.Matched) >= refillFor:
		s.end(m, in, now)
		return nil
	}
	return in
}

// aboutAbsence reports whether a rule goes by who is not heard, which an overloaded controller cannot know.
func aboutAbsence(r *rule.Rule) bool { return r.ReadsPresence() || r.ReadsSilent() }
