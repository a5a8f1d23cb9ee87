package sensor

import "time"

const (
	// defaultSilenceLimit is the limit of a sensor whose rhythm is not known. It is also how long
	// it takes to see all of a day's pauses.
	defaultSilenceLimit = 26 * time.Hour
	// Messages within sameReportWindow of each other are parts of one report.
	sameReportWindow = 5 * time.Second
	// A sensor is regular after steadyGaps similar gaps in a row that last steadyFor together.
	steadyGaps = 10
	steadyFor  = 10 * time.Minute
	// pausesKept is how long a pause is remembered: two weekends.
	pausesKept = 15 * 24 * time.Hour
)

// rhythm learns how long a sensor may be silent.
//
// A regular sensor may miss three reports, or pause a little longer than it has done twice. One
// outage thus teaches nothing, but sleeping each night does. Any other sensor is watched for a day,
// and may then be silent for three times its longest pause.
type rhythm struct {
	// limit is 0 until something is known.
	limit time.Duration
	last  time.Time // when the last report began
	// watched is the sum of all gaps. period is the usual gap of a regular sensor, and otherwise 0.
	watched, period time.Duration
	// run describes the latest gaps that were similar to the first of them.
	run struct {
		first, sum time.Duration
		count      int
	}
	// pauses are the two longest gaps, the longer first.
	pauses [2]pause
}

type pause struct {
	length time.Duration
	ended  unixSeconds
}

// hear records a message. unbroken means that no message since the last one can have been missed. A
// sensor with a boolean value, such as a motion detector, can seem regular for as long as people
// are about, so it has to be regular for a whole day.
func (r *rhythm) hear(now time.Time, unbroken, hasBoolean bool) {
	gap := now.Sub(r.last)
	if !unbroken || r.last.IsZero() {
		r.last = now
		return
	}
	if gap < sameReportWindow {
		return
	}
	r.last = now
	r.watched += gap
	if r.limit > 0 && gap > r.limit {
		r.limit = 0
		r.period = 0
	}
	r.recordPause(pause{gap, toSeconds(now)})
	if (gap - r.run.first).Abs() > r.run.first/4+2*sameReportWindow {
		r.run.first = gap
		r.run.sum = 0
		r.run.count = 0
	}
	r.run.sum += gap
	r.run.count++
	isSteady := r.run.count >= steadyGaps && r.run.sum >= steadyFor
	if isSteady && (!hasBoolean || r.run.sum >= defaultSilenceLimit) {
		r.period = r.run.sum / time.Duration(r.run.count)
	}
	switch {
	case r.period > 0:
		r.setLimit(max(4*r.period, r.pauses[1].length*3/2))
	case r.watched >= defaultSilenceLimit || 3*gap > defaultSilenceLimit:
		r.setLimit(3 * r.pauses[0].length)
	}
}

// recordPause forgets the pauses that are older than pausesKept, and keeps p if it is one of the
// two longest.
func (r *rhythm) recordPause(p pause) {
	for i := 1; i >= 0; i-- {
		if p.ended.since(r.pauses[i].ended) > pausesKept {
			r.pauses[i] = r.pauses[1]
			r.pauses[1] = pause{}
		}
	}
	if p.length >= r.pauses[0].length {
		r.pauses = [2]pause{p, r.pauses[0]}
	} else if p.length >= r.pauses[1].length {
		r.pauses[1] = p
	}
}

// setLimit sets the limit to needed, rounded up to 5 minutes times a power of two. It lowers the
// present limit only if that is much too long, since each change makes a new inventory.
func (r *rhythm) setLimit(needed time.Duration) {
	if needed <= r.limit && (needed*5/2 > r.limit || r.limit == 5*time.Minute) {
		return
	}
	r.limit = 5 * time.Minute
	for r.limit < needed {
		r.limit *= 2
	}
}
