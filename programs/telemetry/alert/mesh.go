package alert

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/programs/telemetry/alert/rule"
)

// mesh is a roster with what alerts look up in it. It is immutable.
type mesh struct {
	*fleet.Roster
	named    map[string]string    // the NodeIDs
	silences map[string][]silence // and acknowledgements, by alert
	windows  []silence
	// windowsDue is when a recurring window opens, after which its next time has to be entered.
	windowsDue time.Time
	devices    *devices
	// setDevicesByName indexes all device sets. Only a rule that drops the IDs of devices needs it.
	setDevicesByName func() map[string]*fleetv1.Machine
	// lastPolled is when the presence of a device without an agent last changed, except a sensor's.
	lastPolled time.Time
	// lastLoss is when a machine that should be up last went offline.
	lastLoss time.Time
	// register is nil until the node has sent a digest.
	register *fleetv1.RegisterDigest
}

// next is the mesh after a new roster.
func (m *mesh) next(roster *fleet.Roster, now time.Time) *mesh {
	out := &mesh{Roster: roster, named: m.named, lastLoss: m.lastLoss, register: m.register}
	if !roster.SameRecords(m.Roster) {
		out.named = make(map[string]string, len(roster.GetMachines()))
		for _, machine := range roster.GetMachines() {
			out.named[machine.GetName()] = machine.GetId()
		}
	}
	for was, is := range roster.Changes(m.Roster) {
		if offline(is) && !fleet.MayBeOff(is) && !offline(was) {
			out.lastLoss = now
		}
	}
	out.devices = m.devices.next(roster.Agentless)
	out.lastPolled = m.lastPolled
	differs := func(was, is *fleetv1.Machine) bool {
		return is.GetPresence() != was.GetPresence() || is.GetPolled().GetUnpolled() != was.GetPolled().GetUnpolled() || stopped(is) != stopped(was)
	}
	if out.devices != m.devices && slices.ContainsFunc(out.devices.of.GetDevices(), func(is *fleetv1.Machine) bool { return differs(m.Machine(is.GetId()), is) }) {
		out.lastPolled = now
	}
	for was, is := range roster.Agentless.Changes(m.Agentless) {
		if is != nil && !sensor(is) && differs(was, is) {
			out.lastPolled = now
			break
		}
	}
	out.setDevicesByName = sync.OnceValue(func() map[string]*fleetv1.Machine {
		named := map[string]*fleetv1.Machine{}
		for device := range roster.Agentless.DevicesOfAllSets() {
			named[device.GetName()] = device
		}
		return named
	})
	out.readSilences(m.windows, now)
	return out
}

func (m *mesh) presenceDiffers(before *mesh) bool {
	for was, is := range m.Changes(before.Roster) {
		if is != nil && (is.GetPresence() != was.GetPresence() || is.GetAsleep() != was.GetAsleep() || fleet.MayBeOff(is) != fleet.MayBeOff(was)) {
			return true
		}
	}
	return !m.lastPolled.Equal(before.lastPolled) || m.GetOverloaded() != before.GetOverloaded()
}

var nodeID = regexp.MustCompile(`^[0-9a-f]{32,}$`)

// machineOf finds the machine that a series is about, by name if the rule has
// aggregated the NodeID away.
func (m *mesh) machineOf(series labels.Labels) (machine *fleetv1.Machine, revoked bool) {
	if node := series.Get("node"); node != "" {
		machine = m.Machine(node)
		return machine, machine == nil && nodeID.MatchString(node)
	}
	name := series.Get("device")
	if machine = cmp.Or(m.Machine(m.named[name]), m.devices.named[name]); machine == nil && strings.Contains(name, ".") {
		machine = m.setDevicesByName()[name]
	}
	return machine, false
}

func online(m *fleetv1.Machine) bool  { return m.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE }
func offline(m *fleetv1.Machine) bool { return m.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE }

// leftOut reports whether a rule on presence leaves out a machine that is down. MachineDown leaves
// out all that may be off. Somebody's own rule can be meant for a desk or laptop, such as one that
// has been away for a month, so it leaves out only those of technicians and those that sleep.
func leftOut(m *fleetv1.Machine, ruleKey string) bool {
	if ruleKey == rule.MachineDown {
		return fleet.MayBeOff(m)
	}
	return m.GetRole() == "technician" || m.GetAsleep() && !m.GetServer()
}
