package pacer

import "time"

// longQueue measures an unbroken series of acknowledgements that were delayed beyond the target.
type longQueue struct {
	first, last time.Time
	// samples and size count what followed the first acknowledgement.
	samples int
	size    int
}

func (q *longQueue) observe(now time.Time, size int, isDelayed bool) {
	switch {
	case !isDelayed:
		*q = longQueue{}
	case q.first.IsZero():
		q.first = now
	default:
		q.last = now
		q.samples++
		q.size += size
	}
}

func (q *longQueue) hasLasted(d time.Duration) bool {
	return q.samples >= minSamples && q.last.Sub(q.first) > d
}

// rate returns how many bytes a second were acknowledged.
func (q *longQueue) rate() float64 { return float64(q.size) / q.last.Sub(q.first).Seconds() }

// jitter estimates how much round trips vary by chance. It looks at their falls only, because a
// growing queue makes them rise too.
type jitter struct {
	previous    time.Duration
	averageFall time.Duration
}

func (j *jitter) observe(roundTrip time.Duration) {
	fall := min(max(j.previous-roundTrip, 0), maxQueueTarget)
	j.averageFall += (fall - j.averageFall) / 16
	j.previous = roundTrip
}

// spread returns how far above the base a round trip may be by chance.
func (j *jitter) spread() time.Duration { return 4 * j.averageFall }

// recentAcks sums the acknowledgements of a period that ends with the newest.
type recentAcks struct {
	acks []timedAck
	size int
}

type timedAck struct {
	at   time.Time
	size int
}

func (r *recentAcks) add(now time.Time, size int, period time.Duration) {
	r.acks = append(r.acks, timedAck{now, size})
	r.size += size
	for now.Sub(r.acks[0].at) > period {
		r.size -= r.acks[0].size
		r.acks = r.acks[1:]
	}
}
