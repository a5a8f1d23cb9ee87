package store

import (
	"bytes"
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"warren/consensus/state"
)

// Replace swaps the leader's whole state for a snapshot. build makes the snapshot from the current
// state and the revision that the new state must have. Commands wait meanwhile, and none is lost.
// Raft sends the snapshot to the other controllers.
//
// The leader has the new state before a majority does, so this is only for recovery.
func (s *Store) Replace(ctx context.Context, build func(current state.View, revision uint64) ([]byte, error)) error {
	s.replaceMu.Lock()
	defer s.replaceMu.Unlock()
	select {
	case <-s.stopped: // pending commands may never finish and release applyMu
		return s.stopReason()
	default:
	}

	s.applyMu.Lock()
	defer s.applyMu.Unlock()
	if err := s.Verify(ctx); err != nil {
		return err
	}

	last := s.raft.LastIndex()
	snapshot, err := build(s.State().Snapshot(), last+1)
	if err != nil {
		return err
	}
	if err := state.New().Unmarshal(snapshot); err != nil { // Raft panics if restoring a snapshot fails
		return err
	}

	meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: last, Size: int64(len(snapshot))}
	if err := s.raft.Restore(meta, bytes.NewReader(snapshot), 0); err != nil {
		return fmt.Errorf("replace the state: %w", err)
	}
	return s.Verify(ctx)
}

// dropStaleLog empties a log that ends before the newest snapshot. Raft does so itself after it has
// stored such a snapshot. After a crash between these two steps, the log would reject every new
// entry, since it allows no gap.
func (d *disk) dropStaleLog(snapshotIndex uint64) error {
	last, err := d.LastIndex()
	if err != nil || last == 0 || last >= snapshotIndex {
		return err
	}

	first, err := d.FirstIndex()
	if err != nil {
		return err
	}
	return d.DeleteRange(first, last)
}
