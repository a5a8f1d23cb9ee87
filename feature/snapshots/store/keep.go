package store

import (
	"fmt"
	"slices"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
)

// recent is how long every backup is kept.
const recent = 24 * time.Hour

// kept says which of some times, the oldest first, a rule keeps: the last one in each of the latest
// hours, days and so on that have any, by UTC. No rule counts backups themselves, since a machine
// in the wrong hands could then push its history out by making many.
func kept(times []time.Time, k *snapshotv1.Keep, now time.Time) []bool {
	out := make([]bool, len(times))
	by := func(layout string) func(time.Time) string {
		return func(t time.Time) string { return t.Format(layout) }
	}
	for _, rule := range []struct {
		count  uint32
		period func(time.Time) string
	}{
		{k.GetHourly(), by("2006-01-02 15")},
		{k.GetDaily(), by(time.DateOnly)},
		{k.GetWeekly(), func(t time.Time) string { return fmt.Sprint(t.ISOWeek()) }},
		{k.GetMonthly(), by("2006-01")},
		{k.GetYearly(), by("2006")},
	} {
		last := ""
		for i, t := range slices.Backward(times) {
			out[i] = out[i] || now.Sub(t) < recent || i == len(times)-1
			if period := rule.period(t.UTC()); period != last && rule.count > 0 {
				out[i] = true
				last = period
				rule.count--
			}
		}
	}
	return out
}

// expired gives the runs of one plan that its rule does not keep. Partial ones are counted apart,
// so that they displace no complete backup.
func expired(runs []*snapshotv1.Run, k *snapshotv1.Keep, now time.Time) (out []*snapshotv1.Run) {
	for _, partial := range []bool{false, true} {
		alike := slices.DeleteFunc(slices.Clone(runs), func(r *snapshotv1.Run) bool { return (r.GetPartial() != "") != partial })
		var times []time.Time
		for _, r := range alike {
			times = append(times, time.UnixMilli(r.GetTime()))
		}
		for i, keep := range kept(times, k, now) {
			if !keep {
				out = append(out, alike[i])
			}
		}
	}
	return out
}
