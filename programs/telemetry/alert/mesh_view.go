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

// meshView is a roster together with the indexes that alerts need. It is immutable.
type meshView struct {
	*fleet.Roster
	idByName           map[string]string    // the machines' NodeIDs
	silences           map[string][]silence // silences and acknowledgements, by alert ID
	maintenanceWindows []silence
	// nextWindowStart is when the next recurring maintenance window opens. The view must then be
	// rebuilt, to add the following occurrence of that window.
	nextWindowStart time.Time
	devices         *deviceIndex
	// deviceSetsByName returns the devices of all device sets, by name. It builds the index on
	// first use, since only a rule that drops the devices' IDs needs it.
	deviceSetsByName func() map[string]*fleetv1.Machine
	// lastPolledChange is when the presence of a polled device other than a sensor last changed.
	lastPolledChange time.Time
	// lastLoss is when a machine that should be up last went offline.
	lastLoss time.Time
	// register is nil until the node has sent a digest.
	register *fleetv1.RegisterDigest
}

// updatedFor returns the view that follows m when roster is applied.
func (m *meshView) updatedFor(roster *fleet.Roster, now time.Time) *meshView {
	out := &meshView{Roster: roster, idByName: m.idByName, lastLoss: m.lastLoss, register: m.register}
	if !roster.SameRecords(m.Roster) {
		out.idByName = make(map[string]string, len(roster.GetMachines()))
		for _, machine := range roster.GetMachines() {
			out.idByName[machine.GetName()] = machine.GetId()
		}
	}

	for before, after := range roster.Changes(m.Roster) {
		if isOffline(after) && !fleet.MayBeOff(after) && !isOffline(before) {
			out.lastLoss = now
		}
	}

	out.devices = m.devices.updatedFor(roster.Agentless)
	out.lastPolledChange = m.lastPolledChange
	presenceChanged := func(before, after *fleetv1.Machine) bool {
		return after.GetPresence() != before.GetPresence() || after.GetPolled().GetUnpolled() != before.GetPolled().GetUnpolled() || isStopped(after) != isStopped(before)
	}
	if out.devices != m.devices && slices.ContainsFunc(out.devices.table.GetDevices(), func(device *fleetv1.Machine) bool { return presenceChanged(m.Machine(device.GetId()), device) }) {
		out.lastPolledChange = now
	}
	for before, after := range roster.Agentless.Changes(m.Agentless) {
		if after != nil && !isSensor(after) && presenceChanged(before, after) {
			out.lastPolledChange = now
			break
		}
	}

	out.deviceSetsByName = sync.OnceValue(func() map[string]*fleetv1.Machine {
		byName := map[string]*fleetv1.Machine{}
		for device := range roster.Agentless.DevicesOfAllSets() {
			byName[device.GetName()] = device
		}
		return byName
	})

	out.readSilences(m.maintenanceWindows, now)
	return out
}

// presenceDiffers reports whether anything has changed since before that the rules about presence
// depend on.
func (m *meshView) presenceDiffers(before *meshView) bool {
	for old, current := range m.Changes(before.Roster) {
		if current != nil && (current.GetPresence() != old.GetPresence() || current.GetAsleep() != old.GetAsleep() || fleet.MayBeOff(current) != fleet.MayBeOff(old)) {
			return true
		}
	}
	return !m.lastPolledChange.Equal(before.lastPolledChange) || m.GetOverloaded() != before.GetOverloaded()
}

var nodeIDPattern = regexp.MustCompile(`^[0-9a-f]{32,}$`)

// machineOf returns the machine that a series is about, or nil. It goes by the machine's name if
// the rule has aggregated the NodeID away. revoked is true if the series has a NodeID that is not
// in the roster.
func (m *meshView) machineOf(series labels.Labels) (machine *fleetv1.Machine, revoked bool) {
	if node := series.Get("node"); node != "" {
		machine = m.Machine(node)
		return machine, machine == nil && nodeIDPattern.MatchString(node)
	}

	name := series.Get("device")
	if machine = cmp.Or(m.Machine(m.idByName[name]), m.devices.byName[name]); machine == nil && strings.Contains(name, ".") {
		machine = m.deviceSetsByName()[name]
	}
	return machine, false
}

func isOnline(m *fleetv1.Machine) bool { return m.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE }

func isOffline(m *fleetv1.Machine) bool { return m.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE }

// isExemptFromDown reports whether a rule about presence ignores the machine m when m is down.
// MachineDown ignores all machines that may be switched off. A user's own rule can be meant for a
// desktop or laptop, such as one that has been away for a month. So such a rule ignores only
// technicians' machines, and sleeping machines that are not servers.
func isExemptFromDown(m *fleetv1.Machine, ruleKey string) bool {
	if ruleKey == rule.MachineDown {
		return fleet.MayBeOff(m)
	}
	return m.GetRole() == "technician" || m.GetAsleep() && !m.GetServer()
}
