package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// raft-wal checks the newest batch when it opens a log, and no more: a bit that
// flips in an older entry, or a segment that is cut where a batch ends, looks
// whole to it. So each entry carries a checksum, and a mark beside the log says
// how far it went.

// markName is the file with the index that the log reached at least.
const markName = "mark"

func castagnoli(parts ...[]byte) []byte {
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	for _, p := range parts {
		sum.Write(p)
	}
	return sum.Sum(nil)
}

// sumOf is over what Raft goes by.
func sumOf(entry *raft.Log) []byte {
	head := binary.BigEndian.AppendUint64(nil, entry.Index)
	head = binary.BigEndian.AppendUint64(head, entry.Term)
	return castagnoli(append(head, byte(entry.Type)), entry.Data)
}

// StoreLog implements raft.LogStore.
func (d *disk) StoreLog(entry *raft.Log) error { return d.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. Extensions are of whoever stores. Raft
// stores an entry where it wants the log to go on, whatever was there.
func (d *disk) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}
	sealed := make([]*raft.Log, len(entries))
	for i, e := range entries {
		own := *e
		own.Extensions = sumOf(e)
		sealed[i] = &own
	}
	if d.endSegment.Swap(false) {
		last := sealed[len(sealed)-1]
		last.Extensions = append(last.Extensions, make([]byte, d.segment)...)
	}
	d.writing.Lock()
	defer d.writing.Unlock()
	err := d.append(sealed)
	if errors.Is(err, wal.ErrSealed) { // the next segment could not be made, and now perhaps it can
		err = d.append(sealed)
	}
	if err := d.note(err); err != nil {
		return err
	}
	d.cut = nil
	if err := d.reached(entries[len(entries)-1].Index); err != nil {
		d.hclog.Warn("mark of the log stays behind", "err", err) // as after a power cut
	}
	return nil
}

// GetLog implements raft.LogStore.
func (d *disk) GetLog(index uint64, entry *raft.Log) error {
	err := d.get(index, entry)
	if errors.Is(err, raft.ErrLogNotFound) && d.putBack(index) {
		err = d.get(index, entry)
	}
	return err
}

func (d *disk) get(index uint64, entry *raft.Log) error {
	d.reading.RLock()
	defer d.reading.RUnlock()
	if err := d.wal.GetLog(index, entry); err != nil {
		return err
	}
	if entry.Index != index || !bytes.HasPrefix(entry.Extensions, sumOf(entry)) {
		return fmt.Errorf("entry %d of the log in %s is %w", index, d.folder, ErrDamaged)
	}
	entry.Extensions = nil
	return nil
}

// DeleteRange implements raft.LogStore. The mark goes back first: it must
// never be ahead of the log, and an empty log ends at 0.
func (d *disk) DeleteRange(first, last uint64) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	return d.note(d.remove(first, last))
}

func (d *disk) remove(first, last uint64) error {
	if d.lost.Load() {
		return errLost
	}
	if err := d.reopen(); err != nil {
		return err
	}
	begin, err := d.wal.FirstIndex()
	if err != nil {
		return err
	}
	end, err := d.wal.LastIndex()
	if err != nil {
		return err
	}
	if last >= end && first > begin {
		if err := d.reached(first - 1); err != nil {
			return err
		}
		return d.shorten(first, end)
	}
	if last >= end {
		if err := d.reached(0); err != nil {
			return err
		}
	}
	err = d.wal.DeleteRange(first, last)
	d.failing = d.failing || err != nil
	return err
}

// reached moves the mark. It is not flushed: after a power cut it may be an
// older one, which still is none the log has not reached.
func (d *disk) reached(index uint64) error {
	b := binary.BigEndian.AppendUint64(nil, index)
	if _, err := d.mark.WriteAt(append(b, castagnoli(b)...), 0); err != nil {
		return fmt.Errorf("mark the end of the log in %s: %w", d.folder, err)
	}
	return nil
}

// marked reads the mark; 0 where it says nothing.
func (d *disk) marked() uint64 {
	var b [12]byte
	if _, err := d.mark.ReadAt(b[:], 0); err != nil || string(castagnoli(b[:8])) != string(b[8:]) {
		return 0
	}
	return binary.BigEndian.Uint64(b[:8])
}

// whole reads the log once and fails where it lacks something: an entry, its
// end, or what came before its first and is in no snapshot. covered is the
// index of the newest whole snapshot, 0 without one.
func (d *disk) whole(covered uint64) error {
	first, err := d.FirstIndex()
	if err != nil {
		return err
	}
	last, err := d.LastIndex()
	if err != nil {
		return err
	}
	if mark := d.marked(); last < mark {
		return fmt.Errorf("the log in %s is %w: it ends at %d and had reached %d", d.folder, ErrDamaged, last, mark)
	}
	if first > covered+1 {
		return fmt.Errorf("the log in %s is %w: it begins at %d, and no whole snapshot holds what came before", d.folder, ErrDamaged, first)
	}
	var entry raft.Log
	for i := first; i != 0 && i <= last; i++ {
		if err := d.GetLog(i, &entry); err != nil {
			if errors.Is(err, ErrDamaged) {
				return err
			}
			return fmt.Errorf("entry %d of the log in %s is %w: %w", i, d.folder, ErrDamaged, err)
		}
	}
	return nil
}

func openMark(folder string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(folder, markName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the log's mark: %w", err)
	}
	return f, nil
}
