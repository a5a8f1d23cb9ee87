package store

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"warren/mesh/identity"
)

// Voter is one controller of the cluster.
type Voter struct {
	Node identity.NodeID
	// Votes is false for a replica that does not vote yet.
	Votes bool
}

// Leader returns the Raft leader, and false if this controller knows of none.
func (s *Store) Leader() (identity.NodeID, bool) {
	if !s.hasStarted() {
		return identity.NodeID{}, false
	}
	_, id := s.raft.LeaderWithID()
	node, err := identity.ParseNodeID(string(id))
	return node, err == nil
}

// Changed returns a channel that is closed at the next change of leader or voters. Call it before
// Leader, so that no change is missed.
func (s *Store) Changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

// Voters returns the cluster's members, including non-voters. It is empty before Bootstrap or Run.
func (s *Store) Voters() []Voter {
	if !s.hasStarted() {
		return nil
	}

	var voters []Voter
	for _, server := range s.raft.GetConfiguration().Configuration().Servers {
		if node, err := identity.ParseNodeID(string(server.ID)); err == nil {
			voters = append(voters, Voter{Node: node, Votes: server.Suffrage == raft.Voter})
		}
	}
	return voters
}

// Trouble returns an ErrDisk if the last write to this controller's disk failed, and otherwise nil.
func (s *Store) Trouble() error {
	if err := s.disk.writeErr.Load(); err != nil {
		return *err
	}
	return nil
}

// Verify makes the next read of State linearisable: it returns nil once State includes every
// command that was acknowledged anywhere before the call. On a follower it returns NotLeaderError.
// It may also return ErrNoLeader or ErrStopped.
func (s *Store) Verify(ctx context.Context) error {
	if err := s.awaitRunning(ctx); err != nil {
		return err
	}

	for {
		if err := s.requireLeader(ctx); err != nil {
			return err
		}
		err := s.awaitReadIndex(ctx)
		if !errors.Is(err, errRefused) {
			return err
		}
		if err := s.waitFor(ctx, nil, time.After(retryDelay)); err != nil {
			return err
		}
	}
}

// awaitReadIndex implements Raft's read index (Ongaro, "Consensus: Bridging Theory and Practice",
// 6.4). The first call in a term uses a barrier, since a new leader's commit index may lag behind
// its predecessor's. Raft's AppliedIndex counts entries that are only queued for the state machine,
// so the state machine's own index is used. If that is behind, a barrier waits for the rest.
func (s *Store) awaitReadIndex(ctx context.Context) error {
	term := s.raft.CurrentTerm()
	if s.barrierTerm.Load() == term {
		index := s.raft.CommitIndex()
		if err := s.awaitFuture(ctx, s.raft.VerifyLeader()); err != nil {
			return err
		}
		if s.fsm.applied.Load() >= index {
			return s.fsm.haltReason()
		}
	}

	barrier := s.raft.Barrier(rpcTimeout)
	if err := s.awaitFuture(ctx, barrier); err != nil {
		return err
	}

	if entry, ok := barrier.(raft.IndexFuture); ok {
		s.fsm.markApplied(entry.Index())
	}
	s.barrierTerm.Store(term)
	return s.fsm.haltReason()
}

// awaitFuture waits for a future until ctx ends. Its goroutine ends when Raft resolves the future.
func (s *Store) awaitFuture(ctx context.Context, future raft.Future) error {
	s.mu.Lock()
	if s.stopping {
		s.mu.Unlock()
		return s.stopReason()
	}
	s.inflight.Add(1)
	s.mu.Unlock()

	result := make(chan error, 1)
	go func() {
		defer s.inflight.Done()
		result <- future.Error()
	}()

	select {
	case err := <-result:
		switch {
		case err == nil:
			return nil
		case errors.Is(err, raft.ErrRaftShutdown):
			return s.stopReason()
		default: // leadership is in doubt; nothing was written
			return errRefused
		}
	case <-s.stopped: // Raft leaves some futures unresolved when it shuts down
		return s.stopReason()
	case <-ctx.Done():
		return s.noLeaderError(ctx)
	}
}

func (s *Store) hasStarted() bool {
	select {
	case <-s.ready:
		return true
	default:
		return false
	}
}
