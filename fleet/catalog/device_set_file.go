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
	// leastWaste is how many bytes of a file have to be outdated before it is rewritten.
	leastWaste = 256 << 10
)

// recordFile is a file of CatalogDevice records, in which the last one of each device counts.
type recordFile struct {
	path string
	// size is where the next record goes, and live how many bytes before that still count.
	size, live int64
	// unread is why the file could not be read. It is then not written either.
	unread error
	// holdsSecret tells that a replaced record may have a password, until the file is compacted.
	holdsSecret bool
}

// recordPlace is where a record is. The zero value is that there is none.
type recordPlace struct{ offset, size int64 }

// recordSize reads the header at the start of data, and gives 0 if it is none.
func recordSize(data []byte) int {
	if len(data) < recordHeader || binary.BigEndian.Uint32(data[4:]) != crc32.ChecksumIEEE(data[:4]) || binary.BigEndian.Uint32(data) > maxRecord {
		return 0
	}
	return recordHeader + int(binary.BigEndian.Uint32(data))
}

// decodeRecord gives nil unless data is exactly one whole record.
func decodeRecord(data []byte) *fleetv1.CatalogDevice {
	record := &fleetv1.CatalogDevice{}
	if len(data) <= recordHeader || recordSize(data) != len(data) || binary.BigEndian.Uint32(data[8:]) != crc32.ChecksumIEEE(data[recordHeader:]) ||
		proto.Unmarshal(data[recordHeader:], record) != nil {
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

// open shows each record that is whole, in order.
func (f *recordFile) open(each func(*fleetv1.CatalogDevice, recordPlace)) (damaged bool, err error) {
	defer func() { f.unread = err }()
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
			step, f.size = len(data), offset+int64(len(data))
			each(record, recordPlace{offset, int64(step)})
		} else {
			damaged = true
		}
		_, _ = r.Discard(step) // it is in the buffer
		offset += int64(step)
	}
}

// append has the records on disk when it returns. It overwrites what a failed attempt has left.
func (f *recordFile) append(records []*fleetv1.CatalogDevice) (places []recordPlace, err error) {
	if f.unread != nil {
		return nil, f.unread
	}
	var data []byte
	for _, record := range records {
		start := len(data)
		data, err = appendRecord(data, record)
		if err != nil {
			return nil, err
		}
		places = append(places, recordPlace{f.size + int64(start), int64(len(data) - start)})
	}
	if err := f.prepare(); err != nil {
		return nil, err
	}
	if err := disk.Append(f.path, data); err != nil {
		return nil, err
	}
	f.size += int64(len(data))
	return places, nil
}

// prepare makes the file exist, and end at f.size.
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

func (f *recordFile) wasteful() bool { return f.size-f.live > max(f.live, leastWaste) }

// compact keeps only the records at some places, and updates those.
func (f *recordFile) compact(places []*recordPlace) error {
	slices.SortFunc(places, func(a, b *recordPlace) int { return cmp.Compare(a.offset, b.offset) })
	err := disk.ReplaceFunc(f.path, 0o600, disk.SyncFile, func(to *os.File) error {
		from, err := os.Open(f.path)
		if err != nil {
			return err
		}
		defer func() { _ = from.Close() }()
		w := bufio.NewWriterSize(to, 1<<16)
		for _, at := range places {
			if _, err := io.CopyN(w, io.NewSectionReader(from, at.offset, at.size), at.size); err != nil {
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
	for _, at := range places {
		at.offset = f.size
		f.size += at.size
	}
	return disk.SyncPath(filepath.Dir(f.path))
}

// recordReader opens its file when it first reads.
type recordReader struct {
	path string
	file *os.File
}

func (f *recordFile) reader() *recordReader { return &recordReader{path: f.path} }

// read gives the record of a device, which may be nil. It is empty where it is missing or damaged.
func (r *recordReader) read(d *heldDevice) (_ *fleetv1.CatalogDevice, err error) {
	if d == nil || d.place.size == 0 {
		return &fleetv1.CatalogDevice{}, nil
	}
	if r.file == nil {
		r.file, err = os.Open(r.path)
	}
	data := make([]byte, d.place.size)
	if err == nil {
		_, err = r.file.ReadAt(data, d.place.offset)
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
