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

// errLost: this controller ended while its disk would not take a term. What it
// did since must leave no trace.
var errLost = errors.New("the newest term is not on disk")

// append writes to the log, after what a failed write left. d.writing is held.
func (d *disk) append(entries []*raft.Log) error {
	if d.lost.Load() {
		return errLost
	}
	if err := d.reopen(); err != nil {
		return err
	}
	last, err := d.wal.LastIndex()
	if err != nil {
		return err
	}
	if first := entries[0].Index; first <= last {
		if err := d.shorten(first, last); err != nil {
			return err
		}
	}
	err = d.wal.StoreLogs(entries)
	d.failing = err != nil
	return err
}

// shorten removes the log from first to last, its end, and keeps it in memory
// until other entries are there. d.writing is held.
func (d *disk) shorten(first, last uint64) error {
	var cut []*raft.Log
	for i := first; i <= last; i++ {
		e := &raft.Log{}
		if err := d.wal.GetLog(i, e); err != nil {
			return err
		}
		cut = append(cut, e)
	}
	if err := d.wal.DeleteRange(first, last); err != nil {
		d.failing = true
		return err
	}
	d.cut = cut
	return nil
}

// putBack tells whether an entry is there again that was removed for others,
// which were not stored.
func (d *disk) putBack(index uint64) bool {
	d.writing.Lock()
	defer d.writing.Unlock()
	return d.failing && len(d.cut) > 0 && index >= d.cut[0].Index && d.reopen() == nil
}

// reopen is what a restart would do after a write that failed: raft-wal keeps a
// segment that is full and whose successor could not be made as its last, and
// refuses every append to it. What Raft takes to be in the log is the same
// afterwards, entry by entry. d.writing is held.
func (d *disk) reopen() error {
	if !d.failing {
		return nil
	}
	next, err := d.open()
	if err != nil {
		return fmt.Errorf("open the log in %s after a write that failed: %w", d.folder, err)
	}
	if err := d.carry(next); err != nil {
		return errors.Join(fmt.Errorf("complete the log in %s: %w", d.folder, err), next.Close())
	}
	d.reading.Lock()
	old := d.wal
	d.wal = next
	d.reading.Unlock()
	d.failing = false
	d.cut = nil
	if err := old.Close(); err != nil {
		d.hclog.Warn("close the log that was open before", "err", err)
	}
	return nil
}

// carry gives next the end that Raft knows: what a failed write left there goes,
// and what was removed for it comes back.
func (d *disk) carry(next *wal.WAL) error {
	have, err := next.LastIndex()
	if err != nil {
		return err
	}
	end, err := d.wal.LastIndex()
	if err != nil {
		return err
	}
	if n := len(d.cut); n > 0 {
		end = d.cut[n-1].Index
	}
	if have > end {
		return next.DeleteRange(end+1, have)
	}
	first, err := d.wal.FirstIndex()
	if err != nil {
		return err
	}
	var missing []*raft.Log
	for i := max(first, have+1); i <= end; i++ {
		if n := len(d.cut); n > 0 && i >= d.cut[0].Index {
			missing = append(missing, d.cut[i-d.cut[0].Index])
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

// note keeps what became of the last write, for people.
func (d *disk) note(err error) error {
	if err == nil {
		d.trouble.Store(nil)
		return nil
	}
	var system syscall.Errno
	if errors.As(err, &system) { // which file it was helps nobody
		err = system
	}
	err = fmt.Errorf("%w: %w", ErrDisk, err)
	d.trouble.Store(&err)
	return err
}

// FirstIndex implements raft.LogStore.
func (d *disk) FirstIndex() (uint64, error) {
	d.reading.RLock()
	defer d.reading.RUnlock()
	return d.wal.FirstIndex()
}

// LastIndex implements raft.LogStore.
func (d *disk) LastIndex() (uint64, error) {
	d.reading.RLock()
	defer d.reading.RUnlock()
	return d.wal.LastIndex()
}

// IsMonotonic implements raft.MonotonicLogStore.
func (d *disk) IsMonotonic() bool { return true }

// Set implements raft.StableStore.
func (d *disk) Set(key, value []byte) error {
	if d.lost.Load() {
		return errLost
	}
	return d.note(d.meta.SetStable(key, value))
}

// Get implements raft.StableStore.
func (d *disk) Get(key []byte) ([]byte, error) { return d.meta.GetStable(key) }

// SetUint64 implements raft.StableStore.
func (d *disk) SetUint64(key []byte, value uint64) error {
	return d.Set(key, binary.LittleEndian.AppendUint64(nil, value))
}

// GetUint64 implements raft.StableStore; what is not there is 0.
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

// termAgain is how long a term waits for a disk that does not take it.
const termAgain = 500 * time.Millisecond

// patient is the stable store as Raft gets it while it runs. Raft panics where
// its term cannot be stored. So it waits, as for a slow disk, until there is
// space or the store ends.
type patient struct {
	*disk
	ending <-chan struct{}
}

// SetUint64 implements raft.StableStore.
func (p patient) SetUint64(key []byte, value uint64) error {
	for {
		err := p.disk.SetUint64(key, value)
		if err == nil || string(key) != "CurrentTerm" {
			return err
		}
		select {
		case <-time.After(termAgain):
		case <-p.ending:
			p.lost.Store(true)
			return nil
		}
	}
}
