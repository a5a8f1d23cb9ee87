package outbox

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"

	"warren/internal/disk"
)

// segment is one file of a lane, small enough to be read and sent whole. The file
// is a run of records, little endian:
//
//	uint32  CRC-32 of the rest of the record
//	uint32  length of the body
//	uint64  stream, sequence number, boot, uptime, time of day
//	        body
type segment struct {
	path        string
	last        uint64 // its highest sequence number
	count, size int

	// data is the content, held while the segment grows or is not saved.
	data []byte
	// saved is the size of the file, where that is the beginning of data; else 0.
	saved       int
	failedReads int
}

const (
	headerSize = 48
	// A segment takes no more records once it has so many bytes, unless its lane says otherwise.
	segmentSize = 32 << 10

	segmentSuffix = ".seg"
)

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

// parse returns the records before the first damaged one, and their size. Their
// bodies point into b.
func parse(b []byte) (records []record, size int) {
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

// parseHeader returns a record without its body, and the length of that. It checks nothing.
func parseHeader(b []byte) (r record, length int64) {
	le := binary.LittleEndian
	return record{
		stream: le.Uint64(b[8:]), sequence: le.Uint64(b[16:]),
		at: stamp{boot: le.Uint64(b[24:]), uptime: int64(le.Uint64(b[32:])), wall: int64(le.Uint64(b[40:]))},
	}, int64(le.Uint32(b[4:]))
}

func (s *segment) add(r record) {
	s.data = r.appendTo(s.data)
	s.last = r.sequence
	s.count++
	s.size = len(s.data)
}

func (s *segment) records() ([]record, error) {
	data := s.data
	if data == nil {
		var err error
		if data, err = os.ReadFile(s.path); err != nil {
			s.failedReads++
			return nil, err
		}
		s.failedReads = 0
	}
	records, _ := parse(data)
	return records, nil
}

// save brings the file up to date.
func (s *segment) save() error {
	if s.data == nil || s.saved == s.size {
		return nil
	}
	if s.saved == 0 || disk.Append(s.path, s.data[s.saved:]) != nil {
		s.saved = 0
		if err := disk.Save(s.path, s.data); err != nil {
			return err
		}
		_ = disk.SyncPath(filepath.Dir(s.path)) // not every system can sync a folder
	}
	s.saved = s.size
	return nil
}
