package store

import (
	"bytes"
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"warren/consensus/state"
)

// Replace has the leader swap the whole state for a snapshot, which build makes from the current
// state and the revision that it is to have. Commands wait meanwhile, and none is lost. The other
// controllers are sent the snapshot.
//
// The leader has the new state before a majority does, so this is only for recovery.
func (s *Store) Replace(ctx context.Context, build func(current state.View, revision uint64) ([]byte, error)) error {
	s.replacing.Lock()
	defer s.replacing.Unlock()
	select {
	case <-s.stopped: // Raft may never answer the commands that it holds
		return s.gone()
	default:
	}

	s.applying.Lock()
	defer s.applying.Unlock()
	if err := s.Verify(ctx); err != nil {
		return err
	}

	last := s.raft.LastIndex()
	snapshot, err := build(s.State().Snapshot(), last+1)
	if err != nil {
		return err
	}
	if err := state.New().Unmarshal(snapshot); err != nil { // Raft panics at one that is refused
		return err
	}

	meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: last, Size: int64(len(snapshot))}
	if err := s.raft.Restore(meta, bytes.NewReader(snapshot), 0); err != nil {
		return fmt.Errorf("replace the state: %w", err)
	}
	return s.Verify(ctx)
}

// dropOvertaken empties a log that ends before the newest snapshot. Raft does that once it has stored
// such a snapshot. After a crash in between, the log could take no entry, since it allows no gap.
func (d *disk) dropOvertaken(covered uint64) error {
	last, err := d.LastIndex()
	if err != nil || last == 0 || last >= covered {
		return err
	}
	first, err := d.FirstIndex()
	if err != nil {
		return err
	}
	return d.DeleteRange(first, last)
}
