package api

import (
	"context"
	"sync"
	"time"

	"warren/internal/retry"
	"warren/internal/throttle"
	"warren/mesh/identity"
	"warren/node/fault"
)

// A member may make 20 calls a second to a controller, with a burst that allows for a script that
// approves a batch. A call over the limit waits for its turn, for at most longestWait. A member
// that makes one call after another is therefore slowed down but never refused, and at most 20 of
// its calls wait at a time.
const (
	callsPerSecond = 20
	callBurst      = 200
	longestWait    = time.Second
	maxLimiters    = 65536
)

// Rates limits each member's calls and open streams.
type Rates struct {
	calls       throttle.Limiter[identity.NodeID]
	longestWait time.Duration
	// reserving makes one step of reserving a turn and cancelling it. A turn cannot be given back
	// once a later one has been reserved.
	reserving sync.Mutex

	follows, heartbeats streamSet
}

// NewRates returns a Rates with a controller's default limits.
func NewRates() *Rates { return newRates(time.Second/callsPerSecond, callBurst, longestWait) }

func newRates(interval time.Duration, burst int, longestWait time.Duration) *Rates {
	return &Rates{
		calls:       throttle.Limiter[identity.NodeID]{Interval: interval, Burst: burst, MaxKeys: maxLimiters},
		longestWait: longestWait,
	}
}

// Allow counts a call of a member and waits for its turn. It refuses a call that
// would wait too long, and does not count that one.
func (r *Rates) Allow(ctx context.Context, id identity.NodeID) error {
	wait, ok := r.reserveTurn(id)
	if !ok {
		return fault.New(fault.Unavailable, "node %s sends too many requests", id.Short()).Try("again in a moment").Says(fault.TooManyRequests)
	}
	if wait > 0 && !retry.Pause(ctx, wait) {
		return ctx.Err()
	}
	return nil
}

// reserveTurn takes the member's next turn and returns the time until then, unless that is too
// long.
func (r *Rates) reserveTurn(id identity.NodeID) (wait time.Duration, ok bool) {
	r.reserving.Lock()
	defer r.reserving.Unlock()

	now := time.Now()
	turn := r.calls.Bucket(id).ReserveN(now, 1)
	wait = turn.DelayFrom(now)
	if wait > r.longestWait {
		turn.CancelAt(now)
		return 0, false
	}
	return wait, true
}
