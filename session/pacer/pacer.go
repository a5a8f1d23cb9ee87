package pacer

import (
	"slices"
	"time"
)

// Sizes are in bytes on the link, which includes all headers.
const (
	packetSize    = 1340
	initialWindow = 32 * packetSize
	minWindow     = 3 * packetSize
	// MaxWindow is the most that is ever in flight.
	MaxWindow = 1 << 20
	// On a short path the bottleneck is the receiver's CPU, and its socket buffer would overflow
	// before a queue shows. The window exceeds shortPathWindow only as far as maxRate needs it.
	shortPathWindow = 288 << 10
	maxRate         = 25e6 // bytes a second
)

const (
	// timerSlack is how late a timer may fire. Shorter round trips are rounded up to it.
	timerSlack = 2 * time.Millisecond
	// maxBurst is for how long unused time to send adds up.
	maxBurst = 10 * time.Millisecond
	// A delay that lasts for minPeriod and periodRounds is taken to be part of the route.
	minPeriod    = 5 * time.Second
	periodRounds = 20
	// The target for the queue is a quarter of the base round trip, within these bounds.
	minQueueTarget = 15 * time.Millisecond
	maxQueueTarget = 50 * time.Millisecond
)

const (
	// The window grows by between minGrowth and maxGrowth of itself in a round trip.
	minGrowth = 1.0 / 32
	maxGrowth = 1.0
	// A window above largeWindow grows half as fast, or its last doubling would lose hundreds of
	// packets (compare RFC 3742).
	largeWindow = 100 * packetSize
	// pacingGain lets a window leave in less than a round trip, so that the window is the limit.
	pacingGain = 1.1
	// headroom is how far a limit may be above what the path has been seen to carry.
	headroom = 1.25
	// drainGain is the share of the measured rate that is used while the queue drains.
	drainGain = 0.9
)

// Pacer decides when the packets of one direction of a session leave.
type Pacer struct {
	window float64
	growth float64
	nextAt time.Time // when the next packet may leave

	base   time.Duration // the round trip without a queue of our own
	lowest time.Duration // the round trip without any queue; 0 until one is measured
	period period
	jitter jitter

	flight flight
	recent recentAcks
	round  round
	queue  longQueue
	drain  *drain // nil while the window grows
	loss   lossLimit

	recentAtLoss int // recent.size at the last loss
	silence      silence
}

// round collects measurements until a packet that was sent after its start is acknowledged.
type round struct {
	start        time.Time
	roundTrips   []time.Duration
	mostInFlight int
}

// period collects the shortest round trip over several seconds.
type period struct {
	start    time.Time
	shortest time.Duration // 0 before the first round has ended
}

// New returns a Pacer for a path whose round trip is roughly known, for example from a handshake.
func New(roundTrip time.Duration) *Pacer {
	return &Pacer{window: initialWindow, growth: maxGrowth, base: max(roundTrip, timerSlack)}
}

// RoundTrip returns the path's round trip without a queue of our own.
func (p *Pacer) RoundTrip() time.Duration { return p.base }

// Rate returns how many bytes a second the window allows.
func (p *Pacer) Rate() float64 { return p.window / p.base.Seconds() }

// Room returns how many more bytes may be in flight. It may be negative.
func (p *Pacer) Room() int { return int(p.window) - p.flight.size }

// Delay returns how long the next packet has to wait.
func (p *Pacer) Delay(now time.Time) time.Duration { return max(p.nextAt.Sub(now), 0) }

// Sent records a packet of new data. end is the offset in the stream at which its data ends.
func (p *Pacer) Sent(now time.Time, size int, end int64) {
	p.flight.add(now, size, end)
	p.round.mostInFlight = max(p.round.mostInFlight, p.flight.size)
	p.loss.sent++
	p.Charge(now, size)
}

// Lost records a loss. Packets that are found missing together are one loss.
func (p *Pacer) Lost() {
	p.loss.lost++
	p.recentAtLoss = p.recent.size
}

// Charge delays the next packet by the time that size bytes take.
func (p *Pacer) Charge(now time.Time, size int) {
	rate := p.Rate()
	if p.drain == nil {
		rate *= pacingGain + p.growth/4
	}
	p.chargeAtRate(now, size, rate)
}

// ChargeRepair is Charge within a series of retransmissions. They leave no faster than data has
// lately arrived, because a second loss takes long to repair.
func (p *Pacer) ChargeRepair(now time.Time, size int) {
	rate := p.Rate()
	if p.drain == nil { // otherwise the rate has just been measured
		delivered := max(p.recent.size, p.recentAtLoss, minWindow)
		rate = min(rate, headroom*float64(delivered)/p.base.Seconds())
	}
	p.chargeAtRate(now, size, rate)
}

func (p *Pacer) chargeAtRate(now time.Time, size int, rate float64) {
	// After a pause, a small part of the window may leave at once.
	credit := min(max(p.base/8, timerSlack), maxBurst)
	if earliest := now.Add(-credit); p.nextAt.Before(earliest) {
		p.nextAt = earliest
	}
	p.nextAt = p.nextAt.Add(time.Duration(float64(size) / rate * float64(time.Second)))
}

