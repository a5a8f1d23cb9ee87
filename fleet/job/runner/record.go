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

// The ledger, a book and the journal of an action are sequences of records, little endian:
//
//	uint32  recordMagic, by which a reader finds its way after damage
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

// torn tells whether b is what an interrupted write leaves: the beginning of a
// record, or one whose end is zeros.
func torn(b []byte) bool {
	b = bytes.TrimRight(b, "\x00")
	if len(b) < recordHeader {
		return true
	}
	return string(b[:4]) == recordMagic && recordHeader+uint64(binary.LittleEndian.Uint32(b[8:])) > uint64(len(b))
}

// recordFile is a file to which changes are appended, and which is rewritten now and then.
type recordFile struct {
	path            string
	size, compacted int64
	// stale tells that the file lacks something, and has to be rewritten.
	stale    bool
	unsynced bool
}

// readRecords takes in a file, and tells whether records are missing that may have been
// synced. A last record that is cut short was not.
func readRecords[T any, P interface {
	*T
	proto.Message
}](f *recordFile, data []byte, apply func(P)) (lost bool) {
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
		lost = lost || !torn(rest)
		next := bytes.Index(rest[1:], []byte(recordMagic))
		if next < 0 {
			break
		}
		rest = rest[1+next:]
	}
	return lost || len(data) > 0 && f.size == 0
}

func (l *recordFile) needsRewrite() bool {
	return l.stale || l.size == 0 || l.size > 2*l.compacted+slack
}

func (l *recordFile) append(data []byte, sync bool) error {
	f, err := os.OpenFile(l.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > l.size { // a torn record
		if err := f.Truncate(l.size); err != nil {
			return err
		}
	}
	if _, err = f.WriteAt(data, l.size); err == nil && sync {
		err = f.Sync()
	}
	if err != nil {
		_ = f.Truncate(l.size) // or a run that was refused for it could start later
		return err
	}
	const step = reserved / 8
	if grown := l.size + int64(len(data)); grown/step != l.size/step {
		allocate(f, grown, reserved)
	}
	l.size += int64(len(data))
	l.unsynced = !sync
	return nil
}

func (l *recordFile) replace(data []byte) error {
	if err := disk.Save(l.path, data); err != nil {
		return err
	}
	_ = disk.SyncPath(filepath.Dir(l.path)) // not every system can sync a folder
	if l.size == 0 {
		_ = disk.SyncPath(filepath.Dir(filepath.Dir(l.path)))
	}
	l.size = int64(len(data))
	l.compacted = int64(len(data))
	l.unsynced = false
	return nil
}
