package alert

import (
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

// A device set is the sensors or virtual machines behind one source. A member of the mesh may run
// on one of those virtual machines, which is then called the member's host.
const (
	// shutdownTime is how long a virtual machine may run on after the member on it has gone offline.
	shutdownTime = 30 * time.Second
	// maxHostWait is the longest that the member's alert waits for that shutdown and for the next
	// poll of the host.
	maxHostWait = 2 * time.Minute
	// bootTime is how long a member gets to return once its virtual machine has been started.
	bootTime = 3 * time.Minute
	// seriesLag is how long the roster and the series may disagree about a device's state.
	seriesLag = 10 * time.Second
)

func isPresenceKnown(m *fleetv1.Machine) bool { return isOnline(m) || isOffline(m) }
func isStopped(m *fleetv1.Machine) bool {
	return isOffline(m) && m.GetPolled().GetRecord().GetStopped()
}

func isSensor(m *fleetv1.Machine) bool {
	return m.GetPolled().GetRecord().GetClass() == series.SensorClass
}

// canPollEndAlert reports whether a poll of device, which is in a device set, can end an alert of
// the rule r in the device's present state.
func canPollEndAlert(r *rule.Rule, device *fleetv1.Machine) bool {
	// A poll does not end an alert of a rule that reads only warren_sensor_silent, the series that
	// marks a sensor as silent.
	if r.ReadsSilent() {
		return false
	}
	// A device that is offline returns no values, so its polls can end only an alert about
	// presence.
	return isOnline(device) || isOffline(device) && r.ReadsPresence()
}

// needsPolls reports whether the evaluation of the rule r must query when the instance's device was
// last polled. Those times show whether there is fresh data to end or fire the instance. In a
// device set they are queried only when the instance may end or fire, since thousands of instances
// may stay unchanged for months.
func (m *meshView) needsPolls(r *rule.Rule, in *instance) bool {
	if !m.Agentless.InDeviceSet(in.Node) {
		return true
	}
	mayEnd := in.stoppedMatching && canPollEndAlert(r, m.Machine(in.Node))
	// A pending instance needs the time of the last poll in two cases. A down alert waits for a
	// second poll, and after a maintenance window an alert waits for a newer poll. It is not
	// checked here which devices a window covers.
	mayFire := !in.isFiring() && (in.Down || len(m.maintenanceWindows) > 0)
	return mayEnd || mayFire
}

// isHostStopped reports whether an instance is about a member that is down because somebody has
// stopped its virtual machine. For a pending instance, that stays true while the state of the
// virtual machine is unknown.
func (m *meshView) isHostStopped(in *instance) bool {
	if !in.Down {
		return false
	}
	host := m.Agentless.Host(in.Node)
	hostUnknown := host != nil && !isPresenceKnown(host)
	return isStopped(host) || hostUnknown && in.isStoppedOnPurpose()
}

// hostWaitEnd returns the time until which the alert that a member is down waits for the member's
// virtual machine to be polled, or to boot. It returns zero if there is nothing to wait for.
func (m *meshView) hostWaitEnd(in *instance) (end time.Time) {
	if host := m.Agentless.Host(in.Node); host != nil && !isOffline(host) {
		end = in.PendingFrom.Add(min(pollInterval(host)+shutdownTime, maxHostWait))
	}
	// in.Stopped is the time at which the virtual machine last counted as stopped, so the boot
	// began after it.
	if !in.Stopped.IsZero() {
		end = laterOf(end, in.Stopped.Add(bootTime))
	}
	return end
}

// reportedByLinkedAlert reports whether an instance is redundant: a member and its virtual machine
// that are both down make one alert. The member's alert is preferred, unless the virtual machine's
// is firing already.
func (s *state) reportedByLinkedAlert(m *meshView, in *instance) bool {
	switch in.Rule {
	case rule.MachineDown:
		return s.Active[rule.DeviceDown][alertID(rule.DeviceDown, m.Agentless.Host(in.Node).GetId())].existsAndFires()
	case rule.DeviceDown:
		member := s.Active[rule.MachineDown][alertID(rule.MachineDown, m.Machine(in.Node).GetPolled().GetRecord().GetMember())]
		return member != nil && !member.isStoppedOnPurpose()
	}
	return false
}

// existsAndFires is like isFiring, but accepts a nil instance.
func (in *instance) existsAndFires() bool { return in != nil && in.isFiring() }

// isStoppedOnPurpose reports whether an instance is pending for a member whose virtual machine is,
// or just was, stopped on purpose.
func (in *instance) isStoppedOnPurpose() bool { return !in.isFiring() && !in.Stopped.IsZero() }
