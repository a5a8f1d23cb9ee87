package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"warren/mesh/identity"
)

// ErrLastVoter means that a removal would leave the cluster without a voter.
var ErrLastVoter = errors.New("the last voter stays")

const (
	// progressInterval is how often Promote polls a replica's applied index.
	progressInterval = 50 * time.Millisecond
	// voterSyncTimeout is how long Promote waits for voters that are behind.
	voterSyncTimeout = 2 * time.Second
)

// Progress asks another controller for its applied index, the result of Store.Applied.
type Progress func(ctx context.Context, node identity.NodeID) (uint64, error)

// AddReplica adds node to the Raft cluster as a non-voter, unless it is a member already. On a
// follower it returns NotLeaderError. It may also return ErrNoLeader or ErrStopped.
func (s *Store) AddReplica(ctx context.Context, node identity.NodeID) error {
	id := raft.ServerID(node.String())
	address := raft.ServerAddress(node.String())
	return s.changeMembership(ctx, func() (bool, error) { return s.isMember(node), nil },
		func() raft.Future { return s.raft.AddNonvoter(id, address, 0, rpcTimeout) })
}

// Promote makes a replica a voter once it has caught up. AddVoter alone would count the replica
// towards the quorum while its log is still empty, and with two such voters of three the cluster
// stalls. The replica catches up in rounds, until a round takes less than an election timeout
// (Ongaro, "Consensus: Bridging Theory and Practice", 4.2.1). Promote then waits up to two seconds
// for the other voters to learn of the new voter.
func (s *Store) Promote(ctx context.Context, node identity.NodeID, applied Progress) error {
	if err := s.AddReplica(ctx, node); err != nil {
		return err
	}

	if !s.isVoter(node) {
		if err := s.awaitCatchUp(ctx, node, applied); err != nil {
			return fmt.Errorf("controller %s has not caught up: %w", node.Short(), err)
		}
	}

	err := s.changeMembership(ctx, func() (bool, error) { return s.isVoter(node), nil },
		func() raft.Future { return s.addVoter(node) })
	if err == nil {
		s.awaitVoters(ctx, applied)
	}
	return err
}

// addVoter follows the promotion with an empty entry. Raft sends the promotion before it counts
// the new voter, and ignores a response that arrives in between. If the quorum needs that vote,
// only a later entry gets the promotion committed.
func (s *Store) addVoter(node identity.NodeID) raft.Future {
	promotion := s.raft.AddVoter(raft.ServerID(node.String()), raft.ServerAddress(node.String()), 0, rpcTimeout)
	s.raft.Barrier(rpcTimeout)
	return promotion
}

// awaitVoters waits up to voterSyncTimeout for the other voters to apply all committed entries. A
// voter that does not know of a new voter refuses to vote for it, and is too far behind to win an
// election itself. If the leader died then, the cluster might never elect another.
func (s *Store) awaitVoters(ctx context.Context, applied Progress) {
	ctx, cancel := context.WithTimeout(ctx, voterSyncTimeout)
	defer cancel()

	target := s.raft.CommitIndex()
	behind := func(v Voter) bool {
		if !v.Votes || v.Node == s.cfg.Self {
			return false
		}
		at, err := applied(ctx, v.Node)
		return err != nil || at < target
	}

	for slices.ContainsFunc(s.Voters(), behind) {
		if s.waitFor(ctx, nil, time.After(progressInterval)) != nil {
			return
		}
	}
}

// awaitCatchUp waits until node reaches the leader's commit index within one heartbeat.
func (s *Store) awaitCatchUp(ctx context.Context, node identity.NodeID, applied Progress) error {
	for {
		began := time.Now()
		target := s.raft.CommitIndex()
		for {
			if err := s.requireLeader(ctx); err != nil {
				return err
			}
			at, err := applied(ctx, node)
			if err == nil && at >= target {
				break
			}
			if waitErr := s.waitFor(ctx, nil, time.After(progressInterval)); waitErr != nil {
				return errors.Join(waitErr, err)
			}
		}

		if time.Since(began) < heartbeat {
			return nil
		}
	}
}

