package followers

import (
	"time"

	"warren/mesh/identity"
)

// LeaderSettles is how long a change of Raft's leader has to last until devices hear of it. Busy
// controllers lose their leader often. Telling thousands of devices each time, and having them
// move to another controller, would keep the controllers busy.
const LeaderSettles = 10 * time.Second

// settledLeader is the leader as devices know it. The zero NodeID means that there is none.
type settledLeader struct {
	told, latest identity.NodeID
	since        time.Time
}

// note takes the present leader. It tells whether devices now know another one, and when to call
// again. Devices that know of none hear of a new one at once, or they would leave.
func (l *settledLeader) note(leader identity.NodeID) (changed bool, again <-chan time.Time) {
	if leader != l.latest {
		l.latest = leader
		l.since = time.Now()
	}
	if leader == l.told {
		return false, nil
	}
	if wait := LeaderSettles - time.Since(l.since); wait > 0 && !l.told.IsZero() {
		return false, time.After(wait)
	}
	l.told = leader
	return true, nil
}
