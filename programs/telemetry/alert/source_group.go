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

// A source group combines the alerts of one rule for the devices of one source, such as the sensors
// behind a broker, into one alert. A group begins when more than maxUngrouped alerts have fired
// within sourceGroupWindow, and later alerts join it for sourceGroupWindow. After that, new alerts
// are reported anew, so that a long-lasting group does not hide a second failure.
const (
	maxUngrouped      = 20
	sourceGroupWindow = time.Hour
)

// groupBySource starts and extends the source groups of one rule. An alert that has already been
// published on its own does not join a group.
func (s *state) groupBySource(m *meshView, ruleKey string, now time.Time) {
	// Both maps are keyed by source. recentOthers counts the alerts that fired recently but cannot
	// join.
	candidates := map[string][]*instance{}
	recentOthers := map[string]int{}
	for _, in := range s.Active[ruleKey] {
		if !in.isFiring() || !m.Agentless.InDeviceSet(in.Node) {
			continue
		}
		source := in.Node[:fleet.SourceIDLength]
		mayJoin := in.Outage == "" && !in.Published && !in.Straggler
		if mayJoin && m.longestSilence(in.ID, m.Machine(in.Node), now).end == 0 {
			candidates[source] = append(candidates[source], in)
		} else if now.Sub(in.Fired) < sourceGroupWindow {
			recentOthers[source]++
		}
	}

	for source, instances := range candidates {
		var group *outage
		for _, o := range s.Outages {
			if o.Rule == ruleKey && o.Place.Source == source && now.Sub(o.Fired) < sourceGroupWindow {
				group = o
			}
		}
		if group == nil && len(instances)+recentOthers[source] <= maxUngrouped {
			continue
		}

		// If there is no group to join, start one under the first free ID.
		for n := 0; group == nil; n++ {
			if id := alertID(ruleKey, sourceCause, source, strconv.Itoa(n)); s.Outages[id] == nil {
				group = s.beginOutage(id, place{Source: source}, slices.MinFunc(instances, bySince), instances, now)
				group.Rule = ruleKey
				group.Cause = sourceCause
			}
		}
		s.moveIntoOutage(m, group, instances)
	}
}

// pendingSourceGroup returns one alert that stands for the pending instances of one rule and
// source. Nothing is stored for this alert.
func pendingSourceGroup(m *meshView, instances []*instance, now time.Time) *fleetv1.Alert {
	first := slices.MinFunc(instances, bySince)
	source := fleet.SourceOf(first.Node)
	o := newOutage(alertID(first.Rule, sourceCause, source, statePending), place{Source: source}, first, instances)
	o.Since = first.Since
	o.Cause = sourceCause

	for _, in := range instances {
		o.downIDs = append(o.downIDs, in.Node)
		o.Members[in.Node] = &fleetv1.AlertMachine{Since: in.Since.UnixMilli()}
	}
	return o.toAlert(m, o.downIDs, now)
}

// sourceGroupTexts returns the summary and the action for a source group of n devices. deviceNames
// lists some of the devices.
func sourceGroupTexts(a *fleetv1.Alert, n int, deviceNames string) (summary, action string) {
	description, action := "devices of %s have the alert %s", "Look for a cause that they share."
	if texts, ok := map[string][2]string{
		rule.SensorSilent:  {"sensors of %s are silent", "Check the gateway, the network and the power that they share."},
		"SensorBatteryLow": {"sensors of %s have a low battery", "Replace their batteries."},
		"SensorDrift":      {"sensors of %s have settings that are not what was asked for", "List them with: warren devices device.drift; then send the settings again with warren sensors set."},
		"SensorUnusual":    {"sensors of %s report values far outside their history", action},
		rule.DeviceDown:    {"devices of %s are down", "Check the hosts or the zone that they run in."},
	}[a.GetName()]; ok && a.GetDefaultRule() {
		description = fmt.Sprintf(texts[0], a.GetThing())
		action = texts[1]
	} else {
		description = fmt.Sprintf(description, a.GetThing(), a.GetName())
	}

	if n == 1 {
		return a.GetName() + " on " + deviceNames, action
	}
	return fmt.Sprintf("%d %s: %s", n, description, deviceNames), action
}

// actionableAlerts lists the alerts in scope that may start a remediation: those that fire and are
// neither stale nor silenced. A source group yields one alert for each device, and other outages
// yield none. The caller holds e.mu.
func (e *Engine) actionableAlerts(scope fleet.Scope, now time.Time) []*fleetv1.Alert {
	var out []*fleetv1.Alert
	add := func(in *instance) {
		machine := e.mesh.Machine(in.Node)
		isHidden := machine == nil || !scope.Has(in.Node)
		isInactive := !in.isFiring() || in.Stale
		if isHidden || isInactive || e.mesh.longestSilence(in.ID, machine, now).end != 0 {
			return
		}
		out = append(out, &fleetv1.Alert{Id: in.ID, Name: in.Labels["alertname"], State: stateFiring, Since: in.Since.UnixMilli(), Node: in.Node, Thing: in.Thing})
	}

	for in := range e.state.allInstances {
		// Take an instance that is published on its own, or one in a source group that is not
		// silenced.
		if o := e.state.Outages[in.Outage]; o == nil && in.Published || o != nil && o.Cause == sourceCause && e.mesh.longestSilence(o.ID, e.mesh.Machine(in.Node), now).end == 0 {
			add(in)
		}
	}
	for _, in := range e.state.selfAlerts() {
		add(in)
	}
	return out
}
