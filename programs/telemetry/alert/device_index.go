package alert

import (
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// deviceIndex indexes the roster's table of devices without an agent. That table has one row for
// each polled source, and leaves out the sensors and virtual machines behind a source. A
// deviceIndex is immutable.
type deviceIndex struct {
	table  *fleetv1.AgentlessDevices
	byName map[string]*fleetv1.Machine
	bySite map[string][]*fleetv1.Machine
	// links maps the ID of a device or member to the IDs of its neighbours in the network. Each
	// link is entered in both directions.
	links map[string][]string
	// byPollers maps a result of pollersOf to the IDs of the devices that have those pollers.
	byPollers map[string][]string
}

// updatedFor returns the index of agentless. It returns d itself if the table has not changed.
func (d *deviceIndex) updatedFor(agentless *fleet.Agentless) *deviceIndex {
	if agentless.SourceList() == d.table {
		return d
	}

	out := &deviceIndex{
		table: agentless.SourceList(), byName: make(map[string]*fleetv1.Machine, len(d.byName)), bySite: map[string][]*fleetv1.Machine{},
		links: map[string][]string{}, byPollers: map[string][]string{},
	}
	for _, device := range agentless.SourceList().GetDevices() {
		id := device.GetId()
		site := device.GetSite()
		pollers := pollersOf(device)

		out.byName[device.GetName()] = device
		if !device.GetPolled().GetIsSource() { // a broker or an account may be anywhere
			out.bySite[site] = append(out.bySite[site], device)
		}
		out.byPollers[pollers] = append(out.byPollers[pollers], id)
		for _, other := range device.GetPolled().GetLinks() {
			if !slices.Contains(out.links[id], other) {
				out.links[id], out.links[other] = append(out.links[id], other), append(out.links[other], id)
			}
		}
	}

	return out
}

// pollersOf returns the NodeIDs of a device's pollers, sorted and separated by spaces.
func pollersOf(device *fleetv1.Machine) string {
	return strings.Join(slices.Sorted(slices.Values(device.GetPolled().GetPollers())), " ")
}

// isPolled reports whether m is a device without an agent.
func isPolled(m *fleetv1.Machine) bool { return fleet.SourceOf(m.GetId()) != "" }

// switchRank says how likely m is to forward other devices' traffic. It returns 2 for a switch, a
// router or a firewall. It returns 1 for an SNMP device with links that may forward too, such as a
// Linux bridge or an access point, and 0 for anything else.
func switchRank(m *fleetv1.Machine) int {
	switch r := m.GetPolled().GetRecord(); {
	case slices.Contains([]string{"switch", "router", "firewall"}, r.GetClass()):
		return 2
	case r.GetKind() == "snmp" && len(m.GetPolled().GetLinks()) > 0 && slices.Contains([]string{"access point", "server", "other", ""}, r.GetClass()):
		return 1
	}
	return 0
}

func isSwitch(m *fleetv1.Machine) bool { return switchRank(m) > 0 }

// pollInterval returns the time between a device's polls, or 0 for a member.
func pollInterval(m *fleetv1.Machine) time.Duration {
	return time.Duration(m.GetPolled().GetEveryMs()) * time.Millisecond
}

// nextPollDelay returns how long after one poll of a device the result of the next is expected.
func nextPollDelay(m *fleetv1.Machine) time.Duration { return pollInterval(m) * 5 / 4 }
