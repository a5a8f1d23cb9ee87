package store

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
)

// keepAllFor is the age up to which every backup is kept, whatever the retention rule says.
const keepAllFor = 24 * time.Hour

// applyRetention reports for each backup whether the retention rule keeps it. times holds the times
// of the backups, the oldest first.
//
// The rule keeps the last backup in each of the most recent hours, days and so on (in UTC) that
// have a backup. The newest backup and those younger than keepAllFor are always kept. There is no
// "keep the last N" rule, because a compromised machine could then push its history out by making
// many backups.
func applyRetention(times []time.Time, keep *snapshotv1.Keep, now time.Time) []bool {
	isKept := make([]bool, len(times))
	for i, t := range times {
		isKept[i] = now.Sub(t) < keepAllFor || i == len(times)-1
	}

	// A backup that a wrong clock has dated in the future was kept above. Leave it out of the
	// rules, so that it displaces no other backup.
	for len(times) > 0 && times[len(times)-1].After(now) {
		times = times[:len(times)-1]
	}

	formatAs := func(layout string) func(time.Time) string {
		return func(t time.Time) string { return t.Format(layout) }
	}
	rules := []struct {
		count uint32
		// periodOf names the hour, day, week, month or year in which a time lies.
		periodOf func(time.Time) string
	}{
		{keep.GetHourly(), formatAs("2006-01-02 15")},
		{keep.GetDaily(), formatAs(time.DateOnly)},
		{keep.GetWeekly(), func(t time.Time) string { return fmt.Sprint(t.ISOWeek()) }},
		{keep.GetMonthly(), formatAs("2006-01")},
		{keep.GetYearly(), formatAs("2006")},
	}

	for _, rule := range rules {
		remaining := rule.count
		lastPeriod := ""
		for i, t := range slices.Backward(times) {
			period := rule.periodOf(t.UTC())
			if period != lastPeriod && remaining > 0 {
				isKept[i] = true
				lastPeriod = period
				remaining--
			}
		}
	}

	return isKept
}

// expiredRuns returns the runs of one plan that its retention rule does not keep. It applies the
// rule to complete, partial and interrupted runs separately, so that no run displaces a better one.
// While the backups count as shrunk (see shrink.go), the last runs from before the shrinking are
// kept too.
func expiredRuns(runs []*snapshotv1.Run, keep *snapshotv1.Keep, now time.Time) (expired []*snapshotv1.Run) {
	var complete, partial, adopted []*snapshotv1.Run
	for _, run := range runs {
		switch run.GetPartial() {
		case "":
			complete = append(complete, run)
		case reasonInterrupted:
			adopted = append(adopted, run)
		default:
			partial = append(partial, run)
		}
	}

	for _, group := range [][]*snapshotv1.Run{complete, partial, adopted} {
		// The ledger is in order of arrival, which differs from the order of times if the clock was
		// set back.
		slices.SortStableFunc(group, func(a, b *snapshotv1.Run) int { return cmp.Compare(a.GetTime(), b.GetTime()) })
		var times []time.Time
		for _, run := range group {
			times = append(times, time.UnixMilli(run.GetTime()))
		}

		beforeShrinking := runsBeforeShrinking(group, shrunkFrom(runs))
		for i, isKept := range applyRetention(times, keep, now) {
			// The run that arrived last is always kept, even if its time is not the latest.
			if !isKept && group[i] != runs[len(runs)-1] && !slices.Contains(beforeShrinking, group[i]) {
				expired = append(expired, group[i])
			}
		}
	}

	return expired
}
