package pacer

import "time"

// maxAckDelay is how long a receiver may hold back an acknowledgement.
const maxAckDelay = 200 * time.Millisecond

// silence follows the recovery from an outage of the link.
type silence struct {
	ackedAt    time.Time
	endedAt    time.Time
	repairedAt time.Time // when a packet from before endedAt was last acknowledged
}

// isSilent reports whether a burst has gone unanswered for longer than a queue explains.
func (p *Pacer) isSilent(now time.Time) bool {
	if p.flight.size <= minWindow {
		return false
	}

	limit := 2*p.base + maxAckDelay
	return now.Sub(p.silence.ackedAt) > limit && now.Sub(p.flight.packets[0].sentAt) > limit
}

// endSilence halves the window, since the link may be slower now. More often it was only gone, so
// the window may double again at once.
func (p *Pacer) endSilence(now time.Time) {
	p.silence.endedAt = now
	p.drain = nil
	p.queue = longQueue{}
	p.growth = maxGrowth
	p.setWindow(now, p.window/2)
}

// observeAck records the acknowledgement of a packet.
func (s *silence) observeAck(now time.Time, packet sentPacket) {
	s.ackedAt = now
	if packet.sentAt.Before(s.endedAt) {
		s.repairedAt = now
	}
}

// hasDelayed reports whether a packet has waited for the end of the silence, or for its repairs.
func (s *silence) hasDelayed(packet sentPacket) bool { return packet.sentAt.Before(s.repairedAt) }
