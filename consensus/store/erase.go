package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
)

// A user can erase rows of the component register, the list of a firm's hardware and software. That
// removes them from the state, but their text remains in the Raft log and in older snapshots. This
// file purges it: it starts a new log file, pads the log with empty entries, takes a snapshot, and
// deletes everything older. An erasure is identified by a rising sequence number.

// keyErased is the stable store's key for the newest erasure that has been purged from all files.
const keyErased = "warren/erased"

const (
	// eraseTail is how many entries stay in the log after an erasure. Raft needs entries before
	// and at a snapshot's index to reconcile logs: without them a follower can be stuck
	// permanently. So the leader first appends twice as many empty entries.
	eraseTail = 256
	// erasePause lets every controller take one step before the next begins. It doubles while
	// the old entries cannot be dropped.
	erasePause    = time.Second
	maxErasePause = 10 * time.Minute
)

// followErasures purges each new erasure from disk, until the store stops.
func (s *Store) followErasures() {
	for {
		changed := s.State().Watch()
		erasure := s.State().Snapshot().Rows().Erased()
		if purged, _ := s.disk.GetUint64([]byte(keyErased)); erasure > purged {
			if !s.purgeErased(erasure) {
				return
			}
			continue
		}

		select {
		case <-s.stopped:
			return
		case <-changed:
		}
	}
}

// purgeErased retries until no file contains the entries applied so far, or a later erasure
// supersedes this one. It returns false if the store stops first.
func (s *Store) purgeErased(erasure uint64) (running bool) {
	sleep := func(d time.Duration) bool {
		select {
		case <-s.stopped:
			return false
		case <-time.After(d):
			return true
		}
	}
	superseded := func() bool { return s.State().Snapshot().Rows().Erased() != erasure }

	index := s.raft.AppliedIndex()
	if !sleep(erasePause) || superseded() {
		return superseded() // if so, the caller starts again with the later erasure
	}

	s.disk.endSegment.Store(true) // the log can delete only whole files
	for pause := erasePause; sleep(pause); pause = min(2*pause, maxErasePause) {
		for n := 0; n < 2*eraseTail && s.raft.State() == raft.Leader; n++ {
			s.raft.Barrier(erasePause) // not awaited: Raft may never resolve it if it shuts down
		}
		if !sleep(erasePause) {
			return false
		}

		gone, err := s.dropThrough(index)
		if gone {
			err = s.disk.SetUint64([]byte(keyErased), erasure)
		}
		purged := gone && err == nil
		if purged || superseded() {
			return true
		}
		if err != nil && !errors.Is(err, raft.ErrRaftShutdown) {
			s.log.Warn("erased rows are still on disk", "err", err)
		}
	}
	return false
}

// dropThrough replaces all snapshots, and the log except for its tail, by a new snapshot. It
// reports whether the entries up to index are gone from all files.
func (s *Store) dropThrough(index uint64) (gone bool, _ error) {
	// Take a snapshot with a short tail, so that Raft compacts the log, and restore the setting.
	if err := s.updateRaftConfig(func(c *raft.ReloadableConfig) { c.TrailingLogs = eraseTail }); err != nil {
		return false, err
	}
	err := s.raft.Snapshot().Error()
	err = errors.Join(err, s.updateRaftConfig(func(c *raft.ReloadableConfig) { c.TrailingLogs = trailingSnapshots * s.cfg.SnapshotEvery }))
	if errors.Is(err, raft.ErrNothingNewToSnapshot) { // no contact with a leader since the start
		return false, nil
	}
	if err != nil {
		return false, err
	}

	// Delete the snapshots before the newest intact one, including damaged ones.
	intact, err := s.snaps.List()
	if err != nil || len(intact) == 0 {
		return false, err
	}
	all, err := s.snaps.FileSnapshotStore.List()
	for _, old := range all {
		if old.ID != intact[0].ID && old.Index <= intact[0].Index {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.snaps.dir, old.ID)))
		}
	}
	if err != nil {
		return false, err
	}

	// Each log file is named after its first index. All remaining files must begin after index.
	segments, err := filepath.Glob(filepath.Join(s.disk.folder, "*.wal"))
	for _, path := range segments {
		var first uint64
		if _, err := fmt.Sscanf(filepath.Base(path), "%d-", &first); err != nil || first <= index {
			return false, err
		}
	}
	return err == nil, err
}

// updateRaftConfig changes Raft's settings under a lock, because its callers change different
// settings concurrently.
func (s *Store) updateRaftConfig(change func(*raft.ReloadableConfig)) error {
	s.configMu.Lock()
	defer s.configMu.Unlock()
	conf := s.raft.ReloadableConfig()
	change(&conf)
	return s.raft.ReloadConfig(conf)
}
