package followers

import (
	"time"

	"warren/mesh/identity"
)

// LeaderSettles is how long a change of Raft's leader has to last until devices hear of it. Busy
// controllers lose their leader often. Telling thousands of devices each time, and having them
// move to another controller, would keep the controllers busy.
const LeaderSettles = 10 * time.Second

// settledLeader debounces changes of the leader. The zero NodeID means that there is no leader.
type settledLeader struct {
	announced identity.NodeID // the leader as devices know it
	latest    identity.NodeID // the real leader
	since     time.Time       // when latest last changed
}

// observeLeader records the current leader, and reports whether the announced leader has changed.
// If recheck is not nil, it fires when the call should be repeated. Devices that know of no leader
// hear of a new leader at once, or they would leave this controller.
func (l *settledLeader) observeLeader(leader identity.NodeID) (changed bool, recheck <-chan time.Time) {
	if leader != l.latest {
		l.latest = leader
		l.since = time.Now()
	}

	if leader == l.announced {
		return false, nil
	}
	if wait := LeaderSettles - time.Since(l.since); wait > 0 && !l.announced.IsZero() {
		return false, time.After(wait)
	}

	l.announced = leader
	return true, nil
}
