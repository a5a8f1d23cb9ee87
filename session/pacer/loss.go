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
	lossyRounds    int // since the overflow, with loss but without a queue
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
	hadQueue := queue > minLossQueue || p.drain != nil

	switch {
	case now.Sub(l.overflowAt) < 3*shortest: // these losses belong to the last overflow
	case hadQueue && l.isUnusual(window):
		l.overflowAt = now
		l.overflowWindow = window
		l.lossyRounds = 0
		p.setWindow(now, p.window)
	case !hadQueue:
		l.recordUsualRound()
	}

	l.previousLost = l.lost
	l.sent = 0
	l.lost = 0
	l.previousShortest = shortest
}

func (l *lossLimit) recordUsualRound() {
	decay := math.Exp(-l.sent / lossMemory)
	l.usualSent = l.usualSent*decay + l.sent
	l.usualLost = l.usualLost*decay + min(l.lost, maxUsualLoss*l.sent)
	if l.lost > 0 {
		l.lossyRounds++
	}
}

// ceiling returns the window that CUBIC would have reached since the last overflow.
func (l *lossLimit) ceiling(now time.Time, roundTrip time.Duration) float64 {
	if l.overflowAt.IsZero() || l.lossyRounds >= maxLossyRounds {
		return math.Inf(1)
	}

	elapsed := now.Sub(l.overflowAt).Seconds()
	packets := l.overflowWindow / packetSize
	sinceRecovery := elapsed - math.Cbrt(packets*(1-cubicBeta)/cubicC)
	cubic := packets + cubicC*sinceRecovery*sinceRecovery*sinceRecovery
	reno := packets*cubicBeta + elapsed/roundTrip.Seconds()/2
	return max(cubic, reno) * packetSize
}
