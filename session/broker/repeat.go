package broker

import (
	"bytes"
	"time"
)

// The sender repeats the packets whose loss would take longest to repair: those of the handshake,
// small messages such as keystrokes, and retransmissions, which pion sends again only after a
// second. DTLS discards the copies, so the receiver needs no support for this.

const (
	repeatDelay = 10 * time.Millisecond
	// lateRepeatDelay outlasts a short burst of loss.
	lateRepeatDelay = 30 * time.Millisecond
	// repeatShare is the part of the pacer's rate that copies may take.
	repeatShare = 0.1
	// repeatSavings is for how long an unused share adds up.
	repeatSavings = 500 * time.Millisecond
)

// repeatHandshake sends p once more, unless the handshake is over before that.
func (s *sender) repeatHandshake(p outgoingPacket) {
	p.data = bytes.Clone(p.data)
	time.AfterFunc(repeatDelay, func() {
		s.mu.Lock()
		defer s.mu.Unlock()

		// SCTP's packets are the last of the handshake, so this side may finish before they arrive.
		isNeeded := s.pacer == nil || bytes.HasPrefix(p.data, []byte{dtlsApplicationData})
		if isNeeded && !s.closed {
			_ = s.transmit(p.data, p.to)
		}
	})
}

// repeatData sends p again after each of the delays in turn, until it is acknowledged.
func (s *sender) repeatData(p outgoingPacket, delays ...time.Duration) {
	if len(delays) == 0 {
		return
	}

	p.data = bytes.Clone(p.data)
	time.AfterFunc(delays[0], func() {
		s.mu.Lock()
		defer s.mu.Unlock()

		now := time.Now()
		if !s.needsRepeat(p) || !s.repeats.spend(now, p.sizeOnLink(), s.pacer.Rate()) {
			return
		}
		_ = s.transmit(p.data, p.to)
		s.pacer.Charge(now, p.sizeOnLink())
		s.repeatData(p, delays[1:]...)
	})
}

func (s *sender) needsRepeat(p outgoingPacket) bool {
	// Later bulk data makes SCTP notice the loss by itself. If a copy then arrived, pion would take
	// it for its retransmission, and conclude that everything in between was lost.
	if p.kind == smallMessage && s.bulkEnd > p.end {
		return false
	}
	// The acknowledged bytes may be those of later packets, so only a full count is certain.
	return !s.closed && s.acked < s.packed
}

// repeatBudget limits the copies, so that they do not worsen congestion.
type repeatBudget struct {
	spentUntil time.Time
}

// spend reports whether a copy of size bytes is affordable at this rate, and then counts it.
func (b *repeatBudget) spend(now time.Time, size int, rate float64) bool {
	if b.spentUntil.After(now) {
		return false
	}

	if earliest := now.Add(-repeatSavings); b.spentUntil.Before(earliest) {
		b.spentUntil = earliest
	}
	b.spentUntil = b.spentUntil.Add(time.Duration(float64(size) / (repeatShare * rate) * float64(time.Second)))
	return true
}
