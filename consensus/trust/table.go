package trust

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
)

// Block sizes in bytes. A block ends with the first record that makes it reach its size. Log
// entries are read in long runs, and other tables one record at a time. No block comes near
// maxBlockSize.
const (
	entryBlockSize  = 32 << 10
	recordBlockSize = 2 << 10
	maxBlockSize    = 16 << 20
)

// table is a sorted run of records in one of the files that store a trust log. A record is a
// length-prefixed key and a length-prefixed value. Only the list of blocks and the block that was
// read last are in memory.
type table struct {
	file   io.ReaderAt
	damage *damage
	blocks []block

	mu     sync.Mutex
	cached *block
	buffer []byte
}

// block locates a run of records in the file. sum is its CRC-32C.
type block struct {
	firstKey  string
	offset    int64
	size, sum uint32
}

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// damage records the first failure to read any table of a log.
type damage struct {
	err    atomic.Pointer[error]
	notify func()
}

func (d *damage) recordFailure(err error) {
	err = fmt.Errorf("%w: %w", ErrDamaged, err)
	if d.err.CompareAndSwap(nil, &err) && d.notify != nil {
		d.notify()
	}
}

// readBlock returns the bytes of a block, in buffer if they fit. The result is empty if the block
// is damaged.
func (t *table) readBlock(b *block, buffer []byte) []byte {
	buffer = slices.Grow(buffer[:0], int(b.size))[:b.size]
	if n, err := t.file.ReadAt(buffer, b.offset); n < len(buffer) {
		t.damage.recordFailure(fmt.Errorf("read at byte %d: %w", b.offset, err))
		return buffer[:0]
	}
	if checksum(buffer) != b.sum {
		t.damage.recordFailure(fmt.Errorf("the checksum at byte %d differs", b.offset))
		return buffer[:0]
	}
	return buffer
}

// findBlock returns the index of the block that would hold key, or -1 for a key before the first.
func (t *table) findBlock(key []byte) int {
	return sort.Search(len(t.blocks), func(i int) bool { return t.blocks[i].firstKey > string(key) }) - 1
}

func (t *table) get(key []byte) (value string, ok bool) {
	i := t.findBlock(key)
	if i < 0 {
		return "", false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if b := &t.blocks[i]; t.cached != b {
		t.buffer = t.readBlock(b, t.buffer)
		t.cached = b
	}

	for k, v := range parseRecords(t.buffer) {
		if string(k) == string(key) {
			return string(v), true
		}
	}
	return "", false
}

// recordsFrom yields the records from a key on. Each is valid until the next is yielded. A nil
// table has no records.
func (t *table) recordsFrom(key []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		if t == nil {
			return
		}

		var buffer []byte
		for i := max(t.findBlock(key), 0); i < len(t.blocks); i++ {
			if buffer = t.readBlock(&t.blocks[i], buffer); len(buffer) == 0 {
				return
			}
			for k, v := range parseRecords(buffer) {
				if string(k) >= string(key) && !yield(k, v) {
					return
				}
			}
		}
	}
}

func parseRecords(b []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for len(b) > 0 {
			var key, value []byte
			key, b = cutField(b)
			value, b = cutField(b)
			if value == nil || !yield(key, value) {
				return
			}
		}
	}
}

// cutField splits a length-prefixed field off b. Both results are nil if the field is incomplete.
func cutField(b []byte) (field, rest []byte) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b[n:])) {
		return nil, nil
	}
	return b[n:][:size], b[n:][size:]
}

// tableWriter writes tables one after the other, and keeps its first error.
type tableWriter struct {
	file      io.WriterAt
	offset    int64
	blockSize int

	blocks   []block
	firstKey string
	buffer   []byte
	err      error
}

func (w *tableWriter) add(key, value []byte) bool {
	if len(w.buffer) == 0 {
		w.firstKey = string(key)
	}
	for _, field := range [][]byte{key, value} {
		w.buffer = append(binary.AppendUvarint(w.buffer, uint64(len(field))), field...)
	}

	if len(w.buffer) >= w.blockSize {
		w.flush()
	}
	return w.err == nil
}

func (w *tableWriter) flush() {
	if len(w.buffer) == 0 || w.err != nil {
		return
	}

	_, w.err = w.file.WriteAt(w.buffer, w.offset)
	w.blocks = append(w.blocks, block{w.firstKey, w.offset, uint32(len(w.buffer)), checksum(w.buffer)})
	w.offset += int64(len(w.buffer))
	w.buffer = w.buffer[:0]
}

// finishTable ends the current table, and returns its blocks.
func (w *tableWriter) finishTable() []block {
	w.flush()
	blocks := w.blocks
	w.blocks = nil
	return blocks
}
