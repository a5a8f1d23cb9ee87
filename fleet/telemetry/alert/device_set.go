package alert

import (
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/fleet/telemetry/alert/rule"
)

const (
	// shutdownTime is how long a virtual machine may run on after its member has gone, and
	// maxHostWait the longest that the member's alert waits for that and for a poll.
	shutdownTime, maxHostWait = 30 * time.Second, 2 * time.Minute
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

// judgeable tells whether a poll of one of many devices can end the alert of a rule now.
func judgeable(r *rule.Rule, device *fleetv1.Machine) bool {
	return !r.ReadsSilent() && (online(device) || offline(device) && r.ReadsPresence())
}

// needsPolls tells whether the polls of an instance's device have to be looked up. For one of
// many that is so only before it ends or fires, since thousands may hold for months.
func (m *mesh) needsPolls(r *rule.Rule, in *instance) bool {
	return !m.Agentless.InDeviceSet(in.Node) || in.lapsed && judgeable(r, m.Machine(in.Node)) || !in.firing() && (in.Down || len(m.windows) > 0)
}

// hostStopped tells whether an instance says that a member is down because somebody has stopped
// its virtual machine. That goes on to hold while the virtual machine is unknown.
func (m *mesh) hostStopped(in *instance) bool {
	host := m.Agentless.Host(in.Node)
	return in.Down && (stopped(host) || host != nil && !known(host) && !in.Stopped.IsZero() && !in.firing())
}

// hostDue lets the virtual machine of a member that is down be polled, or boot.
func (m *mesh) hostDue(in *instance) (due time.Time) {
	if host := m.Agentless.Host(in.Node); host != nil && !offline(host) {
		due = in.PendingFrom.Add(min(interval(host)+shutdownTime, maxHostWait))
	}
	if !in.Stopped.IsZero() {
		due = later(due, in.Stopped.Add(bootTime))
	}
	return due
}

// toldAsLinked tells whether the alert that a member or its virtual machine is down is left to the
// other. The member's comes first, unless the other is firing already.
func (s *state) toldAsLinked(m *mesh, in *instance) bool {
	switch in.Rule {
	case rule.MachineDown:
		return s.Active[rule.DeviceDown][alertID(rule.DeviceDown, m.Agentless.Host(in.Node).GetId())].firesNow()
	case rule.DeviceDown:
		member := s.Active[rule.MachineDown][alertID(rule.MachineDown, m.Machine(in.Node).GetPolled().GetRecord().GetMember())]
		return member != nil && !member.resting()
	}
	return false
}

func (in *instance) firesNow() bool { return in != nil && in.firing() }

// resting tells whether a pending instance is of a member that is, or just was, stopped on purpose.
func (in *instance) resting() bool { return !in.firing() && !in.Stopped.IsZero() }