// Remove takes a node out of the cluster. A leader that is asked to remove itself transfers the
// leadership and returns NotLeaderError, so that the new leader can remove it. Removing the only
// voter fails with ErrLastVoter.
func (s *Store) Remove(ctx context.Context, node identity.NodeID) error {
	isRemoved := func() (bool, error) {
		switch {
		case !s.isMember(node):
			return true, nil
		case s.voterCount() == 1 && s.isVoter(node):
			return false, ErrLastVoter
		case node == s.cfg.Self:
			if err := s.HandOver(ctx); err != nil {
				return false, err
			}
			return false, s.requireLeader(ctx) // the error names the new leader
		}
		return false, nil
	}

	id := raft.ServerID(node.String())
	return s.changeMembership(ctx, isRemoved, func() raft.Future { return s.raft.RemoveServer(id, 0, rpcTimeout) })
}

// HandOver transfers the leadership to another voter. It does nothing on a follower, and fails if
// no other voter can take over.
func (s *Store) HandOver(ctx context.Context) error {
	if err := s.awaitRunning(ctx); err != nil {
		return err
	}
	if s.raft.State() != raft.Leader {
		return nil
	}

	leaderChanged := s.Changed()
	if err := s.awaitFuture(ctx, s.raft.LeadershipTransfer()); err != nil && !errors.Is(err, errRefused) {
		return err
	}

	for s.raft.State() == raft.Leader {
		if err := s.waitFor(ctx, leaderChanged, nil); err != nil {
			return err
		}
		leaderChanged = s.Changed()
	}
	return nil
}

// changeMembership retries a change of the cluster until it is committed. begin starts the change,
// and done reports whether the configuration already has it, so a change may be requested twice.
func (s *Store) changeMembership(ctx context.Context, done func() (bool, error), begin func() raft.Future) error {
	if err := s.awaitRunning(ctx); err != nil {
		return err
	}

	for {
		if err := s.requireLeader(ctx); err != nil {
			return err
		}

		ok, err := done()
		if err != nil {
			return err
		}
		if ok { // the change exists, but may not be committed yet
			begin = func() raft.Future { return s.raft.Barrier(rpcTimeout) }
		}

		err = s.awaitFuture(ctx, begin())
		if !errors.Is(err, errRefused) {
			return err
		}
		if err := s.waitFor(ctx, nil, time.After(retryDelay)); err != nil {
			return err
		}
	}
}

func (s *Store) isMember(node identity.NodeID) bool {
	for _, v := range s.Voters() {
		if v.Node == node {
			return true
		}
	}
	return false
}

func (s *Store) isVoter(node identity.NodeID) bool {
	for _, v := range s.Voters() {
		if v.Node == node {
			return v.Votes
		}
	}
	return false
}

// voterCount returns the number of voting members.
func (s *Store) voterCount() int {
	n := 0
	for _, v := range s.Voters() {
		if v.Votes {
			n++
		}
	}
	return n
}

// Applied returns Raft's applied index on this replica, or 0 before Run.
func (s *Store) Applied() uint64 {
	if !s.hasStarted() {
		return 0
	}
	return s.raft.AppliedIndex()
}

// Current confirms that this controller leads and has applied all committed commands, and returns
// the state's revision. A follower passes that revision to Reach for a linearisable read.
func (s *Store) Current(ctx context.Context) (uint64, error) {
	if err := s.Verify(ctx); err != nil {
		return 0, err
	}
	return s.State().Revision(), nil
}

// Reach waits until the local state has reached a revision.
func (s *Store) Reach(ctx context.Context, revision uint64) error {
	if err := s.awaitRunning(ctx); err != nil {
		return err
	}

	for {
		watch := s.State().Watch()
		if s.State().Revision() >= revision {
			return s.fsm.haltReason()
		}

		select {
		case <-watch:
		case <-s.stopped:
			return s.stopReason()
		case <-ctx.Done():
			return s.noLeaderError(ctx)
		}
	}
}
