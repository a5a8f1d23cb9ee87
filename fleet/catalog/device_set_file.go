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
	// A record's header holds the length of its message, the CRC-32 of that length and the CRC-32
	// of the message. The checksum of the length lets a reader find the next record after a damaged
	// part.
	recordHeaderSize = 12
	// maxRecord is the largest size of a record's message, in bytes. It is more than the largest
	// inventory and all of a device's events need.
	maxRecord = 1 << 20
	// minWaste is how many bytes of a file have to be outdated before it is rewritten.
	minWaste = 256 << 10
)

// recordFile is an append-only file of CatalogDevice records. A device's last record replaces its
// earlier ones.
type recordFile struct {
	path string
	// size is the offset at which the next record is written. liveBytes is the total size of the
	// records that have not been replaced.
	size, liveBytes int64
	// readErr is the error of reading the file, if any. A file that cannot be read is not written
	// either.
	readErr error
	// holdsSecret is true if a replaced record may still contain a password. Compaction clears it.
	holdsSecret bool
}

// recordSpan is where a record is in its file. The zero value stands for no record.
type recordSpan struct{ offset, size int64 }

// recordSize returns the size of the record at the start of data, including its header. It returns
// 0 if data does not start with a valid header.
func recordSize(data []byte) int {
	if len(data) < recordHeaderSize {
		return 0
	}
	length := binary.BigEndian.Uint32(data)
	lengthChecksum := binary.BigEndian.Uint32(data[4:])
	if lengthChecksum != crc32.ChecksumIEEE(data[:4]) || length > maxRecord {
		return 0
	}
	return recordHeaderSize + int(length)
}

// decodeRecord returns nil unless data is exactly one undamaged record.
func decodeRecord(data []byte) *fleetv1.CatalogDevice {
	if len(data) <= recordHeaderSize || recordSize(data) != len(data) {
		return nil
	}
	message := data[recordHeaderSize:]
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

// scanRecords calls visit for every undamaged record, in order, and sets f.size to the end of the
// last one. It skips damaged parts byte by byte, and reports whether there were any.
func (f *recordFile) scanRecords(visit func(*fleetv1.CatalogDevice, recordSpan)) (damaged bool, err error) {
	defer func() { f.readErr = err }()
	file, err := os.Open(f.path)
	if err != nil {
		return false, err
	}
	defer func() { _ = file.Close() }()

	r := bufio.NewReaderSize(file, maxRecord+recordHeaderSize)
	for offset := int64(0); ; {
		data, err := r.Peek(recordHeaderSize)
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
			visit(record, recordSpan{offset, int64(step)})
		} else {
			damaged = true
		}
		_, _ = r.Discard(step) // Peek has buffered these bytes
		offset += int64(step)
	}
}

// appendRecords writes records to the disk, and returns their spans. It overwrites any bytes that
// an earlier, failed attempt has left.
func (f *recordFile) appendRecords(records []*fleetv1.CatalogDevice) (spans []recordSpan, err error) {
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

	if err := f.prepareForAppend(); err != nil {
		return nil, err
	}
	if err := disk.Append(f.path, data); err != nil {
		return nil, err
	}
	f.size += int64(len(data))
	return spans, nil
}

// prepareForAppend creates the file if it is missing, and truncates it to f.size.
func (f *recordFile) prepareForAppend() error {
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

// needsCompaction reports whether enough of the file is outdated to rewrite it.
func (f *recordFile) needsCompaction() bool { return f.size-f.liveBytes > max(f.liveBytes, minWaste) }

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

// recordReader reads single records from a recordFile. It opens the file at the first read.
type recordReader struct {
	path string
	file *os.File
}

func (f *recordFile) newReader() *recordReader { return &recordReader{path: f.path} }

// readRecord returns the stored record of a device. It returns an empty record if d is nil, or if
// the stored record is missing or damaged.
func (r *recordReader) readRecord(d *setDevice) (_ *fleetv1.CatalogDevice, err error) {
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
