package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// Layout of a raft-wal segment file, version 0 (its package segment, v0.4.1).
const (
	fileHeaderSize  = 32
	frameHeaderSize = 8
	// fileMagic is the header's first eight bytes, version included.
	fileMagic = 0x58eb6b0d
)

// repairTail finishes the rotation of a log segment that a crash interrupted.
//
// raft-wal ends a full segment with an index frame, in the same write as the last batch, and then
// records the rotation in its meta store. After a crash between these steps, it reopens the segment
// as its tail and rejects every append for ever ("segment is sealed"). repairTail records the
// rotation if the index is complete on disk, and otherwise removes that unacknowledged last batch.
// It also removes a half-written batch without an index, because the next batch may be shorter, and
// the leftover bytes would be read as frames. Nothing else may write to dir meanwhile.
func repairTail(dir string, meta types.MetaStore, now time.Time) error {
	state, err := meta.Load(dir)
	if err != nil {
		return fmt.Errorf("read log's meta store: %w", err)
	}
	if len(state.Segments) == 0 {
		return nil
	}
	tail := &state.Segments[len(state.Segments)-1]
	if !tail.SealTime.IsZero() {
		return nil
	}

	f, err := os.OpenFile(filepath.Join(dir, segment.FileName(*tail)), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("open log segment: %w", err)
	}
	defer f.Close()

	scan, err := scanSegment(f)
	if err != nil {
		return fmt.Errorf("scan log segment: %w", err)
	}

	switch {
	case scan.indexStart == 0 && !scan.torn: // an ordinary open segment
		return nil
	case !scan.sealed:
		if err := f.Truncate(scan.committed); err != nil {
			return fmt.Errorf("remove half-written batch: %w", err)
		}
		if err := f.Sync(); err != nil {
			return fmt.Errorf("remove half-written batch: %w", err)
		}
		return nil
	case scan.entries == 0:
		return fmt.Errorf("log segment %s is sealed and empty: %w", f.Name(), types.ErrCorrupt)
	}

	// Record the rotation: seal the tail, and add the next segment.
	tail.SealTime = now
	tail.MaxIndex = tail.BaseIndex + scan.entries - 1
	tail.IndexStart = uint64(scan.indexStart)
	state.Segments = append(state.Segments, types.SegmentInfo{
		ID:         state.NextSegmentID,
		BaseIndex:  tail.MaxIndex + 1,
		MinIndex:   tail.MaxIndex + 1,
		SizeLimit:  tail.SizeLimit,
		Codec:      tail.Codec,
		CreateTime: now,
	})
	state.NextSegmentID++
	if err := meta.CommitState(state); err != nil {
		return fmt.Errorf("enter rotation: %w", err)
	}
	return nil
}

// segmentScan describes the contents of a segment file.
type segmentScan struct {
	entries    uint64 // number of committed entries
	committed  int64  // offset of the end of the last complete batch
	indexStart int64  // offset of the index; 0 if there is none
	sealed     bool   // the index is part of a complete batch
	torn       bool   // an incomplete batch follows
}

// scanSegment reads all frames of a segment. A batch is complete if it has its commit frame. Only
// the last batch needs its checksum verified, because each earlier batch was acknowledged before
// the next began. For a file of another version the result is empty.
func scanSegment(f io.ReaderAt) (segmentScan, error) {
	var scan segmentScan
	var before segmentScan // as of the batch before the last
	var entries uint64
	var crc uint32
	offset := int64(fileHeaderSize)
	var header [frameHeaderSize]byte

	if _, err := f.ReadAt(header[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return scan, err
	}
	// A header that never reached the disk is zero.
	if magic := binary.LittleEndian.Uint64(header[:]); magic != fileMagic && magic != 0 {
		return scan, nil
	}

	for {
		if _, err := f.ReadAt(header[:], offset); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return scan, err
		}

		// A frame's header has its type, and then its length or, for a commit, the batch's CRC.
		value := binary.LittleEndian.Uint32(header[4:])
		size := int64(frameHeaderSize)
		switch header[0] {
		case segment.FrameEntry, segment.FrameIndex:
			if value > segment.MaxEntrySize {
				return verifyLastBatch(f, scan, before, crc)
			}
			size += (int64(value) + frameHeaderSize - 1) / frameHeaderSize * frameHeaderSize // padded to 8 bytes
			if header[0] == segment.FrameEntry {
				entries++
				scan.torn = true
			} else {
				scan.indexStart = offset + frameHeaderSize
			}
		case segment.FrameCommit:
			before = segmentScan{entries: scan.entries, committed: scan.committed, indexStart: scan.indexStart}
			crc = value
			scan.entries = entries
			scan.committed = offset + frameHeaderSize
			scan.sealed = scan.indexStart != 0
			scan.torn = false
		default: // the end of the written frames
			return verifyLastBatch(f, scan, before, crc)
		}
		offset += size
	}
	return verifyLastBatch(f, scan, before, crc)
}

// verifyLastBatch checks the last batch of a sealed segment against crc, from its commit frame. On
// a mismatch it returns the scan as of the previous batch.
func verifyLastBatch(f io.ReaderAt, s, before segmentScan, crc uint32) (segmentScan, error) {
	if !s.sealed {
		return s, nil
	}

	end := s.committed - frameHeaderSize
	batch := make([]byte, end-before.committed)
	if _, err := f.ReadAt(batch, before.committed); err != nil {
		return s, err
	}
	if crc32.Checksum(batch, crc32.MakeTable(crc32.Castagnoli)) == crc {
		return s, nil
	}

	before.indexStart = s.indexStart
	return before, nil
}
