package catalog

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/disk"
)

const (
	// A record begins with the length of its message, the CRC-32 of that length and the CRC-32 of
	// the message. After damage, the first of the two checks finds the next record.
	recordHeader = 12
	// maxRecord is more than the largest inventory and all events need.
	maxRecord = 1 << 20
	// minWaste is how many bytes of a file have to be outdated before it is rewritten.
	minWaste = 256 << 10
)

// recordFile is an append-only file of CatalogDevice records, in which the last record of each
// device counts.
type recordFile struct {
	path string
	// size is where the next record goes, and liveBytes how many bytes before that belong to
	// records that still count.
	size, liveBytes int64
	// readErr is why the file could not be read. It is then not written either.
	readErr error
	// holdsSecret tells that a replaced record may have a password, until the file is compacted.
	holdsSecret bool
}

// recordSpan is where a record is in its file. The zero value stands for no record.
type recordSpan struct{ offset, size int64 }

// recordSize returns the size of the record that starts data, with its header, or 0 if data does
// not start with a valid header.
func recordSize(data []byte) int {
	if len(data) < recordHeader {
		return 0
	}
	length := binary.BigEndian.Uint32(data)
	lengthChecksum := binary.BigEndian.Uint32(data[4:])
	if lengthChecksum != crc32.ChecksumIEEE(data[:4]) || length > maxRecord {
		return 0
	}
	return recordHeader + int(length)
}

// decodeRecord returns nil unless data is exactly one undamaged record.
func decodeRecord(data []byte) *fleetv1.CatalogDevice {
	if len(data) <= recordHeader || recordSize(data) != len(data) {
		return nil
	}
	message := data[recordHeader:]
	if binary.BigEndian.Uint32(data[8:]) != crc32.ChecksumIEEE(message) {
		return nil
	}
	record := &fleetv1.CatalogDevice{}
	if proto.Unmarshal(message, record) != nil {
		return nil
	}
	return record
}

// appendRecord adds a record with its header to data.
func appendRecord(data []byte, record *fleetv1.CatalogDevice) ([]byte, error) {
	message, err := proto.Marshal(record)
	if err != nil {
		return nil, err
	}
	data = binary.BigEndian.AppendUint32(data, uint32(len(message)))
	data = binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(data[len(data)-4:]))
	data = binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(message))
	return append(data, message...), nil
}

// scan calls each for every undamaged record, in order, and sets f.size to the end of the last. It
// passes over damage byte by byte, and reports whether there was any.
func (f *recordFile) scan(each func(*fleetv1.CatalogDevice, recordSpan)) (damaged bool, err error) {
	defer func() { f.readErr = err }()
	file, err := os.Open(f.path)
	if err != nil {
		return false, err
	}
	defer func() { _ = file.Close() }()
	r := bufio.NewReaderSize(file, maxRecord+recordHeader)
	for offset := int64(0); ; {
		data, err := r.Peek(recordHeader)
		if err == nil {
			data, err = r.Peek(max(recordSize(data), 1))
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return damaged, err
		}
		if len(data) == 0 {
			return damaged, nil
		}
		step := 1
		if record := decodeRecord(data); record != nil {
			step = len(data)
			f.size = offset + int64(step)
			each(record, recordSpan{offset, int64(step)})
		} else {
			damaged = true
		}
		_, _ = r.Discard(step) // it is in the buffer
		offset += int64(step)
	}
}

// append writes records to the disk, and returns their spans. It overwrites what a failed attempt
// has left.
func (f *recordFile) append(records []*fleetv1.CatalogDevice) (spans []recordSpan, err error) {
	if f.readErr != nil {
		return nil, f.readErr
	}
	var data []byte
	for _, record := range records {
		start := len(data)
		data, err = appendRecord(data, record)
		if err != nil {
			return nil, err
		}
		spans = append(spans, recordSpan{f.size + int64(start), int64(len(data) - start)})
	}
	if err := f.prepare(); err != nil {
		return nil, err
	}
	if err := disk.Append(f.path, data); err != nil {
		return nil, err
	}
	f.size += int64(len(data))
	return spans, nil
}

// prepare creates the file if it is missing, and truncates it to f.size.
func (f *recordFile) prepare() error {
	if err := os.Truncate(f.path, f.size); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	dir := filepath.Dir(f.path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := disk.Replace(f.path, nil, 0o600, disk.SyncFileAndDir); err != nil {
		return err
	}
	return cmp.Or(disk.SyncPath(filepath.Dir(dir)), os.Truncate(f.path, f.size))
}

// wasteful reports whether enough of the file is outdated to compact it.
func (f *recordFile) wasteful() bool { return f.size-f.liveBytes > max(f.liveBytes, minWaste) }

// compact rewrites the file with only the records at spans, and updates their offsets.
func (f *recordFile) compact(spans []*recordSpan) error {
	slices.SortFunc(spans, func(a, b *recordSpan) int { return cmp.Compare(a.offset, b.offset) })
	err := disk.ReplaceFunc(f.path, 0o600, disk.SyncFile, func(to *os.File) error {
		from, err := os.Open(f.path)
		if err != nil {
			return err
		}
		defer func() { _ = from.Close() }()
		w := bufio.NewWriterSize(to, 1<<16)
		for _, span := range spans {
			if _, err := io.CopyN(w, io.NewSectionReader(from, span.offset, span.size), span.size); err != nil {
				return err
			}
		}
		return w.Flush()
	})
	if err != nil {
		return err
	}
	f.size = 0
	f.holdsSecret = false
	for _, span := range spans {
		span.offset = f.size
		f.size += span.size
	}
	return disk.SyncPath(filepath.Dir(f.path))
}

// recordReader opens its file when it first reads.
type recordReader struct {
	path string
	file *os.File
}

func (f *recordFile) reader() *recordReader { return &recordReader{path: f.path} }

// read returns the record of a device. The record is empty if d is nil, or if its record is missing
// or damaged.
func (r *recordReader) read(d *setDevice) (_ *fleetv1.CatalogDevice, err error) {
	if d == nil || d.span.size == 0 {
		return &fleetv1.CatalogDevice{}, nil
	}
	if r.file == nil {
		r.file, err = os.Open(r.path)
	}
	data := make([]byte, d.span.size)
	if err == nil {
		_, err = r.file.ReadAt(data, d.span.offset)
	}
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return cmp.Or(decodeRecord(data), &fleetv1.CatalogDevice{}), nil
}

func (r *recordReader) close() {
	if r.file != nil {
		_ = r.file.Close()
	}
}
