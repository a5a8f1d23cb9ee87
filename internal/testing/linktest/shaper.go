package linktest

import (
	"cmp"
	"math/rand/v2"
	"sync"
	"time"
)

// defaultQueue is the default of Link.Queue.
const defaultQueue = 100 * time.Millisecond

// Link describes how a network link delays and drops packets, alike in each direction.
type Link struct {
	RoundTrip time.Duration
	// Mbit is the rate in Mbit/s.
	Mbit float64
	// Queue is how long packets may wait at the bottleneck before more are dropped. 0 means 100 ms.
	Queue time.Duration
	// Loss is the probability that a packet is dropped at random.
	Loss float64
	// LossBurst is the time after a random drop during which all packets are dropped.
	LossBurst time.Duration
	// Jitter is the largest random addition to a packet's delay. It does not reorder packets.
	Jitter time.Duration
	// Reorder is the probability that a packet is held back for a tenth of the round trip.
	Reorder float64
}

// Shaper models one direction of a Link. It is safe for concurrent use.
type Shaper struct {
	mu          sync.Mutex
	link        Link
	random      *rand.Rand
	idleAt      time.Time // when the queue will be empty
	burstEnd    time.Time
	lastArrival time.Time
}

// NewShaper returns a Shaper whose random choices follow from seed.
func NewShaper(link Link, seed uint64) *Shaper {
	return &Shaper{link: link, random: rand.New(rand.NewPCG(seed, 0))}
}

// Change applies another Link to the packets that follow.
func (s *Shaper) Change(link Link) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.link = link
}

// Admit returns the arrival time of a packet of size bytes that is sent now, or false if the packet
// is dropped.
func (s *Shaper) Admit(now time.Time, size int) (time.Time, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// Drop the packet during a burst of losses or if the queue is full, and otherwise at random.
	wait := max(s.idleAt.Sub(now), 0)
	if now.Before(s.burstEnd) || wait > cmp.Or(s.link.Queue, defaultQueue) {
		return time.Time{}, false
	}
	if s.random.Float64() < s.link.Loss {
		s.burstEnd = now.Add(s.link.LossBurst)
		return time.Time{}, false
	}

	// The packet leaves after those in the queue, and travels for half a round trip plus jitter. It
	// never arrives before an earlier packet, unless that one was held back.
	transmission := time.Duration(float64(size) * 8 * float64(time.Microsecond) / s.link.Mbit)
	s.idleAt = now.Add(wait + transmission)
	jitter := time.Duration(s.random.Float64() * float64(s.link.Jitter))
	if arrival := s.idleAt.Add(s.link.RoundTrip/2 + jitter); arrival.After(s.lastArrival) {
		s.lastArrival = arrival
	}

	if s.random.Float64() < s.link.Reorder {
		return s.lastArrival.Add(s.link.RoundTrip / 10), true
	}
	return s.lastArrival, true
}
