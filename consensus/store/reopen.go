package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// This file keeps the Raft log consistent through failed writes, such as on a full disk.

// errTermLost means that the store began to stop while Raft's newest term could not be written.
// Nothing that Raft did in that term may reach the disk.
var errTermLost = errors.New("the newest term is not on disk")

// appendEntries writes entries to the log, after repairing any earlier failed write. The caller
// holds d.writeMu.
func (d *disk) appendEntries(entries []*raft.Log) error {
	if d.termLost.Load() {
		return errTermLost
	}
	if err := d.reopenAfterFailure(); err != nil {
		return err
	}

	last, err := d.wal.LastIndex()
	if err != nil {
		return err
	}
	if first := entries[0].Index; first <= last {
		if err := d.truncateTail(first, last); err != nil {
			return err
		}
	}

	err = d.wal.StoreLogs(entries)
	d.failing = err != nil
	return err
}

// truncateTail removes the entries from first to last, the end of the log, and keeps them in memory
// until their replacements are stored. The caller holds d.writeMu.
func (d *disk) truncateTail(first, last uint64) error {
	var removed []*raft.Log
	for i := first; i <= last; i++ {
		e := &raft.Log{}
		if err := d.wal.GetLog(i, e); err != nil {
			return err
		}
		removed = append(removed, e)
	}

	if err := d.wal.DeleteRange(first, last); err != nil {
		d.failing = true
		return err
	}
	d.truncated = removed
	return nil
}

// restoreTruncated puts truncated entries back if their replacements could not be stored. It
// reports whether the entry at index may be back in the log.
func (d *disk) restoreTruncated(index uint64) bool {
	d.writeMu.Lock()
	defer d.writeMu.Unlock()
	wasTruncated := len(d.truncated) > 0 && index >= d.truncated[0].Index
	return d.failing && wasTruncated && d.reopenAfterFailure() == nil
}

// reopenAfterFailure reopens the log if the last write failed, as a restart would. If raft-wal
// cannot create the next segment, it keeps the full segment as its tail and rejects every append.
// Afterwards the log has exactly the entries that Raft expects. The caller holds d.writeMu.
func (d *disk) reopenAfterFailure() error {
	if !d.failing {
		return nil
	}

	next, err := d.repairAndOpen()
	if err != nil {
		return fmt.Errorf("open the log in %s after a write that failed: %w", d.folder, err)
	}
	if err := d.reconcileTail(next); err != nil {
		return errors.Join(fmt.Errorf("complete the log in %s: %w", d.folder, err), next.Close())
	}

	d.walMu.Lock()
	old := d.wal
	d.wal = next
	d.walMu.Unlock()

	d.failing = false
	d.truncated = nil
	if err := old.Close(); err != nil {
		d.hclog.Warn("close the log that was open before", "err", err)
	}
	return nil
}

// reconcileTail makes the reopened log next end as Raft expects. It deletes the entries that a
// failed write left behind, and restores the entries that were truncated for that write.
func (d *disk) reconcileTail(next *wal.WAL) error {
	actualEnd, err := next.LastIndex()
	if err != nil {
		return err
	}
	expectedEnd, err := d.wal.LastIndex()
	if err != nil {
		return err
	}

	if n := len(d.truncated); n > 0 {
		expectedEnd = d.truncated[n-1].Index
	}
	if actualEnd > expectedEnd {
		return next.DeleteRange(expectedEnd+1, actualEnd)
	}

	// Copy the entries that next lacks, from memory if they were truncated, or else from the old
	// log.
	first, err := d.wal.FirstIndex()
	if err != nil {
		return err
	}
	var missing []*raft.Log
	for i := max(first, actualEnd+1); i <= expectedEnd; i++ {
		if n := len(d.truncated); n > 0 && i >= d.truncated[0].Index {
			missing = append(missing, d.truncated[i-d.truncated[0].Index])
			continue
		}
		e := &raft.Log{}
		if err := d.wal.GetLog(i, e); err != nil {
			return err
		}
		missing = append(missing, e)
	}
	return next.StoreLogs(missing)
}

// recordWriteResult keeps the result of a write for Store.Trouble, and wraps an error in ErrDisk.
func (d *disk) recordWriteResult(err error) error {
	if err == nil {
		d.writeErr.Store(nil)
		return nil
	}

	var errno syscall.Errno
	if errors.As(err, &errno) { // the file's name is of no use to the user
		err = errno
	}
	err = fmt.Errorf("%w: %w", ErrDisk, err)
	d.writeErr.Store(&err)
	return err
}

// FirstIndex implements raft.LogStore.
func (d *disk) FirstIndex() (uint64, error) {
	d.walMu.RLock()
	defer d.walMu.RUnlock()
	return d.wal.FirstIndex()
}

// LastIndex implements raft.LogStore.
func (d *disk) LastIndex() (uint64, error) {
	d.walMu.RLock()
	defer d.walMu.RUnlock()
	return d.wal.LastIndex()
}

// IsMonotonic implements raft.MonotonicLogStore.
func (d *disk) IsMonotonic() bool { return true }

// Set implements raft.StableStore.
func (d *disk) Set(key, value []byte) error {
	if d.termLost.Load() {
		return errTermLost
	}
	return d.recordWriteResult(d.meta.SetStable(key, value))
}

// Get implements raft.StableStore.
func (d *disk) Get(key []byte) ([]byte, error) { return d.meta.GetStable(key) }

// SetUint64 implements raft.StableStore.
func (d *disk) SetUint64(key []byte, value uint64) error {
	return d.Set(key, binary.LittleEndian.AppendUint64(nil, value))
}

// GetUint64 implements raft.StableStore. It returns 0 for a missing key.
func (d *disk) GetUint64(key []byte) (uint64, error) {
	raw, err := d.Get(key)
	if err != nil || len(raw) == 0 {
		return 0, err
	}
	if len(raw) != 8 {
		return 0, fmt.Errorf("%s in %s is %w: %d bytes", key, d.folder, ErrDamaged, len(raw))
	}
	return binary.LittleEndian.Uint64(raw), nil
}

// termRetryDelay is the wait between two attempts to store the term.
const termRetryDelay = 500 * time.Millisecond

// retryingStore is the stable store that a running Raft uses. Raft panics if its term cannot be
// stored, so retryingStore blocks like a slow disk until there is free space or the store stops.
type retryingStore struct {
	*disk
	stopped <-chan struct{}
}

// SetUint64 implements raft.StableStore.
func (s retryingStore) SetUint64(key []byte, value uint64) error {
	for {
		err := s.disk.SetUint64(key, value)
		if err == nil || string(key) != "CurrentTerm" {
			return err
		}

		select {
		case <-time.After(termRetryDelay):
		case <-s.stopped:
			// Report success, so that Raft can shut down. termLost blocks all further writes.
			s.termLost.Store(true)
			return nil
		}
	}
}
