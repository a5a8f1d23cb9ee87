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

// This file adds integrity checks to the Raft log. When raft-wal opens a log it checks only the
// newest batch, so it misses a flipped bit in an older entry, or a segment that is truncated at the
// end of a batch. So each entry has a checksum, and a high-water mark records how far the log went.
//
// Raft replaces conflicting entries by deleting them and then storing others. The deleted entries
// stay in disk.truncated meanwhile, and are put back if the replacement cannot be written.

// markName is the file with the high-water mark: an index that the log is known to have reached.
const markName = "mark"

func checksumCRC32C(parts ...[]byte) []byte {
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	for _, p := range parts {
		sum.Write(p)
	}
	return sum.Sum(nil)
}

// entryChecksum returns a checksum of the fields of an entry that Raft relies on.
func entryChecksum(entry *raft.Log) []byte {
	head := binary.BigEndian.AppendUint64(nil, entry.Index)
	head = binary.BigEndian.AppendUint64(head, entry.Term)
	return checksumCRC32C(append(head, byte(entry.Type)), entry.Data)
}

// StoreLog implements raft.LogStore.
func (d *disk) StoreLog(entry *raft.Log) error { return d.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. It puts each entry's checksum into the Extensions field,
// which is local to this store. Existing entries from the first new index on are replaced.
func (d *disk) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}

	checksummed := make([]*raft.Log, len(entries))
	for i, e := range entries {
		clone := *e
		clone.Extensions = entryChecksum(e)
		checksummed[i] = &clone
	}

	// Erasing data needs a new segment, since raft-wal deletes only whole files. Padding forces one.
	if d.endSegment.Swap(false) {
		last := checksummed[len(checksummed)-1]
		last.Extensions = append(last.Extensions, make([]byte, d.segmentBytes)...)
	}

	d.writeMu.Lock()
	defer d.writeMu.Unlock()
	err := d.appendEntries(checksummed)
	if errors.Is(err, wal.ErrSealed) { // creating the next segment failed earlier; retry
		err = d.appendEntries(checksummed)
	}
	if err := d.recordWriteResult(err); err != nil {
		return err
	}

	d.truncated = nil // the replacement is written
	if err := d.writeMark(entries[len(entries)-1].Index); err != nil {
		d.hclog.Warn("mark of the log stays behind", "err", err) // harmless; a power cut does the same
	}
	return nil
}

// GetLog implements raft.LogStore. If an entry was removed for a replacement that then could not be
// written, GetLog puts it back first.
func (d *disk) GetLog(index uint64, entry *raft.Log) error {
	err := d.readEntry(index, entry)
	if errors.Is(err, raft.ErrLogNotFound) && d.restoreTruncated(index) {
		err = d.readEntry(index, entry)
	}
	return err
}

// readEntry reads an entry and verifies its checksum.
func (d *disk) readEntry(index uint64, entry *raft.Log) error {
	d.walMu.RLock()
	defer d.walMu.RUnlock()

	if err := d.wal.GetLog(index, entry); err != nil {
		return err
	}
	if entry.Index != index || !bytes.HasPrefix(entry.Extensions, entryChecksum(entry)) {
		return fmt.Errorf("entry %d of the log in %s is %w", index, d.folder, ErrDamaged)
	}
	entry.Extensions = nil
	return nil
}

// DeleteRange implements raft.LogStore. It lowers the high-water mark first, because the mark must
// never be ahead of the log. An empty log ends at index 0.
func (d *disk) DeleteRange(first, last uint64) error {
	d.writeMu.Lock()
	defer d.writeMu.Unlock()
	return d.recordWriteResult(d.deleteEntries(first, last))
}

func (d *disk) deleteEntries(first, last uint64) error {
	if d.termLost.Load() { // Raft's newest term is not on disk, so nothing may be written
		return errTermLost
	}
	if err := d.reopenAfterFailure(); err != nil {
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

	if last >= end && first > begin { // only the log's end is deleted
		if err := d.lowerMark(first - 1); err != nil {
			return err
		}
		return d.truncateTail(first, end)
	}
	if last >= end { // the whole log is deleted
		if err := d.lowerMark(0); err != nil {
			return err
		}
	}

	err = d.wal.DeleteRange(first, last)
	d.failing = d.failing || err != nil
	return err
}

// writeMark sets the high-water mark without flushing it. After a power cut the mark may be an
// older index, which the log has reached too.
func (d *disk) writeMark(index uint64) error {
	b := binary.BigEndian.AppendUint64(nil, index)
	if _, err := d.mark.WriteAt(append(b, checksumCRC32C(b)...), 0); err != nil {
		return fmt.Errorf("mark the end of the log in %s: %w", d.folder, err)
	}
	return nil
}

// lowerMark sets and flushes the high-water mark before entries are deleted. Otherwise a power cut
// could bring the higher mark back, and the shorter log would count as damaged.
func (d *disk) lowerMark(index uint64) error {
	if err := d.writeMark(index); err != nil {
		return err
	}
	return d.mark.Sync()
}

// readMark returns the high-water mark, or 0 if it is missing or corrupt.
func (d *disk) readMark() uint64 {
	var b [12]byte
	if _, err := d.mark.ReadAt(b[:], 0); err != nil || string(checksumCRC32C(b[:8])) != string(b[8:]) {
		return 0
	}
	return binary.BigEndian.Uint64(b[:8])
}

// checkIntegrity reads the whole log. It fails if an entry is damaged, if the end is missing, or if
// there is a gap between the snapshot and the first entry. snapshotIndex is the index of the newest
// intact snapshot, or 0 if there is none.
func (d *disk) checkIntegrity(snapshotIndex uint64) error {
	first, err := d.FirstIndex()
	if err != nil {
		return err
	}
	last, err := d.LastIndex()
	if err != nil {
		return err
	}

	if mark := d.readMark(); last < mark {
		return fmt.Errorf("the log in %s is %w: it ends at %d and had reached %d", d.folder, ErrDamaged, last, mark)
	}
	if first > snapshotIndex+1 {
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