// Acked records that the receiver has acknowledged total bytes of the stream so far.
func (p *Pacer) Acked(now time.Time, total int64) {
	wasSilent := p.isSilent(now)
	newest, size := p.flight.acknowledge(total)
	if size == 0 {
		return
	}
	roundTrip := now.Sub(newest.sentAt)
	p.recent.add(now, size, p.base)

	// The delay and the loss that an outage causes say nothing about a queue.
	if wasSilent {
		p.endSilence(now)
	}
	p.silence.observeAck(now, newest)
	if p.silence.hasDelayed(newest) {
		p.loss.lost = 0
		return
	}

	// The receiver delays the acknowledgement of a lone packet.
	if newest.inFlight <= packetSize {
		return
	}
	p.jitter.observe(roundTrip)
	if p.lowest == 0 || roundTrip < p.base/2 {
		p.setBase(roundTrip)
	}

	isDelayed := roundTrip > p.base+p.noise()+p.queueTarget()
	if isDelayed && p.onlyLossesAreLate(now, newest) {
		p.queue = longQueue{}
		return
	}

	p.queue.observe(now, size, isDelayed)
	switch {
	case p.drain != nil:
		p.continueDrain(now, newest, roundTrip)
	case p.queue.hasLasted(max(p.base/4, 2*minQueueTarget)):
		p.startDrain(now)
	default:
		p.growWindow(now, size, newest, roundTrip)
	}

	p.round.roundTrips = append(p.round.roundTrips, roundTrip)
	if !newest.sentAt.Before(p.round.start) {
		p.endRound(now)
	}
}

// onlyLossesAreLate reports whether a burst has arrived except for its lost packets. Their delay,
// and the rate of their repairs, say nothing about a queue.
func (p *Pacer) onlyLossesAreLate(now time.Time, newest sentPacket) bool {
	const undetectedLosses = 4
	missing := (p.loss.lost + p.loss.previousLost + undetectedLosses) * packetSize
	missingByChance := int(min(missing, maxUsualLoss*float64(newest.inFlight)))

	isNearlyEmpty := p.flight.size < newest.inFlight/4
	return isNearlyEmpty || !p.flight.hasOlder(now.Add(-p.base), missingByChance)
}

// queueTarget returns the longest queue of our own that is acceptable. It grows with the queue of
// other traffic, since a flow's share of the link is its share of the queue.
func (p *Pacer) queueTarget() time.Duration {
	return min(max(p.lowest/4, minQueueTarget), maxQueueTarget) + (p.base-p.lowest)/2
}

// noise returns how much delay jitter and the usual loss explain.
func (p *Pacer) noise() time.Duration {
	return p.jitter.spread() + time.Duration(p.loss.usualLoss()*float64(p.base))
}

// metQueue reports whether a packet with this round trip has waited noticeably.
func (p *Pacer) metQueue(roundTrip time.Duration) bool {
	return roundTrip > p.base+p.noise()+p.queueTarget()/2
}

// growWindow raises the window for size acknowledged bytes, as far as the sender makes use of it.
func (p *Pacer) growWindow(now time.Time, size int, newest sentPacket, roundTrip time.Duration) {
	growth := p.growth
	if p.metQueue(roundTrip) {
		growth = minGrowth
	} else if p.window > largeWindow {
		growth = min(growth, maxGrowth/2)
	}

	used := float64(max(p.round.mostInFlight, newest.inFlight))
	grown := min(p.window+growth*float64(size), used*(headroom+growth))
	p.setWindow(now, max(p.window, grown))
}

// endRound adjusts the base round trip, the growth and the ceiling, and starts the next round.
func (p *Pacer) endRound(now time.Time) {
	p.noticeLongerRoute(now)
	p.judgeLosses(now)

	if p.drain == nil {
		typical := median(p.round.roundTrips)
		p.setBase(min(p.base, typical))
		switch {
		case p.metQueue(typical) || p.window >= p.loss.ceiling(now, p.base):
			p.growth = minGrowth
		case float64(p.round.mostInFlight) > p.window*3/4:
			p.growth = min(2*p.growth, maxGrowth)
		}
	}

	p.round = round{start: now, roundTrips: p.round.roundTrips[:0], mostInFlight: p.flight.size}
}

// noticeLongerRoute raises the lowest round trip if no packet of a whole period has reached it.
func (p *Pacer) noticeLongerRoute(now time.Time) {
	shortest := slices.Min(p.round.roundTrips)
	if p.period.shortest == 0 {
		p.period = period{start: now, shortest: shortest}
	}
	p.period.shortest = min(p.period.shortest, shortest)

	if now.Sub(p.period.start) > max(minPeriod, periodRounds*p.base) {
		p.lowest = max(p.lowest, p.period.shortest)
		p.base = max(p.base, p.lowest)
		p.period = period{}
	}
}

func (p *Pacer) setBase(roundTrip time.Duration) {
	p.base = max(roundTrip, timerSlack)
	if p.lowest == 0 || p.base < p.lowest {
		p.lowest = p.base
	}
}

func (p *Pacer) setWindow(now time.Time, window float64) {
	limit := min(max(shortPathWindow, maxRate*p.base.Seconds()), MaxWindow)
	p.window = max(min(window, limit, p.loss.ceiling(now, p.base)), minWindow)
}

// median sorts its argument, which must not be empty.
func median(durations []time.Duration) time.Duration {
	slices.Sort(durations)
	return durations[len(durations)/2]
}
