package node

import (
	"errors"
	"sync/atomic"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
	"warren/node/followers"
)

// A controller that is cut off from the others knows no Raft leader, and so has no updates. A
// member leaves it for another controller after a grace period. The period doubles between these
// bounds for as long as no controller has a leader.
const shortestGrace, longestGrace = 3 * time.Second, 2 * time.Minute

var errLeaderless = errors.New("it hears of no leader")

// leaderlessGrace ends one Follow stream, on which a controller sends updates (Views), if that
// controller stays without a leader for too long.
type leaderlessGrace struct {
	follower *follower
	timer    *time.Timer // ends the stream
	expired  atomic.Bool // the timer has fired
	waiting  bool        // the timer is running
}

// newLeaderlessGrace returns a stopped grace timer that calls cancel when it fires.
func (f *follower) newLeaderlessGrace(cancel func()) *leaderlessGrace {
	g := &leaderlessGrace{follower: f}
	g.timer = time.AfterFunc(longestGrace, func() {
		g.expired.Store(true)
		cancel()
	})
	g.timer.Stop()
	return g
}

// observeView starts the timer if v names no leader, and stops it if v names one. It does nothing
// on a controller, which follows all the others, or if there is no other controller to switch to.
func (g *leaderlessGrace) observeView(v *warrenv1.View) {
	f := g.follower
	leader := v.GetLeader()
	hasLeader := len(leader) == len(identity.NodeID{}) && !identity.NodeID(leader).IsZero()

	if f.member.isController() || len(f.member.knownControllers()) < 2 {
		return
	}

	switch {
	case hasLeader:
		g.timer.Stop()
		g.waiting = false
		f.resetGrace()
	case !g.waiting:
		grace := f.nextGrace()
		pool := f.member.currentPlan().Pool // nil in a small mesh
		if watchesAllMachines := pool != nil && pool.Concerns() == nil; watchesAllMachines {
			// Such a member is told at once that the leader is gone, and ordinary devices only
			// after LeaderSettles. Adding that delay makes both wait equally long.
			grace += followers.LeaderSettles
		}
		g.timer.Reset(grace)
		g.waiting = true
	}
}

// nextGrace doubles the grace period, within its bounds, and returns it.
func (f *follower) nextGrace() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.grace = min(max(2*f.grace, shortestGrace), longestGrace)
	return f.grace
}

func (f *follower) resetGrace() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.grace = 0
}
