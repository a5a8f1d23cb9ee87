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

// lostPollers finds the sets of pollers of which none is online, and one has an alert for being
// down. For each it gives the one that went down last.
func (s *state) lostPollers(m *mesh) map[string]string {
	if len(m.devices.byPollers) == 0 {
		return nil
	}
	down := map[string]time.Time{}
	for in := range s.instances {
		if in.Down && !in.excused && !in.resting() {
			down[in.Node] = in.Since
		}
	}
	out := map[string]string{}
	for set := range m.devices.byPollers {
		pollers := strings.Fields(set)
		if slices.ContainsFunc(pollers, func(id string) bool { return online(m.Machine(id)) }) {
			continue
		}
		for _, id := range pollers {
			if down[id].After(down[out[set]]) {
				out[set] = id
			}
		}
	}
	return out
}

// groupUnpolled makes one alert of the devices that share their pollers, or that are at one
// site and have none.
func (s *state) groupUnpolled(m *mesh, key string, now time.Time) {
	sets := map[place][]*instance{}
	for _, in := range s.Active[key] {
		if in.Unpolled && in.Outage == "" && in.firing() {
			device := m.Machine(in.Node)
			p := place{Pollers: pollersOf(device)}
			if p.Pollers == "" {
				p.Site = device.GetSite()
			}
			sets[p] = append(sets[p], in)
		}
	}
	for p, set := range sets {
		id := alertID(key, unpolledCause, p.Pollers, p.Site)
		o := s.Outages[id]
		if o == nil {
			o = s.beginOutage(id, p, slices.MinFunc(set, bySince), set, now)
			o.Cause = unpolledCause
		}
		s.gather(m, o, set)
	}
}

// noteUnpolled says in the alerts of lost pollers how many devices are left without one. It
// gives these devices, or their sources, by the alert's id.
func (s *state) noteUnpolled(m *mesh, alerts map[string]*fleetv1.Alert) map[string][]string {
	lost := s.lostPollers(m)
	for _, o := range s.Outages {
		delete(lost, o.Place.Pollers) // they had their own alert before
	}
	if len(lost) == 0 {
		return nil
	}
	out := map[string][]string{}
	for in := range s.instances {
		if !in.Down || fleet.SourceOf(in.Node) != "" {
			continue
		}
		for set, poller := range lost {
			id := in.ID
			if in.Outage != "" {
				id = in.Outage
			}
			if poller == in.Node && alerts[id] != nil && alerts[id].GetState() != resolved {
				out[id] = append(out[id], m.devices.byPollers[set]...)
			}
		}
	}
	for id, devices := range out {
		setUnpolled(alerts[id], m.count(devices, fleet.Scope{All: true}))
	}
	return out
}

func unpolledSentence(n uint32) string {
	switch n {
	case 0:
		return ""
	case 1:
		return "; 1 device is left without a poller"
	}
	return fmt.Sprintf("; %d devices are left without a poller", n)
}

// setUnpolled replaces an alert's count of such devices, also in its summary.
func setUnpolled(a *fleetv1.Alert, n int) {
	a.Summary = strings.TrimSuffix(a.GetSummary(), unpolledSentence(a.GetUnpolled()))
	a.Unpolled = uint32(n)
	a.Summary += unpolledSentence(a.GetUnpolled())
	if a.GetAnnotations()["summary"] != "" {
		a.Annotations = maps.Clone(a.GetAnnotations())
		a.Annotations["summary"] = a.GetSummary()
	}
}

// count says how many devices in a scope some IDs stand for.
func (m *mesh) count(ids []string, scope fleet.Scope) (n int) {
	for _, id := range ids {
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

// counting is an alert that counts n unpolled devices.
func counting(a *fleetv1.Alert, n int) *fleetv1.Alert {
	if n != int(a.GetUnpolled()) {
		a = proto.CloneOf(a)
		setUnpolled(a, n)
	}
	return a
}
