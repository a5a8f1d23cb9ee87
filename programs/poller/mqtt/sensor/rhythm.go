package sensor

import "time"

const (
	// defaultSilenceLimit is the silence limit of a sensor whose rhythm is not known. It is also
	// how long a sensor has to be observed to see all the pauses of a day.
	defaultSilenceLimit = 26 * time.Hour
	// Messages within sameReportWindow of each other are parts of one report.
	sameReportWindow = 5 * time.Second
	// A sensor is regular after steadyGaps similar gaps in a row, if they add up to at least
	// steadyDuration.
	steadyGaps     = 10
	steadyDuration = 10 * time.Minute
	// pauseRetention is how long a pause is remembered. It covers two weekends.
	pauseRetention = 15 * 24 * time.Hour
)

// rhythm learns from the gaps between a sensor's reports how long the sensor may be silent.
//
// A regular sensor may miss three reports, or pause a little longer than its second longest pause.
// A single outage therefore does not raise the limit, but sleeping every night does. Any other
// sensor is observed for a day, and may then be silent for three times its longest pause.
type rhythm struct {
	// limit is the learnt silence limit, or 0 while none has been learnt.
	limit      time.Duration
	lastReport time.Time // when the last report began
	// observed is the sum of all gaps. period is the usual gap of a regular sensor, and 0 for any
	// other sensor.
	observed, period time.Duration
	// streak describes the latest series of similar gaps. Each gap is compared with the first of
	// the series.
	streak struct {
		first, sum time.Duration
		count      int
	}
	// longestPauses are the two longest gaps, the longer first.
	longestPauses [2]pause
}

type pause struct {
	length  time.Duration
	endedAt unixSeconds
}

// recordMessage records a message, and updates the limit. noneMissed is true if the poller cannot
// have missed a message since the previous one.
//
// A sensor with a boolean value, such as a motion detector, can seem regular for as long as people
// are about. So if hasBoolean is true, the sensor has to be regular for a whole day.
func (r *rhythm) recordMessage(now time.Time, noneMissed, hasBoolean bool) {
	gap := now.Sub(r.lastReport)
	// A gap teaches nothing if this is the first message, or if a message may have been missed.
	if !noneMissed || r.lastReport.IsZero() {
		r.lastReport = now
		return
	}
	if gap < sameReportWindow {
		return
	}

	r.lastReport = now
	r.observed += gap
	// A gap beyond the limit shows that the learnt rhythm is wrong.
	if r.limit > 0 && gap > r.limit {
		r.limit = 0
		r.period = 0
	}
	r.recordPause(pause{gap, toUnixSeconds(now)})

	// A gap that differs from the streak's first gap begins a new streak.
	if (gap - r.streak.first).Abs() > r.streak.first/4+2*sameReportWindow {
		r.streak.first = gap
		r.streak.sum = 0
		r.streak.count = 0
	}
	r.streak.sum += gap
	r.streak.count++

	isSteady := r.streak.count >= steadyGaps && r.streak.sum >= steadyDuration
	if isSteady && (!hasBoolean || r.streak.sum >= defaultSilenceLimit) {
		r.period = r.streak.sum / time.Duration(r.streak.count)
	}

	switch {
	case r.period > 0:
		r.setLimit(max(4*r.period, r.longestPauses[1].length*3/2))
	// An irregular sensor gets a limit after a day, or sooner if one gap shows that the default
	// limit is too short.
	case r.observed >= defaultSilenceLimit || 3*gap > defaultSilenceLimit:
		r.setLimit(3 * r.longestPauses[0].length)
	}
}

// recordPause forgets the pauses that are older than pauseRetention, and keeps p if it is one of
// the two longest.
func (r *rhythm) recordPause(p pause) {
	for i := 1; i >= 0; i-- {
		if p.endedAt.since(r.longestPauses[i].endedAt) > pauseRetention {
			r.longestPauses[i] = r.longestPauses[1]
			r.longestPauses[1] = pause{}
		}
	}

	if p.length >= r.longestPauses[0].length {
		r.longestPauses = [2]pause{p, r.longestPauses[0]}
	} else if p.length >= r.longestPauses[1].length {
		r.longestPauses[1] = p
	}
}

// setLimit sets the limit to needed, rounded up to 5 minutes times a power of two. It lowers the
// limit only if the limit is much too long, since each change causes a new inventory.
func (r *rhythm) setLimit(needed time.Duration) {
	if needed <= r.limit && (needed*5/2 > r.limit || r.limit == 5*time.Minute) {
		return
	}
	r.limit = 5 * time.Minute
	for r.limit < needed {
		r.limit *= 2
	}
}
