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
	// fewOwners and lookupCost decide how a query finds its series. It looks them up by their
	// owners' IDs if there are at most fewOwners owners, or if that skips at least lookupCost
	// devices for each owner. Otherwise it filters all series.
	fewOwners, lookupCost = 64, 4
	// ownersPerLookup is the longest list of values for which the tsdb uses its index.
	ownersPerLookup = 255
)

// candidateOwners returns the IDs of the machines, devices and pseudo-owners that may have series
// for the matchers. It returns nil if filtering all series is cheaper than looking up these owners.
func (q *querier) candidateOwners(matchers []*labels.Matcher) []string {
	owners := []string{}
	if q.scope.All {
		owners = append(owners, writtenOwner, recordedOwner)
	}

	var metric string
	for _, m := range matchers {
		if m.Name == nameLabel && m.Type == labels.MatchEqual {
			metric = m.Value
		}
		// If a matcher lists IDs, only those owners can have matching series.
		if ids := acceptedValues(m); m.Name == nodeLabel && len(ids) > 0 && !m.Matches("") {
			return slices.DeleteFunc(ids, func(id string) bool { return q.view.Machine(id) == nil || !q.scope.Has(id) })
		}
	}

	deviceIDs, wholeSources, devicesInWholeSets := q.matchDeviceSets(matchers)
	owners, limit := append(owners, deviceIDs...), fewOwners
	// The devices in sets that the matchers rule out raise the limit, because a look-up skips their
	// series. That does not apply to a metric that machines report.
	if _, isMachineMetric := series.Lookup(metric); !isMachineMetric {
		limit = max(limit, (q.view.devices.devicesInSets-devicesInWholeSets-len(deviceIDs))/lookupCost)
	}

	// addMatching returns false once there are more owners than the limit.
	addMatching := func(ids []string, labelsByID map[string]labels.Labels, matchers []*labels.Matcher) bool {
		for _, id := range ids {
			if len(owners)+devicesInWholeSets > limit {
				break
			}
			if matchesAll(labelsByID[id], matchers) && q.scope.Has(id) {
				owners = append(owners, id)
			}
		}
		return len(owners)+devicesInWholeSets <= limit
	}

	machineMatchers := matchersOn(matchers, nodeLabel, deviceLabel, "site", "customer", "tags")
	// A metric that is not warren's may have a "device" label of its own, so a matcher on that
	// label rules out no device.
	deviceMatchers := machineMatchers
	if !strings.HasPrefix(metric, "warren_") {
		deviceMatchers = matchersOn(matchers, nodeLabel, "site", "customer", "tags")
	}

	// Machines have no poll state metrics, so they are skipped for those.
	if !isPollStateMetric(metric) && !addMatching(q.view.machineIDs, q.view.machineLabels, machineMatchers) || !addMatching(q.view.devices.ids, q.view.devices.labels, deviceMatchers) {
		return nil
	}

	for _, source := range wholeSources {
		for m := range q.view.Agentless.DevicesOfSet(source) {
			owners = append(owners, m.GetId())
		}
	}
	return owners
}

// matchDeviceSets finds the devices in device sets that satisfy the matchers and that the reader
// may see. It returns single devices by their IDs, and sets that match as a whole by their sources'
// IDs.
func (q *querier) matchDeviceSets(matchers []*labels.Matcher) (deviceIDs, wholeSources []string, devicesInWholeSets int) {
	// The devices of one set differ only in ID and name, so the shared matchers need to be tested
	// only on the first device.
	shared := matchersOn(matchers, classLabel, "site", "customer", "tags")
	perDevice := matchersOn(matchers, nodeLabel, deviceLabel)
	b := labels.NewScratchBuilder(6)

	for _, row := range q.view.devices.setSources {
		source := fleet.SourceOf(row.GetId())
		if !q.scope.HasSource(source) || slices.ContainsFunc(perDevice, func(m *labels.Matcher) bool { return namesOnlyOtherDevices(m, row) }) {
			continue
		}

		first := true
		for device := range q.view.Agentless.DevicesOfSet(source) {
			if first && !matchesAll(rosterLabels(&b, device, classOf(device)), shared) {
				break
			}
			first = false

			if len(perDevice) == 0 {
				wholeSources = append(wholeSources, source)
				devicesInWholeSets += q.view.Agentless.Count(source)
				break
			}

			if !slices.ContainsFunc(perDevice, func(m *labels.Matcher) bool {
				excludesID := m.Name == nodeLabel && !m.Matches(device.GetId())
				return excludesID || m.Name == deviceLabel && !m.Matches(device.GetName())
			}) {
				deviceIDs = append(deviceIDs, device.GetId())
			}
		}
	}
	return deviceIDs, wholeSources, devicesInWholeSets
}

// namesOnlyOtherDevices reports whether m lists device names of which none belongs to the source.
func namesOnlyOtherDevices(m *labels.Matcher, source *fleetv1.Machine) bool {
	names := acceptedValues(m)
	return m.Name == deviceLabel && len(names) > 0 &&
		!slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, "."+source.GetName()) })
}

// acceptedValues returns the distinct values that m accepts, or nil if they are not a short list.
func acceptedValues(m *labels.Matcher) []string {
	switch m.Type {
	case labels.MatchEqual:
		return []string{m.Value}
	case labels.MatchRegexp:
		return slices.Compact(slices.Sorted(slices.Values(m.SetMatches())))
	default:
		return nil
	}
}

// matchersOn returns the matchers that test one of the named labels.
func matchersOn(matchers []*labels.Matcher, names ...string) []*labels.Matcher {
	return slices.DeleteFunc(slices.Clone(matchers), func(m *labels.Matcher) bool { return !slices.Contains(names, m.Name) })
}

// ownersMatcher returns a matcher for the series of the owners. Pass at most ownersPerLookup of
// them.
func ownersMatcher(owners []string) (*labels.Matcher, error) {
	return labels.NewMatcher(labels.MatchRegexp, nodeLabel, strings.Join(owners, "|"))
}
