package alert

import (
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// devices is the row of each source, with what alerts look up in them. It is immutable.
type devices struct {
	of     *fleetv1.AgentlessDevices
	named  map[string]*fleetv1.Machine
	bySite map[string][]*fleetv1.Machine
	// links go both ways, and include those of members.
	links map[string][]string
	// byPollers has the IDs of the devices, by the result of pollersOf.
	byPollers map[string][]string
}

// next is d itself until the devices change.
func (d *devices) next(a *fleet.Agentless) *devices {
	if a.Wire() == d.of {
		return d
	}
	out := &devices{
		of: a.Wire(), named: make(map[string]*fleetv1.Machine, len(d.named)), bySite: map[string][]*fleetv1.Machine{},
		links: map[string][]string{}, byPollers: map[string][]string{},
	}
	for _, device := range a.Wire().GetDevices() {
		id := device.GetId()
		site := device.GetSite()
		pollers := pollersOf(device)
		out.named[device.GetName()] = device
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

func polled(m *fleetv1.Machine) bool { return fleet.SourceOf(m.GetId()) != "" }

// switchRank is 2 for a switch, a router or a firewall, 1 for an SNMP device with links that may
// forward too, such as a Linux bridge or an access point, and 0 for anything else.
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

// interval is the time between a device's polls, and 0 for a member.
func interval(m *fleetv1.Machine) time.Duration {
	return time.Duration(m.GetPolled().GetEveryMs()) * time.Millisecond
}

// nextPoll is how long after one poll of a device the next is expected to be known.
func nextPoll(m *fleetv1.Machine) time.Duration { return interval(m) * 5 / 4 }
