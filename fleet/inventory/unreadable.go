package inventory

import (
	"maps"
	"slices"
	"time"

	"warren/fleet/series"
)

// uninstalledAfter is how long a program must be missing before it counts as removed on purpose.
const uninstalledAfter = 7 * day

// checkUnreadable reports whether a section should be readable and is not: its source fails or
// hangs, or has stopped producing a metric that it produced before. A section that the machine
// never had is not a fault. It also updates the section's entry in MetricsLastSeen.
func (c *Collector) checkUnreadable(s *source, now time.Time) bool {
	r, cause := c.state.Readings[s.section], ifElse(s.fileMissing, causeUnsupported, s.unread.GetCause())
	lastSeen := orEmpty(c.state.MetricsLastSeen[s.section])
	c.state.MetricsLastSeen[s.section] = lastSeen

	// Forget the earlier metrics after a successful reading, or once their program counts as
	// uninstalled.
	maps.DeleteFunc(lastSeen, func(_ string, last time.Time) bool {
		return cause == "" || cause == causeUnsupported && now.Sub(last) > uninstalledAfter
	})

	current := map[string]bool{}
	for _, g := range r.Gauges {
		// Ignore the metrics that exist only while something is wrong.
		if !slices.Contains([]string{series.ServiceFailed, series.ServiceRemoved, series.DiskOverheated}, g.Name) {
			lastSeen[g.Name], current[g.Name] = now, true
		}
	}

	// Each unreadable certificate has a series of its own.
	if cause == causePending || s.section == "certificates" && r.Part.Inventory != nil {
		return false
	}
	// lastSeen includes all current metrics, so it is longer only if an earlier metric has gone
	// missing.
	return cause == causeFailed || len(lastSeen) > len(current)
}

// listsAgeGauge returns the gauge for the age of the package lists, if there is one. While their
// fetch time is unknown, the age keeps growing. It counts from the last known time, or else from
// when the lists were first found missing.
func (c *Collector) listsAgeGauge(now time.Time) []gauge {
	updates := c.state.Readings["updates"].Part.GetUpdates()
	// Without a fetch time, keep the last known one. If there is none either, start counting now,
	// but only on a machine that is known to have packages.
	switch {
	case updates.GetListsTime() > 0:
		c.state.ListsFetched = time.UnixMilli(updates.GetListsTime())
	case !c.state.ListsFetched.IsZero():
	case c.allSourcesRead() && c.state.Readings["packages"].Part.GetPackageCount() > 0:
		c.state.ListsFetched = now
		c.unsaved = true
	default:
		return nil
	}
	return []gauge{{Name: series.UpdatesListsAge, Time: c.state.ListsFetched}}
}
