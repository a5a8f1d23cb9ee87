package outbox

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
)

// A segment that takes no more records gets a summary in the name of its file, so that a start
// reads only its first and its last header. The name is then, in hexadecimal:
//
//	NUMBER-RECORDS-OFFSET-CHECKSUM.seg
//
// NUMBER orders the files, and OFFSET locates the last record. CHECKSUM is the CRC-32 of the
// two headers, since their own checksums need the bodies. A file that does not fit its name is
// read whole, as is one without a summary.
const summaryFormat = "%016x-%x-%x-%08x" + segmentSuffix

// summarise renames the file of a segment whose data is complete and saved. It leaves out one
// that is small, and one whose records are of several boots, since the timeline needs them all.
func (s *segment) summarise() {
	var number uint64
	if _, err := fmt.Sscanf(filepath.Base(s.path), "%16x", &number); err != nil || s.size < segmentSize {
		return
	}
	records, _ := parse(s.data)
	last := records[len(records)-1]
	if records[0].at.boot != last.at.boot {
		return
	}
	offset := s.size - headerSize - len(last.body)
	sum := crc32.Update(crc32.ChecksumIEEE(s.data[:headerSize]), crc32.IEEETable, s.data[offset:offset+headerSize])
	path := filepath.Join(filepath.Dir(s.path), fmt.Sprintf(summaryFormat, number, s.count, offset, sum))
	if path != s.path && os.Rename(s.path, path) == nil { // else the next start tries again
		s.path = path
	}
}

// skim returns the segment of a file with a summary, and its first and last record without their
// bodies. It gives nil where the file has to be read whole.
func skim(path string) (*segment, []record) {
	var number uint64
	var count, offset int
	var sum uint32
	if _, err := fmt.Sscanf(filepath.Base(path), summaryFormat, &number, &count, &offset, &sum); err != nil {
		return nil, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, nil
	}
	defer f.Close()
	headers := make([]byte, 2*headerSize)
	_, firstErr := f.ReadAt(headers[:headerSize], 0)
	_, lastErr := f.ReadAt(headers[headerSize:], int64(offset))
	if firstErr != nil || lastErr != nil || crc32.ChecksumIEEE(headers) != sum {
		return nil, nil
	}
	first, _ := parseHeader(headers)
	last, length := parseHeader(headers[headerSize:])
	info, err := f.Stat()
	if err != nil || info.Size() != int64(offset)+headerSize+length {
		return nil, nil
	}
	return &segment{path: path, count: count, size: int(info.Size())}, []record{first, last}
}
