package alert

import (
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/programs/telemetry/alert/rule"
)

const (
	cutOffFor = 10 * time.Second
	// lostAtOnce is how far apart a controller notices losses that have one cause.
	lostAtOnce = 30 * time.Second
	// reconnectGrace lets the other machines be seen again after the first.
	reconnectGrace = time.Minute
)

// watchContact raises and ends the alert that this controller is cut off.
func (s *state) watchContact(m *mesh, now time.Time) {
	self := m.Machine(m.GetSelf())
	connected := self == nil || len(m.GetMachines()) == 1 ||
		slices.ContainsFunc(m.GetMachines(), func(other *fleetv1.Machine) bool { return other != self && online(other) })
	switch {
	case s.CutOff == nil:
		if connected || m.GetOverloaded() || !lostEverybody(m, self, now) {
			return
		}
		s.CutOff = s.ownAlert(m, rule.CutOff, "is cut off: it has lost contact with every other machine",
			"Check the network connection and the firewall of the controller.", now)
	case connected:
		s.end(m, s.CutOff, now)
		s.CutOff = nil
		s.reconnected = now
	case !s.CutOff.firing() && now.Sub(later(s.CutOff.Since, m.maintenanceEnd(self, now))) >= cutOffFor:
		s.CutOff.Fired = now
		s.changed = true
	}
}

// unsure reports whether machines may look down only because of this controller's network.
func (s *state) unsure(now time.Time) bool {
	return s.CutOff != nil || now.Sub(s.reconnected) < reconnectGrace
}

// lostEverybody reports whether a controller that sees nobody is the likelier cause.
// It is not if it has lost one machine, or the devices of one other place.
func lostEverybody(m *mesh, self *fleetv1.Machine, now time.Time) bool {
	var last int64
	var lost []*fleetv1.Machine
	for _, other := range m.GetMachines() {
		if offline(other) && !fleet.MayBeOff(other) && !isRebooting(other, now) && !known(m.Agentless.Host(other.GetId())) &&
			!m.maintenanceEnd(other, now).After(time.UnixMilli(other.GetSince())) {
			lost = append(lost, other)
			last = max(last, other.GetSince())
		}
	}
	lost = slices.DeleteFunc(lost, func(other *fleetv1.Machine) bool { return last-other.GetSince() > lostAtOnce.Milliseconds() })
	// Losses that were reported while somebody was still in sight stay what they are.
	if len(lost) < 2 || now.Sub(m.lastLoss) > lostAtOnce {
		return false
	}
	return !slices.ContainsFunc(placesOf(lost[0]), func(p place) bool {
		return !slices.Contains(placesOf(self), p) && !slices.ContainsFunc(lost, func(other *fleetv1.Machine) bool {
			return other.GetRole() == "controller" || !slices.Contains(placesOf(other), p)
		})
	})
}
