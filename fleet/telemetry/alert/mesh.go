package alert

import (
	"cmp"
	"regexp"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// mesh is a roster with what alerts look up in it. It is immutable.
type mesh struct {
	*fleet.Roster
	named    map[string]*fleetv1.Machine
	silences map[string][]silence // and acknowledgements, by alert
	windows  []silence
	devices  *devices
	// lastPolled is when the presence of a device without an agent last changed.
	lastPolled time.Time
	// lastLoss is when a machine that should be up last went offline.
	lastLoss time.Time
}

// next is the mesh after a new roster.
func (m *mesh) next(roster *fleet.Roster, now time.Time) *mesh {
	out := &mesh{Roster: roster, named: make(map[string]*fleetv1.Machine, len(m.named)), lastLoss: m.lastLoss}
	for _, machine := range roster.GetMachines() {
		out.named[machine.GetName()] = machine
		if offline(machine) && !personal(machine) && !offline(m.Machine(machine.GetId())) {
			out.lastLoss = now
		}
	}
	out.devices, out.lastPolled = m.devices.next(roster.Agentless), m.lastPolled
	if out.devices != m.devices && slices.ContainsFunc(roster.Agentless.Wire().GetDevices(), func(device *fleetv1.Machine) bool {
		was := m.Machine(device.GetId())
		return device.GetPresence() != was.GetPresence() || device.GetPolled().GetUnpolled() != was.GetPolled().GetUnpolled()
	}) {
		out.lastPolled = now
	}
	out.readSilences(m.windows, now)
	return out
}

func (m *mesh) presenceDiffers(before *mesh) bool {
	return !m.lastPolled.Equal(before.lastPolled) || slices.ContainsFunc(m.GetMachines(), func(machine *fleetv1.Machine) bool {
		was := before.Machine(machine.GetId())
		return machine.GetPresence() != was.GetPresence() || personal(machine) != personal(was)
	})
}

var nodeID = regexp.MustCompile(`^[0-9a-f]{32,}$`)

// machineOf finds the machine that a series is about, by name if the rule has
// aggregated the NodeID away.
func (m *mesh) machineOf(series labels.Labels) (machine *fleetv1.Machine, revoked bool) {
	if node := series.Get("node"); node != "" {
		machine = m.Machine(node)
		return machine, machine == nil && nodeID.MatchString(node)
	}
	if name := series.Get("device"); name != "" {
		return cmp.Or(m.named[name], m.devices.named[name]), false
	}
	return nil, false
}

func online(m *fleetv1.Machine) bool  { return m.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE }
func offline(m *fleetv1.Machine) bool { return m.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE }

// personal tells whether a machine's absence is its user's business: it is somebody's
// own, or a desk or laptop that has gone to sleep.
func personal(m *fleetv1.Machine) bool {
	return m.GetPrivate() || m.GetRole() == "technician" || m.GetAsleep() && !m.GetServer()
}
