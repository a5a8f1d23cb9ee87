package alert

import (
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

const (
	// shutdownTime is how long a virtual machine may run on after the member on it has gone offline.
	shutdownTime = 30 * time.Second
	// maxHostWait is the longest that the member's alert waits for that shutdown and the next poll.
	maxHostWait = 2 * time.Minute
	// bootTime is how long a member gets to return once its virtual machine has been started.
	bootTime = 3 * time.Minute
	// seriesLag is how far the series of a device's state and the roster may be apart.
	seriesLag = 10 * time.Second
)

func known(m *fleetv1.Machine) bool   { return online(m) || offline(m) }
func stopped(m *fleetv1.Machine) bool { return offline(m) && m.GetPolled().GetRecord().GetStopped() }

func sensor(m *fleetv1.Machine) bool {
	return m.GetPolled().GetRecord().GetClass() == series.SensorClass
}

// judgeable reports whether a poll of a device in a device set can end the alert of a rule now.
func judgeable(r *rule.Rule, device *fleetv1.Machine) bool {
	if r.ReadsSilent() {
		return false
	}
	return online(device) || offline(device) && r.ReadsPresence()
}

// needsPolls reports whether the polls of an instance's device have to be looked up. In a device
// set that is needed only before the instance ends or fires, since thousands of instances may hold
// for months.
func (m *mesh) needsPolls(r *rule.Rule, in *instance) bool {
	if !m.Agentless.InDeviceSet(in.Node) {
		return true
	}
	mayEnd := in.lapsed && judgeable(r, m.Machine(in.Node))
	mayFire := !in.firing() && (in.Down || len(m.windows) > 0)
	return mayEnd || mayFire
}

// hostStopped reports whether an instance says that a member is down because somebody has stopped
// its virtual machine. For a pending instance that stays true while the state of the virtual
// machine is unknown.
func (m *mesh) hostStopped(in *instance) bool {
	if !in.Down {
		return false
	}
	host := m.Agentless.Host(in.Node)
	hostUnknown := host != nil && !known(host)
	return stopped(host) || hostUnknown && in.resting()
}

// hostDue returns until when the alert that a member is down waits for its virtual machine to be
// polled, or to boot. It is zero if there is nothing to wait for.
func (m *mesh) hostDue(in *instance) (due time.Time) {
	if host := m.Agentless.Host(in.Node); host != nil && !offline(host) {
		due = in.PendingFrom.Add(min(interval(host)+shutdownTime, maxHostWait))
	}
	if !in.Stopped.IsZero() {
		due = later(due, in.Stopped.Add(bootTime))
	}
	return due
}

// reportedByLinkedAlert reports whether an instance is redundant: a member and its virtual machine
// that are both down make one alert. The member's alert is preferred, unless the virtual machine's
// is firing already.
func (s *state) reportedByLinkedAlert(m *mesh, in *instance) bool {
	switch in.Rule {
	case rule.MachineDown:
		return s.Active[rule.DeviceDown][alertID(rule.DeviceDown, m.Agentless.Host(in.Node).GetId())].firesNow()
	case rule.DeviceDown:
		member := s.Active[rule.MachineDown][alertID(rule.MachineDown, m.Machine(in.Node).GetPolled().GetRecord().GetMember())]
		return member != nil && !member.resting()
	}
	return false
}

// firesNow is firing for an instance that may be nil.
func (in *instance) firesNow() bool { return in != nil && in.firing() }

// resting reports whether a pending instance is of a member that is, or just was, stopped on purpose.
func (in *instance) resting() bool { return !in.firing() && !in.Stopped.IsZero() }
