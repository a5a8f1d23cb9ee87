package node

import (
	"errors"
	"sync/atomic"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
	"warren/node/followers"
)

// A controller that hears of no leader, cut off from the others, learns nothing
// new. It is left for another after a while; where no other has one either,
// after longer and longer.
const shortestGrace, longestGrace = 3 * time.Second, 2 * time.Minute

var errLeaderless = errors.New("it hears of no leader")

// leaderlessGrace is one Follow's patience with a controller without a leader.
type leaderlessGrace struct {
	follower *follower
	leave    *time.Timer // ends the Follow
	left     atomic.Bool // it did
	waiting  bool
}

func (f *follower) wait(cancel func()) *leaderlessGrace {
	g := &leaderlessGrace{follower: f}
	g.leave = time.AfterFunc(longestGrace, func() {
		g.left.Store(true)
		cancel()
	})
	g.leave.Stop()
	return g
}

// hear sees whether the controller names a leader. Controllers follow all the
// others, and who knows one controller only has no other to go to.
func (g *leaderlessGrace) hear(v *warrenv1.View) {
	f := g.follower
	leader := v.GetLeader()
	switch led := len(leader) == len(identity.NodeID{}) && !identity.NodeID(leader).IsZero(); {
	case f.member.isController() || len(f.member.knownControllers()) < 2:
	case led:
		g.leave.Stop()
		g.waiting = false
		f.forgive()
	case !g.waiting:
		grace := f.lengthen()
		if pool := f.member.now().Pool; pool != nil && pool.Concerns() == nil {
			grace += followers.LeaderSettles // devices are told that much later, and this member at once
		}
		g.leave.Reset(grace)
		g.waiting = true
	}
}

// lengthen is how long the next controller without a leader is followed.
func (f *follower) lengthen() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.grace = min(max(2*f.grace, shortestGrace), longestGrace)
	return f.grace
}

func (f *follower) forgive() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.grace = 0
}
