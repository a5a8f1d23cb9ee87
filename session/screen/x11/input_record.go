//go:build linux

package x11

import (
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"warren/session/screen/keys"
)

// The layout of an inputRecord, in bytes: one bit per key, one bit per button, and for each keycode
// the two keysyms that were temporarily mapped to it.
const (
	keysOffset      = 0
	buttonsOffset   = 32
	mappingsOffset  = 64
	inputRecordSize = mappingsOffset + 256*8
)

// inputRecord records which keys and buttons remote technicians hold down on one X display, and
// which keycodes were remapped for them. It is mirrored in a file, so that another process can undo
// all this if the node (warren's agent) dies. The file is not memory-mapped, since a write could
// then kill the process on a full disk.
type inputRecord struct {
	mu   sync.Mutex
	page [inputRecordSize]byte
	file *os.File // nil if the record is only in memory
	path string
}

// openInputRecord opens a display's record, including anything that a dead node has left in it. If
// the file cannot be opened, the record is kept in memory only.
func openInputRecord(folder, display string) *inputRecord {
	r := &inputRecord{}
	if folder == "" || os.MkdirAll(folder, 0o700) != nil {
		return r
	}

	path := filepath.Join(folder, strings.TrimPrefix(display, ":"))
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return r
	}

	r.file = file
	r.path = path
	r.loadFrom(file)
	return r
}

// loadFrom reads the record from a file. Entries beyond the end of the file count as not held.
func (r *inputRecord) loadFrom(file io.ReaderAt) { _, _ = file.ReadAt(r.page[:], 0) }

func (r *inputRecord) isEmpty() bool { return r.page == [inputRecordSize]byte{} }

// clear empties the record.
func (r *inputRecord) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.page = [inputRecordSize]byte{}
	r.writeRange(0, inputRecordSize)
}

// writeRange copies a part of the page to the file. The caller holds r.mu.
func (r *inputRecord) writeRange(at, size int) {
	if r.file != nil {
		_, _ = r.file.WriteAt(r.page[at:at+size], int64(at))
	}
}

// removeFile closes and deletes the file, if there is one.
func (r *inputRecord) removeFile() {
	if r.file != nil {
		r.file.Close()
		_ = os.Remove(r.path)
	}
}

// setPressed sets or clears bit n of the bitmap at offset base.
func (r *inputRecord) setPressed(base int, n byte, down bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	at := base + int(n)/8
	if down {
		r.page[at] |= 1 << (n % 8)
	} else {
		r.page[at] &^= 1 << (n % 8)
	}
	r.writeRange(at, 1)
}

// setMapping records the keysyms that a keycode has now. Zero means unmapped.
func (r *inputRecord) setMapping(c keys.Keycode, plain, shifted keys.Keysym) {
	r.mu.Lock()
	defer r.mu.Unlock()

	at := mappingsOffset + 8*int(c)
	binary.LittleEndian.PutUint32(r.page[at:], uint32(plain))
	binary.LittleEndian.PutUint32(r.page[at+4:], uint32(shifted))
	r.writeRange(at, 8)
}

// listPressed returns the numbers of the bits that are set in the size bytes at offset base.
func (r *inputRecord) listPressed(base, size int) (out []byte) {
	for n := range 8 * size {
		if r.page[base+n/8]&(1<<(n%8)) != 0 {
			out = append(out, byte(n))
		}
	}
	return out
}

// listMappings returns the remapped keycodes with their plain and shifted keysyms.
func (r *inputRecord) listMappings() map[keys.Keycode][2]keys.Keysym {
	out := map[keys.Keycode][2]keys.Keysym{}
	for c := range 256 {
		at := r.page[mappingsOffset+8*c:]
		keysyms := [2]keys.Keysym{keys.Keysym(binary.LittleEndian.Uint32(at)), keys.Keysym(binary.LittleEndian.Uint32(at[4:]))}
		if keysyms != [2]keys.Keysym{} {
			out[keys.Keycode(c)] = keysyms
		}
	}
	return out
}
