package alert

import (
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/programs/telemetry/alert/rule"
)

const (
	// cutOffDelay is how long a controller must be cut off before its alert fires.
	cutOffDelay = 10 * time.Second
	// commonLossWindow is how far apart a controller may notice the losses of machines that have
	// one cause.
	commonLossWindow = 30 * time.Second
	// reconnectGrace is how long the other machines get to reappear after the first one is back.
	reconnectGrace = time.Minute
)

// updateCutOffAlert raises and ends the alert that this controller has lost contact with all other
// machines.
func (s *state) updateCutOffAlert(m *meshView, now time.Time) {
	self := m.Machine(m.GetSelf())
	// The controller counts as connected if another machine is online. It also does if the roster
	// does not list the controller, or lists no other machine.
	connected := self == nil || len(m.GetMachines()) == 1 ||
		slices.ContainsFunc(m.GetMachines(), func(other *fleetv1.Machine) bool { return other != self && isOnline(other) })

	switch {
	case s.CutOff == nil:
		// There is no alert yet. An overloaded controller raises none, because it cannot tell which
		// machines are down.
		if connected || m.GetOverloaded() || !isOwnNetworkSuspect(m, self, now) {
			return
		}
		s.CutOff = s.newSelfAlert(m, rule.CutOff, "is cut off: it has lost contact with every other machine",
			"Check the network connection and the firewall of the controller.", now)
	case connected:
		s.endInstance(m, s.CutOff, now)
		s.CutOff = nil
		s.reconnectedAt = now
	case !s.CutOff.isFiring() && now.Sub(laterOf(s.CutOff.Since, m.maintenanceEnd(self, now))) >= cutOffDelay:
		s.CutOff.Fired = now
		s.changed = true
	}
}

// mayBeCutOff reports whether machines may seem to be down only because of this controller's own
// network.
func (s *state) mayBeCutOff(now time.Time) bool {
	return s.CutOff != nil || now.Sub(s.reconnectedAt) < reconnectGrace
}

// isOwnNetworkSuspect is called when this controller sees no other machine. It reports whether the
// controller's own network is the likelier cause. That is not so if the controller has lost only
// one machine, or only the devices of one other place.
func isOwnNetworkSuspect(m *meshView, self *fleetv1.Machine, now time.Time) bool {
	// Find the machines that went offline unexpectedly, and at about the same time as the last one.
	// A loss does not count if the machine may be switched off, is rebooting or was in a
	// maintenance window, or if polls show the state of the virtual machine that it runs on.
	var latestLoss int64
	var lost []*fleetv1.Machine
	for _, other := range m.GetMachines() {
		if isOffline(other) && !fleet.MayBeOff(other) && !isRebooting(other, now) && !isPresenceKnown(m.Agentless.Host(other.GetId())) &&
			!m.maintenanceEnd(other, now).After(time.UnixMilli(other.GetSince())) {
			lost = append(lost, other)
			latestLoss = max(latestLoss, other.GetSince())
		}
	}
	lost = slices.DeleteFunc(lost, func(other *fleetv1.Machine) bool {
		return latestLoss-other.GetSince() > commonLossWindow.Milliseconds()
	})

	// Losses that were noticed while some machine was still online are real outages.
	if len(lost) < 2 || now.Sub(m.lastLoss) > commonLossWindow {
		return false
	}

	// Look for a place that has all the lost machines but not this controller. A lost controller
	// rules that explanation out.
	return !slices.ContainsFunc(placesOf(lost[0]), func(p place) bool {
		return !slices.Contains(placesOf(self), p) && !slices.ContainsFunc(lost, func(other *fleetv1.Machine) bool {
			return other.GetRole() == "controller" || !slices.Contains(placesOf(other), p)
		})
	})
}
