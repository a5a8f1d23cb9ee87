package screen

import (
	"slices"
	"time"
)

const (
	// minRateLimit is the lowest limit that is honoured, in bytes a second. Below it the picture
	// would be useless.
	minRateLimit = 100_000 / 8
	// burstTime is how long unused bandwidth can be saved up, so that a typed letter is shown
	// without delay.
	burstTime = 100 * time.Millisecond
	// A frame costs more than its own bytes on the wire. The packet headers (SCTP, DTLS, UDP and
	// IPv6 inside an overlay packet) add an eighth, and one packet is not full.
	overheadDivisor  = 8
	overheadPerFrame = 100
)

// bandwidthBudget is a token bucket that enforces the viewer's bandwidth limit. It fills with time,
// and each frame is charged to it. The zero value has no limit.
//
// The size of a video frame is unknown until it is encoded, so it may overdraw the budget, and the
// next frame then waits. An encoded video frame may have to wait too, so that no second exceeds the
// limit.
type bandwidthBudget struct {
	limit      float64 // bytes a second
	balance    float64 // bytes; negative when overdrawn
	refilledAt time.Time
	recent     []sentBytes // the frames sent in the last second
}

type sentBytes struct {
	at    time.Time
	bytes int
}

// setLimit sets the limit in kbit/s; 0 removes it.
func (b *bandwidthBudget) setLimit(kbit uint32, now time.Time) {
	limit := float64(kbit) * 1000 / 8
	if limit > 0 {
		limit = max(limit, minRateLimit)
	}

	if b.limit == 0 {
		b.balance = 0
		b.refilledAt = now
	}
	b.limit = limit
}

// availableBytes refills the budget, and returns how many bytes of frames may be sent now. limited
// is false if there is no limit.
func (b *bandwidthBudget) availableBytes(now time.Time) (bytes float64, limited bool) {
	if b.limit == 0 {
		return 0, false
	}

	capacity := max(b.limit*burstTime.Seconds(), minWindow)
	b.balance = min(b.balance+b.limit*now.Sub(b.refilledAt).Seconds(), capacity)
	b.refilledAt = now
	return b.balance / (1 + 1.0/overheadDivisor), true
}

// dropSavings is called before each video frame. Saved bandwidth is not meant for video, whose
// frames may overdraw the budget anyway.
func (b *bandwidthBudget) dropSavings() { b.balance = min(b.balance, 0) }

// earliestSend returns when a video frame of that size can be sent without exceeding the limit
// within one second.
func (b *bandwidthBudget) earliestSend(bytes int, now time.Time) time.Time {
	b.pruneRecent(now)
	excess := float64(bytes) - b.limit
	for _, f := range b.recent {
		excess += float64(f.bytes)
	}

	when := now
	for i := 0; i < len(b.recent) && excess > 0 && bytes > 0; i++ { // a frame above the limit gets a second to itself
		excess -= float64(b.recent[i].bytes)
		when = b.recent[i].at.Add(time.Second)
	}
	return when
}

func (b *bandwidthBudget) chargeFrame(bytes int, now time.Time) {
	b.balance -= float64(bytes + bytes/overheadDivisor + overheadPerFrame)
	b.pruneRecent(now)
	if b.limit > 0 {
		b.recent = append(b.recent, sentBytes{now, bytes})
	}
}

func (b *bandwidthBudget) pruneRecent(now time.Time) {
	b.recent = slices.DeleteFunc(b.recent, func(f sentBytes) bool { return b.limit == 0 || now.Sub(f.at) >= time.Second })
}
