package inventory

import (
	"maps"
	"slices"
	"time"

	"warren/fleet/series"
)

// uninstalledAfter is when a program that is missing counts as removed on purpose.
const uninstalledAfter = 7 * day

// unreadable reports whether a section should be readable and is not: it fails or hangs,
// or it has stopped giving a series. One that the machine never had is no fault.
func (c *Collector) unreadable(s *source, now time.Time) bool {
	r, cause := c.state.Readings[s.section], pick(s.absent, unsupported, s.unread.GetCause())
	given := orEmpty(c.state.Given[s.section])
	c.state.Given[s.section] = given
	maps.DeleteFunc(given, func(_ string, last time.Time) bool {
		return cause == "" || cause == unsupported && now.Sub(last) > uninstalledAfter
	})
	current := map[string]bool{}
	for _, g := range r.Gauges {
		// The others exist only while something is wrong.
		if !slices.Contains([]string{series.ServiceFailed, series.ServiceRemoved, series.DiskOverheated}, g.Name) {
			given[g.Name], current[g.Name] = now, true
		}
	}
	if cause == pending || s.section == "certificates" && r.Part.Inventory != nil { // each file has a series of its own
		return false
	}
	return cause == failed || len(given) > len(current)
}

// listsAge lets package lists of unknown age go on ageing, from the last known time or
// from when they were first missed.
func (c *Collector) listsAge(now time.Time) []gauge {
	updates := c.state.Readings["updates"].Part.GetUpdates()
	switch {
	case updates.GetListsTime() > 0:
		c.state.ListsFetched = time.UnixMilli(updates.GetListsTime())
	case !c.state.ListsFetched.IsZero():
	case c.settled() && c.state.Readings["packages"].Part.GetPackageCount() > 0:
		c.state.ListsFetched = now
		c.unsaved = true
	default:
		return nil
	}
	return []gauge{{Name: series.UpdatesListsAge, Time: c.state.ListsFetched}}
}
