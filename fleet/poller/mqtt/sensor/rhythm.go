package sensor

import "time"

const (
	// unlearnt is the limit of a sensor whose rhythm is not known, and how long it takes to see
	// all of a day's pauses.
	unlearnt = 26 * time.Hour
	// Messages within one beat are parts of one report.
	beat = 5 * time.Second
	// A sensor is regular after steadyGaps similar gaps in a row that last steadyFor together.
	steadyGaps, steadyFor = 10, 10 * time.Minute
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
	last  time.Time
	// watched is the sum of all gaps, and period that of a regular sensor.
	watched, period time.Duration
	// run are the latest gaps that were similar to the first of them.
	run struct {
		first, sum time.Duration
		count      int
	}
	// pauses are the two longest gaps, the longer first.
	pauses [2]pause
}

type pause struct {
	length time.Duration
	ended  seconds
}

// hear takes a message. unbroken tells that none since the last can have been missed. A sensor
// that switches, such as a motion detector, can seem regular for as long as people are about.
func (r *rhythm) hear(now time.Time, unbroken, switches bool) {
	gap := now.Sub(r.last)
	if !unbroken || r.last.IsZero() {
		r.last = now
		return
	}
	if gap < beat {
		return
	}
	r.last = now
	r.watched += gap
	if r.limit > 0 && gap > r.limit {
		r.limit, r.period = 0, 0
	}
	r.notePause(pause{gap, at(now)})
	if (gap - r.run.first).Abs() > r.run.first/4+2*beat {
		r.run.first = gap
		r.run.sum = 0
		r.run.count = 0
	}
	r.run.sum += gap
	r.run.count++
	if r.run.count >= steadyGaps && r.run.sum >= steadyFor && (!switches || r.run.sum >= unlearnt) {
		r.period = r.run.sum / time.Duration(r.run.count)
	}
	switch {
	case r.period > 0:
		r.settle(max(4*r.period, r.pauses[1].length*3/2))
	case r.watched >= unlearnt || 3*gap > unlearnt:
		r.settle(3 * r.pauses[0].length)
	}
}

func (r *rhythm) notePause(p pause) {
	for i := 1; i >= 0; i-- {
		if p.ended.since(r.pauses[i].ended) > pausesKept {
			r.pauses[i], r.pauses[1] = r.pauses[1], pause{}
		}
	}
	if p.length >= r.pauses[0].length {
		r.pauses = [2]pause{p, r.pauses[0]}
	} else if p.length >= r.pauses[1].length {
		r.pauses[1] = p
	}
}

// settle rounds a limit up to 5 minutes times a power of two. It lowers the present one only if
// that is much too long, since each change makes a new inventory.
func (r *rhythm) settle(needed time.Duration) {
	if needed <= r.limit && (needed*5/2 > r.limit || r.limit == 5*time.Minute) {
		return
	}
	for r.limit = 5 * time.Minute; r.limit < needed; {
		r.limit *= 2
	}
}
