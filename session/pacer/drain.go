package pacer

import "time"

// minSamples is the number of acknowledgements from which a rate or a round trip is derived.
const minSamples = 3

// drain is the state of a Pacer that is emptying its queue.
type drain struct {
	start        time.Time
	rate         float64 // the link's, in bytes a second
	windowBefore float64
	emptiedAt    time.Time       // when the flight first fitted the lowered window
	roundTrips   []time.Duration // of the packets that were sent after that
}

func (p *Pacer) startDrain(now time.Time) {
	p.drain = &drain{start: now, windowBefore: p.window}
	p.growth = minGrowth
	p.lowerWindow(now)
}

// lowerWindow sets the window to less than the link holds without a queue.
func (p *Pacer) lowerWindow(now time.Time) {
	// The last round trip bounds the error of a short measurement.
	p.drain.rate = max(p.queue.rate(), float64(p.recent.size)/p.base.Seconds()/2)

	// The base may include an earlier queue of our own. Aiming below it finds that out.
	roundTrip := (p.lowest + p.base) / 2
	p.setWindow(now, drainGain*min(p.drain.rate*roundTrip.Seconds(), p.drain.windowBefore))
}

// continueDrain handles an acknowledgement. Once the base round trip is measured, the drain ends.
func (p *Pacer) continueDrain(now time.Time, newest sentPacket, roundTrip time.Duration) {
	d := p.drain

	// A queue that persists gives a more exact rate. Later on, the lowered window would distort it.
	if elapsed := now.Sub(d.start); elapsed < p.base && p.queue.hasLasted(elapsed) {
		p.lowerWindow(now)
	}

	if d.emptiedAt.IsZero() && p.Room() >= 0 {
		d.emptiedAt = now
	}
	if d.emptiedAt.IsZero() || newest.sentAt.Before(d.emptiedAt) {
		return
	}

	d.roundTrips = append(d.roundTrips, roundTrip)
	if len(d.roundTrips) < minSamples || newest.sentAt.Sub(d.emptiedAt) < p.base/2 {
		return
	}

	// After an overflow, the packets that are still missing would be taken for a longer round trip.
	if p.loss.overflowAt.Before(d.start) {
		p.setBase(median(d.roundTrips))
	}
	p.setWindow(now, min(d.rate*p.base.Seconds(), d.windowBefore))
	p.queue = longQueue{}
	p.drain = nil
}
