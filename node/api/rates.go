package api

import (
	"context"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/fault"
)

// What one member may ask of a controller: 20 calls a second, with room for
// a script that approves a batch. A call beyond that waits for its turn, for
// longestWait at most. A member that makes one call after another is therefore
// slowed down but never refused, and at most 20 of a member's calls wait at a time.
const (
	callsPerSecond = 20
	callsAtOnce    = 200
	longestWait    = time.Second
	maxRated       = 65536
)

// Rates count members' calls, and the streams they keep.
type Rates struct {
	perSecond   rate.Limit
	atOnce      int
	longestWait time.Duration

	mu      sync.Mutex
	members map[identity.NodeID]*rate.Limiter

	follows, heartbeats follows
}

// NewRates has counted nothing yet.
func NewRates() *Rates { return newRates(callsPerSecond, callsAtOnce, longestWait) }

func newRates(perSecond rate.Limit, atOnce int, longestWait time.Duration) *Rates {
	return &Rates{perSecond: perSecond, atOnce: atOnce, longestWait: longestWait, members: map[identity.NodeID]*rate.Limiter{}}
}

// Allow counts a call of a member and waits for its turn. It refuses a call that
// would wait too long, and does not count that one.
func (r *Rates) Allow(ctx context.Context, id identity.NodeID) error {
	wait, ok := r.reserve(id)
	if !ok {
		return fault.New(fault.Unavailable, "node %s sends too many requests", id.Short()).Try("again in a moment")
	}
	if wait > 0 && !retry.Pause(ctx, wait) {
		return ctx.Err()
	}
	return nil
}

// reserve takes the member's next turn and returns the time until then, unless that is too long.
func (r *Rates) reserve(id identity.NodeID) (wait time.Duration, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.members[id]
	if l == nil {
		if len(r.members) >= maxRated {
			clear(r.members)
		}
		l = rate.NewLimiter(r.perSecond, r.atOnce)
		r.members[id] = l
	}
	now := time.Now()
	turn := l.ReserveN(now, 1)
	wait = turn.DelayFrom(now)
	if wait > r.longestWait {
		turn.CancelAt(now)
		return 0, false
	}
	return wait, true
}
