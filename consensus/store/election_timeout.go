package store

import (
	"time"

	"github.com/hashicorp/raft"
)

const (
	// timeoutsBeforeBackoff is how many election timeouts may pass without a leader before the
	// timeout is doubled.
	timeoutsBeforeBackoff = 6
	// maxElectionTimeout limits the doubling.
	maxElectionTimeout = 16 * heartbeat
)

// adaptElectionTimeout lengthens Raft's election timeout while no election produces a leader, until
// the store stops. A candidate and each voter must write the term and the vote to disk. If that
// takes longer than the timeout, no election ever succeeds.
func (s *Store) adaptElectionTimeout() {
	timeout := heartbeat
	var doubleAt time.Time // zero while there is a leader
	for {
		leaderChanged := s.Changed()
		_, hasLeader := s.Leader()
		switch now := time.Now(); {
		case hasLeader:
			timeout = heartbeat
			doubleAt = time.Time{}
			s.setElectionTimeout(timeout)
		case doubleAt.IsZero():
			doubleAt = now.Add(timeoutsBeforeBackoff * timeout)
		case now.After(doubleAt):
			timeout = min(2*timeout, maxElectionTimeout)
			doubleAt = now.Add(timeoutsBeforeBackoff * timeout)
			s.setElectionTimeout(timeout)
		}

		var timer <-chan time.Time
		if !hasLeader {
			timer = time.After(time.Until(doubleAt) + time.Millisecond)
		}
		select {
		case <-s.stopped:
			return
		case <-leaderChanged:
		case <-timer:
		}
	}
}

// setElectionTimeout sets Raft's election timeout. An election may take one to two times as long.
func (s *Store) setElectionTimeout(timeout time.Duration) {
	if s.raft.ReloadableConfig().ElectionTimeout == timeout {
		return
	}

	if err := s.updateRaftConfig(func(c *raft.ReloadableConfig) { c.ElectionTimeout = timeout }); err != nil {
		s.log.Warn("elections keep the time they have", "err", err)
		return
	}
	s.log.Info("elections have another time", "timeout", timeout)
}
