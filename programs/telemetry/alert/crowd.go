package alert

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/programs/telemetry/alert/rule"
)

// A crowd is the alerts of one rule for the devices of one source, as one alert. It begins when
// more than crowdSize have fired within crowdTime, and later ones join it for crowdTime. After
// that they are news again, so that a crowd that lasts hides no second failure.
const (
	crowdSize = 20
	crowdTime = time.Hour
)

// groupCrowds starts and extends the crowds of a rule. An alert that people have been told of
// stays its own.
func (s *state) groupCrowds(m *mesh, key string, now time.Time) {
	loose := map[string][]*instance{}
	recent := map[string]int{}
	for _, in := range s.Active[key] {
		if !in.firing() || !m.Agentless.InDeviceSet(in.Node) {
			continue
		}
		source := in.Node[:fleet.SourceIDLength]
		isLoose := in.Outage == "" && !in.Published && !in.Straggler
		if isLoose && m.longestSilence(in.ID, m.Machine(in.Node), now).end == 0 {
			loose[source] = append(loose[source], in)
		} else if now.Sub(in.Fired) < crowdTime {
			recent[source]++
		}
	}
	for source, set := range loose {
		var open *outage
		for _, o := range s.Outages {
			if o.Rule == key && o.Place.Source == source && now.Sub(o.Fired) < crowdTime {
				open = o
			}
		}
		if open == nil && len(set)+recent[source] <= crowdSize {
			continue
		}
		for n := 0; open == nil; n++ {
			if id := alertID(key, sourceCause, source, strconv.Itoa(n)); s.Outages[id] == nil {
				open = s.beginOutage(id, place{Source: source}, slices.MinFunc(set, bySince), set, now)
				open.Rule = key
				open.Cause = sourceCause
			}
		}
		s.gather(m, open, set)
	}
}

// pendingCrowd shows pending instances of one rule and source as one alert. It has no state.
func pendingCrowd(m *mesh, set []*instance, now time.Time) *fleetv1.Alert {
	first := slices.MinFunc(set, bySince)
	source := fleet.SourceOf(first.Node)
	o := newOutage(alertID(first.Rule, sourceCause, source, pending), place{Source: source}, first, set)
	o.Since = first.Since
	o.Cause = sourceCause
	for _, in := range set {
		o.down = append(o.down, in.Node)
		o.Members[in.Node] = &fleetv1.AlertMachine{Since: in.Since.UnixMilli()}
	}
	return o.alert(m, o.down, now)
}

// crowdWords returns the summary and the action of a crowd of n devices, some of which list names.
func crowdWords(a *fleetv1.Alert, n int, list string) (summary, action string) {
	what, action := "devices of %s have the alert %s", "Look for a cause that they share."
	if known, ok := map[string][2]string{
		rule.SensorSilent:  {"sensors of %s are silent", "Check the gateway, the network and the power that they share."},
		"SensorBatteryLow": {"sensors of %s have a low battery", "Replace their batteries."},
		"SensorDrift":      {"sensors of %s have settings that are not what was asked for", "List them with: warren devices device.drift; then send the settings again with warren sensors set."},
		"SensorUnusual":    {"sensors of %s report values far outside their history", action},
		rule.DeviceDown:    {"devices of %s are down", "Check the hosts or the zone that they run in."},
	}[a.GetName()]; ok && a.GetDefaultRule() {
		what = fmt.Sprintf(known[0], a.GetThing())
		action = known[1]
	} else {
		what = fmt.Sprintf(what, a.GetThing(), a.GetName())
	}
	if n == 1 {
		return a.GetName() + " on " + list, action
	}
	return fmt.Sprintf("%d %s: %s", n, what, list), action
}

// actionable lists the alerts in a scope that may start a remediation. It needs the mutex.
func (e *Engine) actionable(scope fleet.Scope, now time.Time) []*fleetv1.Alert {
	var out []*fleetv1.Alert
	add := func(in *instance) {
		machine := e.mesh.Machine(in.Node)
		isHidden := machine == nil || !scope.Has(in.Node)
		isInactive := !in.firing() || in.Stale
		if isHidden || isInactive || e.mesh.longestSilence(in.ID, machine, now).end != 0 {
			return
		}
		out = append(out, &fleetv1.Alert{Id: in.ID, Name: in.Labels["alertname"], State: firing, Since: in.Since.UnixMilli(), Node: in.Node, Thing: in.Thing})
	}
	for in := range e.state.instances {
		if o := e.state.Outages[in.Outage]; o == nil && in.Published || o != nil && o.Cause == sourceCause && e.mesh.longestSilence(o.ID, e.mesh.Machine(in.Node), now).end == 0 {
			add(in)
		}
	}
	for _, in := range e.state.own() {
		add(in)
	}
	return out
}
