package store

import (
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

const (
	// fewOwners are always looked up by their IDs. So are more, if that passes over
	// lookupCost times as many devices. Otherwise all series are filtered.
	fewOwners, lookupCost = 64, 4
	// ownersPerLookup is the longest list of values for which the tsdb uses its index.
	ownersPerLookup = 255
)

// candidates lists the owners that may have series for some matchers, or gives nil where
// filtering all series is cheaper.
func (q *querier) candidates(matchers []*labels.Matcher) []string {
	out := []string{}
	if q.scope.All {
		out = append(out, writtenOwner, recordedOwner)
	}
	var metric string
	for _, m := range matchers {
		if m.Name == nameLabel && m.Type == labels.MatchEqual {
			metric = m.Value
		}
		if ids := valuesOf(m); m.Name == nodeLabel && len(ids) > 0 && !m.Matches("") {
			return slices.DeleteFunc(ids, func(id string) bool { return q.view.Machine(id) == nil || !q.scope.Has(id) })
		}
	}
	named, whole, size := q.matchDeviceSets(matchers)
	out, limit := append(out, named...), fewOwners
	if _, notOfSensors := series.Lookup(metric); !notOfSensors {
		limit = max(limit, (q.view.devices.inSets-size-len(named))/lookupCost)
	}
	add := func(ids []string, labelsOf map[string]labels.Labels, matchers []*labels.Matcher) bool {
		for _, id := range ids {
			if len(out)+size > limit {
				break
			}
			if matches(labelsOf[id], matchers) && q.scope.Has(id) {
				out = append(out, id)
			}
		}
		return len(out)+size <= limit
	}
	ofMachines := on(matchers, nodeLabel, deviceLabel, "site", "customer", "tags")
	// A device's name does not rule out series that may have a label "device" of their own.
	ofDevices := ofMachines
	if !strings.HasPrefix(metric, "warren_") {
		ofDevices = on(matchers, nodeLabel, "site", "customer", "tags")
	}
	if !followsState(metric) && !add(q.view.ids, q.view.labels, ofMachines) || !add(q.view.devices.ids, q.view.devices.labels, ofDevices) {
		return nil
	}
	for _, source := range whole {
		for m := range q.view.Agentless.DevicesOfSet(source) {
			out = append(out, m.GetId())
		}
	}
	return out
}

// matchDeviceSets finds the matching devices in device sets: single devices, and whole sources with
// size devices in all. The devices of a set differ only in ID and name.
func (q *querier) matchDeviceSets(matchers []*labels.Matcher) (named, whole []string, size int) {
	shared := on(matchers, classLabel, "site", "customer", "tags")
	own := on(matchers, nodeLabel, deviceLabel)
	b := labels.NewScratchBuilder(6)
	for _, row := range q.view.devices.sources {
		source := fleet.SourceOf(row.GetId())
		if !q.scope.HasSource(source) || slices.ContainsFunc(own, func(m *labels.Matcher) bool { return namesOthers(m, row) }) {
			continue
		}
		first := true
		for device := range q.view.Agentless.DevicesOfSet(source) {
			if first && !matches(labelsOf(&b, device, classOf(device)), shared) {
				break
			}
			first = false
			if len(own) == 0 {
				whole = append(whole, source)
				size += q.view.Agentless.Count(source)
				break
			}
			if !slices.ContainsFunc(own, func(m *labels.Matcher) bool {
				excludesID := m.Name == nodeLabel && !m.Matches(device.GetId())
				return excludesID || m.Name == deviceLabel && !m.Matches(device.GetName())
			}) {
				named = append(named, device.GetId())
			}
		}
	}
	return named, whole, size
}

// namesOthers reports whether a matcher lists device names, none of which belongs to the source.
func namesOthers(m *labels.Matcher, source *fleetv1.Machine) bool {
	names := valuesOf(m)
	return m.Name == deviceLabel && len(names) > 0 &&
		!slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, "."+source.GetName()) })
}

// valuesOf lists, once each, all values that a matcher accepts, if it accepts only few.
func valuesOf(m *labels.Matcher) []string {
	switch m.Type {
	case labels.MatchEqual:
		return []string{m.Value}
	case labels.MatchRegexp:
		return slices.Compact(slices.Sorted(slices.Values(m.SetMatches())))
	default:
		return nil
	}
}

// on picks the matchers of some labels.
func on(matchers []*labels.Matcher, names ...string) []*labels.Matcher {
	return slices.DeleteFunc(slices.Clone(matchers), func(m *labels.Matcher) bool { return !slices.Contains(names, m.Name) })
}

// ownedBy selects the series of at most ownersPerLookup owners.
func ownedBy(owners []string) (*labels.Matcher, error) {
	return labels.NewMatcher(labels.MatchRegexp, nodeLabel, strings.Join(owners, "|"))
}
