package runner

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	"warren/internal/disk"
)

// The runner's files (the ledger, order sets and the journals of actions) are sequences of records
// in this little-endian format:
//
//	uint32  recordMagic, by which a reader finds the next record after damage
//	uint32  CRC-32 of the rest of the record
//	uint32  length of the body
//	        body, a protobuf message
const (
	recordMagic  = "\xf7job"
	recordHeader = 12
)

func appendRecord(b []byte, m proto.Message) ([]byte, error) {
	start := len(b)
	b, err := proto.MarshalOptions{}.MarshalAppend(append(b, recordMagic+"\x00\x00\x00\x00\x00\x00\x00\x00"...), m)
	if err != nil {
		return nil, err
	}

	binary.LittleEndian.PutUint32(b[start+8:], uint32(len(b)-start-recordHeader))
	binary.LittleEndian.PutUint32(b[start+4:], crc32.ChecksumIEEE(b[start+8:]))
	return b, nil
}

// cutRecord decodes the record that b starts with, if it is whole.
func cutRecord(b []byte, m proto.Message) (rest []byte, ok bool) {
	if len(b) < recordHeader || string(b[:4]) != recordMagic {
		return b, false
	}

	end := recordHeader + uint64(binary.LittleEndian.Uint32(b[8:]))
	if end > uint64(len(b)) || crc32.ChecksumIEEE(b[8:end]) != binary.LittleEndian.Uint32(b[4:]) || proto.Unmarshal(b[recordHeader:end], m) != nil {
		return b, false
	}
	return b[end:], true
}

// isTornWrite reports whether b looks like the remains of an interrupted write: the beginning of a
// record, possibly followed by zeros.
func isTornWrite(b []byte) bool {
	b = bytes.TrimRight(b, "\x00")
	if len(b) < recordHeader {
		return true
	}
	return string(b[:4]) == recordMagic && recordHeader+uint64(binary.LittleEndian.Uint32(b[8:])) > uint64(len(b))
}

// recordFile is a file to which changes are appended, and which is rewritten now and then.
type recordFile struct {
	path      string
	size      int64 // up to the end of the last intact record
	compacted int64 // the size after the last rewrite
	// stale is true if a change is missing from the file, so that it has to be rewritten.
	stale    bool
	unsynced bool
}

// readRecords calls apply for each intact record in data. It reports whether records are missing
// that may have been synced. A truncated last record was never synced, and does not count.
func readRecords[T any, P interface {
	*T
	proto.Message
}](f *recordFile, data []byte, apply func(P)) (lost bool) {
	// A damaged record is skipped. It counts as lost if an intact record follows it, or if it does
	// not look like an interrupted write.
	damaged := false
	for rest := data; len(rest) > 0; {
		record := P(new(T))
		after, ok := cutRecord(rest, record)
		if ok {
			lost = lost || damaged
			apply(record)
			rest = after
			f.size = int64(len(data) - len(after))
			continue
		}

		damaged = true
		lost = lost || !isTornWrite(rest)
		next := bytes.Index(rest[1:], []byte(recordMagic))
		if next < 0 {
			break
		}
		rest = rest[1+next:]
	}

	// A file that has content but no intact record has lost its records too.
	return lost || (len(data) > 0 && f.size == 0)
}

func (rf *recordFile) needsRewrite() bool {
	return rf.stale || rf.size == 0 || rf.size > 2*rf.compacted+rewriteSlack
}

func (rf *recordFile) appendData(data []byte, sync bool) error {
	f, err := os.OpenFile(rf.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()

	if info, err := f.Stat(); err == nil && info.Size() > rf.size { // a torn record
		if err := f.Truncate(rf.size); err != nil {
			return err
		}
	}

	if _, err = f.WriteAt(data, rf.size); err == nil && sync {
		err = f.Sync()
	}
	if err != nil {
		_ = f.Truncate(rf.size) // otherwise a run that is refused for this error could start later
		return err
	}

	// Renew the reserve of disk space whenever an eighth of it has been used.
	const step = reservedBytes / 8
	if grown := rf.size + int64(len(data)); grown/step != rf.size/step {
		preallocateSpace(f, grown, reservedBytes)
	}
	rf.size += int64(len(data))
	rf.unsynced = !sync
	return nil
}

func (rf *recordFile) replaceContents(data []byte) error {
	if err := disk.Save(rf.path, data); err != nil {
		return err
	}
	_ = disk.SyncPath(filepath.Dir(rf.path)) // not every system can sync a folder
	// The file is new, so its folder may be new too.
	if rf.size == 0 {
		_ = disk.SyncPath(filepath.Dir(filepath.Dir(rf.path)))
	}

	rf.size = int64(len(data))
	rf.compacted = int64(len(data))
	rf.unsynced = false
	return nil
}
