package outbox

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"

	"warren/internal/disk"
)

// segment is one file of a lane, small enough to be read and sent whole. The file is a sequence of
// records in this little-endian format:
//
//	uint32  CRC-32 of the rest of the record
//	uint32  length of the body
//	uint64  stream, sequence number, boot, uptime, time of day
//	        body
type segment struct {
	path         string
	lastSequence uint64
	// count is the number of records, and size is their length in bytes.
	count, size int

	// data is the segment's content. It is nil once the segment is full and saved.
	data []byte
	// savedSize is the size of the file if the file is a prefix of data. Otherwise it is 0.
	savedSize   int
	failedReads int
}

const (
	headerSize = 48
	// defaultSegmentSize is the size in bytes at which a segment is full, unless its lane sets
	// another.
	defaultSegmentSize = 32 << 10

	segmentSuffix = ".seg"
)

// record is one entry as it is stored.
type record struct {
	stream, sequence uint64
	at               stamp
	body             []byte
}

func (r record) appendTo(b []byte) []byte {
	le := binary.LittleEndian
	start := len(b)
	b = le.AppendUint32(le.AppendUint32(b, 0), uint32(len(r.body)))
	for _, n := range [...]uint64{r.stream, r.sequence, r.at.boot, uint64(r.at.uptime), uint64(r.at.wall)} {
		b = le.AppendUint64(b, n)
	}
	b = append(b, r.body...)
	le.PutUint32(b[start:], crc32.ChecksumIEEE(b[start+4:]))
	return b
}

// parseRecords returns the records in b up to the first damaged one, and their total size in bytes.
// The records' bodies point into b.
func parseRecords(b []byte) (records []record, size int) {
	le := binary.LittleEndian
	for len(b) >= headerSize {
		r, length := parseHeader(b)
		if length > int64(len(b)-headerSize) {
			break
		}
		end := headerSize + int(length)
		if crc32.ChecksumIEEE(b[4:end]) != le.Uint32(b) {
			break
		}

		r.body = b[headerSize:end:end]
		records = append(records, r)
		b = b[end:]
		size += end
	}
	return records, size
}

// parseHeader returns the record at the start of b without its body, and the length of the body. It
// does not verify the checksum.
func parseHeader(b []byte) (r record, length int64) {
	le := binary.LittleEndian
	return record{
		stream: le.Uint64(b[8:]), sequence: le.Uint64(b[16:]),
		at: stamp{boot: le.Uint64(b[24:]), uptime: int64(le.Uint64(b[32:])), wall: int64(le.Uint64(b[40:]))},
	}, int64(le.Uint32(b[4:]))
}

func (s *segment) addRecord(r record) {
	s.data = r.appendTo(s.data)
	s.lastSequence = r.sequence
	s.count++
	s.size = len(s.data)
}

func (s *segment) readRecords() ([]record, error) {
	data := s.data
	if data == nil {
		var err error
		if data, err = os.ReadFile(s.path); err != nil {
			s.failedReads++
			return nil, err
		}
		s.failedReads = 0
	}
	records, _ := parseRecords(data)
	return records, nil
}

// saveFile brings the segment's file up to date. It appends the new records if it can, and rewrites
// the whole file otherwise.
func (s *segment) saveFile() error {
	if s.data == nil || s.savedSize == s.size {
		return nil
	}

	if s.savedSize == 0 || disk.Append(s.path, s.data[s.savedSize:]) != nil {
		s.savedSize = 0
		if err := disk.Save(s.path, s.data); err != nil {
			return err
		}
		_ = disk.SyncPath(filepath.Dir(s.path)) // not every system can sync a folder
	}
	s.savedSize = s.size
	return nil
}
