package alert

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// findLostPollers finds the sets of pollers in which no poller is online and at least one has an
// alert for being down. It maps each such set, in the form that pollersOf returns, to the ID of the
// poller that went down last.
func (s *state) findLostPollers(m *meshView) map[string]string {
	if len(m.devices.byPollers) == 0 {
		return nil
	}

	downSince := map[string]time.Time{}
	for in := range s.allInstances {
		if in.Down && !in.suppressed && !in.isStoppedOnPurpose() {
			downSince[in.Node] = in.Since
		}
	}

	out := map[string]string{}
	for pollerSet := range m.devices.byPollers {
		pollers := strings.Fields(pollerSet)
		if slices.ContainsFunc(pollers, func(id string) bool { return isOnline(m.Machine(id)) }) {
			continue
		}
		for _, id := range pollers {
			// While the set has no entry yet, the comparison is with the zero time, so any poller
			// that is down wins.
			if downSince[id].After(downSince[out[pollerSet]]) {
				out[pollerSet] = id
			}
		}
	}
	return out
}

// groupUnpolled groups the alerts about devices that nobody polls. It makes one alert of the
// devices that have the same pollers, and one of the devices at a site that have no pollers at all.
func (s *state) groupUnpolled(m *meshView, ruleKey string, now time.Time) {
	byPlace := map[place][]*instance{}
	for _, in := range s.Active[ruleKey] {
		if in.Unpolled && in.Outage == "" && in.isFiring() {
			device := m.Machine(in.Node)
			p := place{Pollers: pollersOf(device)}
			if p.Pollers == "" {
				p.Site = device.GetSite()
			}
			byPlace[p] = append(byPlace[p], in)
		}
	}

	for p, instances := range byPlace {
		id := alertID(ruleKey, unpolledCause, p.Pollers, p.Site)
		o := s.Outages[id]
		if o == nil {
			o = s.beginOutage(id, p, slices.MinFunc(instances, bySince), instances, now)
			o.Cause = unpolledCause
		}
		s.moveIntoOutage(m, o, instances)
	}
}

// addUnpolledCounts states in the alert of each lost poller how many devices are left without a
// poller. It returns the IDs of these devices, or of their sources, by alert ID.
func (s *state) addUnpolledCounts(m *meshView, alerts map[string]*fleetv1.Alert) map[string][]string {
	lost := s.findLostPollers(m)
	for _, o := range s.Outages {
		delete(lost, o.Place.Pollers) // these devices already have an alert of their own
	}
	if len(lost) == 0 {
		return nil
	}

	devicesByAlert := map[string][]string{}
	for in := range s.allInstances {
		// Only the down alerts of members matter here, because a device without an agent is not a
		// poller.
		if !in.Down || fleet.SourceOf(in.Node) != "" {
			continue
		}
		for pollerSet, poller := range lost {
			// A poller that is part of an outage is shown by the outage's alert.
			shownID := in.ID
			if in.Outage != "" {
				shownID = in.Outage
			}
			if poller == in.Node && alerts[shownID] != nil && alerts[shownID].GetState() != stateResolved {
				devicesByAlert[shownID] = append(devicesByAlert[shownID], m.devices.byPollers[pollerSet]...)
			}
		}
	}

	for id, devices := range devicesByAlert {
		setUnpolled(alerts[id], m.countDevices(devices, fleet.Scope{All: true}))
	}
	return devicesByAlert
}

// unpolledSentence returns the end of a summary that mentions n devices without a poller.
func unpolledSentence(n uint32) string {
	switch n {
	case 0:
		return ""
	case 1:
		return "; 1 device is left without a poller"
	}
	return fmt.Sprintf("; %d devices are left without a poller", n)
}

// setUnpolled replaces an alert's count of devices without a poller, and updates its summary.
func setUnpolled(a *fleetv1.Alert, n int) {
	a.Summary = strings.TrimSuffix(a.GetSummary(), unpolledSentence(a.GetUnpolled()))
	a.Unpolled = uint32(n)
	a.Summary += unpolledSentence(a.GetUnpolled())
	if a.GetAnnotations()["summary"] != "" {
		a.Annotations = maps.Clone(a.GetAnnotations())
		a.Annotations["summary"] = a.GetSummary()
	}
}

// countDevices returns how many devices in scope the IDs stand for. The ID of a source with a
// device set stands for all devices in that set.
func (m *meshView) countDevices(ids []string, scope fleet.Scope) (n int) {
	for _, id := range ids {
		// An ID outside the scope counts for nothing.
		switch {
		case !scope.Has(id):
		case m.Agentless.Source(id) != nil:
			n += m.Agentless.Count(fleet.SourceOf(id))
		default:
			n++
		}
	}
	return n
}

// withUnpolledCount returns a with a count of n devices without a poller. It copies a if the count
// differs.
func withUnpolledCount(a *fleetv1.Alert, n int) *fleetv1.Alert {
	if n != int(a.GetUnpolled()) {
		a = proto.CloneOf(a)
		setUnpolled(a, n)
	}
	return a
}
