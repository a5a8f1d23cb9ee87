package pacer

import (
	"math"
	"slices"
	"time"
)

const (
	// cubicBeta and cubicC are the constants of RFC 9438, sections 4.6 and 5.
	cubicBeta = 0.7
	cubicC    = 0.4
	// fastConvergence lowers the plateau after a repeated overflow, so that a newer flow can grow
	// (RFC 9438, section 4.7).
	fastConvergence = (1 + cubicBeta) / 2
	// nearOverflow is the share of the last overflow's window from which the queue may be full again.
	nearOverflow = 0.8
	// minCleanRun is how many packets without loss suggest that the path loses none at random.
	minCleanRun = 100
	// lossMemory is about how many packets the usual loss is averaged over.
	lossMemory = 2000
	// maxUsualLoss is the highest share of packets whose loss can count as random.
	maxUsualLoss = 0.125
	// After maxLossyRounds the ceiling is lifted: the overflow was probably random loss too, and on
	// such a path CUBIC could not use the room that is left for it.
	maxLossyRounds = 3
	// overflowGain limits the window of an overflow to this multiple of what the link holds.
	overflowGain = 1.3
	// minLossQueue is the shortest queue that can have overflowed.
	minLossQueue = 4 * time.Millisecond
)

// lossLimit tells overflowing queues from random loss, and limits the window after an overflow.
type lossLimit struct {
	sent, lost           float64 // packets in this round
	usualSent, usualLost float64 // decaying sums over the rounds without a queue
	previousLost         float64
	previousShortest     time.Duration

	overflowAt     time.Time
	overflowWindow float64
	plateau        float64 // the window at which the ceiling levels off before it rises again
	lossyRounds    int     // since the overflow, with loss but without a queue
	// cleanRun counts packets without loss since the overflow. A loss resets it, unless it has
	// reached minCleanRun.
	cleanRun float64
}

func (l *lossLimit) usualLoss() float64 { return l.usualLost / max(l.usualSent, 1) }

// isUnusual reports whether this round's losses are three standard deviations above the usual.
func (l *lossLimit) isUnusual(window float64) bool {
	expected := l.usualLoss() * window / packetSize
	return l.lost > expected+3*math.Sqrt(expected)
}

// judgeLosses decides at the end of a round whether a queue has overflowed.
func (p *Pacer) judgeLosses(now time.Time) {
	l := &p.loss
	window := p.window
	if p.drain != nil {
		window = min(p.drain.windowBefore, overflowGain*p.drain.rate*p.base.Seconds())
	}

	// Loss looks like delay, so a short queue has to have been there a round earlier.
	shortest := slices.Min(p.round.roundTrips)
	queue := min(shortest, l.previousShortest) - p.lowest - p.noise()
	hadQueue := queue > minLossQueue || p.drain != nil || l.repeatsOverflow(window)

	switch {
	case now.Sub(l.overflowAt) < 3*shortest: // these losses belong to the last overflow
	case hadQueue && l.isUnusual(window):
		l.recordOverflow(now, window)
		p.setWindow(now, p.window)
	case !hadQueue:
		l.recordUsualRound()
	}

	if l.lost == 0 {
		l.cleanRun += l.sent
	} else if l.cleanRun < minCleanRun {
		l.cleanRun = 0
	}
	l.previousLost = l.lost
	l.sent = 0
	l.lost = 0
	l.previousShortest = shortest
}

// repeatsOverflow reports whether losses had ceased after the last overflow, and have returned at
// about the same window. That is the only sign of a queue that is too shallow to show as delay.
func (l *lossLimit) repeatsOverflow(window float64) bool {
	hasLossAgain := l.cleanRun >= minCleanRun && l.lost > 0
	return l.hasCeiling() && hasLossAgain && window > nearOverflow*l.overflowWindow
}

func (l *lossLimit) recordOverflow(now time.Time, window float64) {
	l.plateau = window
	if l.hasCeiling() {
		l.plateau *= fastConvergence
	}

	l.overflowAt = now
	l.overflowWindow = window
	l.lossyRounds = 0
	l.cleanRun = 0
}

func (l *lossLimit) recordUsualRound() {
	decay := math.Exp(-l.sent / lossMemory)
	l.usualSent = l.usualSent*decay + l.sent
	l.usualLost = l.usualLost*decay + min(l.lost, maxUsualLoss*l.sent)
	if l.lost > 0 {
		l.lossyRounds++
	}
}

func (l *lossLimit) hasCeiling() bool {
	return !l.overflowAt.IsZero() && l.lossyRounds < maxLossyRounds
}

// ceiling returns the window that CUBIC would have reached since the last overflow.
func (l *lossLimit) ceiling(now time.Time, roundTrip time.Duration) float64 {
	if !l.hasCeiling() {
		return math.Inf(1)
	}

	elapsed := now.Sub(l.overflowAt).Seconds()
	reduced := cubicBeta * l.overflowWindow / packetSize
	plateau := l.plateau / packetSize
	sinceRecovery := elapsed - math.Cbrt((plateau-reduced)/cubicC)
	cubic := plateau + cubicC*sinceRecovery*sinceRecovery*sinceRecovery
	reno := reduced + elapsed/roundTrip.Seconds()/2
	return max(cubic, reno) * packetSize
}
