package outbox

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
)

// A full segment gets a summary in its file name, so that Open needs to read only the headers of
// its first and last record. The name then consists of these hexadecimal numbers:
//
//	NUMBER-RECORDS-OFFSET-CHECKSUM.seg
//
// NUMBER orders the files, RECORDS is the number of records, and OFFSET is the position of the last
// record. CHECKSUM is the CRC-32 of the two headers, since the records' own checksums cannot be
// verified without the bodies. A file that does not match its summary, or has none, is read whole.
const summaryFormat = "%016x-%x-%x-%08x" + segmentSuffix

// addSummary renames the file of a full and saved segment to a name with a summary. It skips a
// small segment. It also skips a segment with records from several boots, since the timeline needs
// to see all those records.
func (s *segment) addSummary() {
	var number uint64
	if _, err := fmt.Sscanf(filepath.Base(s.path), "%16x", &number); err != nil || s.size < defaultSegmentSize {
		return
	}

	records, _ := parseRecords(s.data)
	last := records[len(records)-1]
	if records[0].at.boot != last.at.boot {
		return
	}

	offset := s.size - headerSize - len(last.body)
	checksum := crc32.Update(crc32.ChecksumIEEE(s.data[:headerSize]), crc32.IEEETable, s.data[offset:offset+headerSize])
	path := filepath.Join(filepath.Dir(s.path), fmt.Sprintf(summaryFormat, number, s.count, offset, checksum))
	if path != s.path && os.Rename(s.path, path) == nil { // on failure, the next start tries again
		s.path = path
	}
}

// loadFromSummary returns the segment in a file whose name has a summary, and the segment's first
// and last record without their bodies. It returns nil if the file has to be read whole.
func loadFromSummary(path string) (*segment, []record) {
	var number uint64
	var count, offset int
	var checksum uint32
	if _, err := fmt.Sscanf(filepath.Base(path), summaryFormat, &number, &count, &offset, &checksum); err != nil {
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
	if firstErr != nil || lastErr != nil || crc32.ChecksumIEEE(headers) != checksum {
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
