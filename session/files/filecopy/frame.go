package filecopy

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"
)

// A frame is a type byte, a 32-bit big-endian length, and fields. Numbers are
// varints; strings have their length in front. Readers ignore additional fields.
type frameType byte

const (
	// From Copy to either end.
	frameSource frameType = iota + 1 // path or pattern
	frameJob                         // see order.write

	// From the sender: the tree. Offered files join a queue at both ends.
	frameBegin // top-level entries, files, bytes
	frameEnter // name, attributes, origin
	frameLeave
	frameLink  // name, attributes, target, origin
	frameOffer // name, attributes, size, origin

	// From the sender: the file at the head of the queue.
	frameStart  // resumed, sparse
	frameData   // 64-bit offset, then the block
	frameCommit // attributes, size, digest
	frameKeep   // attributes
	frameDrop

	// From the receiver.
	frameReady  // placement, lineage
	frameAnswer // holding, length, digest
	frameCancel // number of the file that cannot be written
	frameStatus // see Status.write

	// From either.
	frameFailure // see Failure.write
	frameDone

	// From a receiver that was asked for it, and then from Copy to the next one.
	frameTaken // name
)

// Limits that both ends must agree on.
const (
	blockSize    = 128 << 10 // the unit of sending, digests and resuming
	maxFrame     = blockSize + 8
	maxPath      = 4096
	maxName      = 1024 // 255 characters of Windows, in UTF-8
	maxDepth     = 256
	fileWindow   = 2048 // files offered and not yet sent
	folderWindow = 256  // folders kept open for those files
)

const (
	headerSize = 5
	flushSize  = 64 << 10
)

// ErrProtocol means that the other end sent something that it must not.
var ErrProtocol = errors.New("the other side violated the copy protocol")

func violation(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrProtocol, fmt.Sprintf(format, args...))
}

// attributes are what is kept of an entry besides its contents.
type attributes struct {
	mode     fs.FileMode
	modified time.Time
}

const keptModes = fs.ModePerm | fs.ModeSticky

func attributesOf(info fs.FileInfo) attributes {
	return attributes{modeOf(info) & keptModes, info.ModTime()}
}

// frameWriter batches frames. After the first error it discards them.
type frameWriter struct {
	to    io.Writer
	buf   []byte
	start int // of the frame being built
	err   error
}

func (w *frameWriter) begin(t frameType) *frameWriter {
	w.start = len(w.buf)
	w.buf = append(w.buf, byte(t), 0, 0, 0, 0)
	return w
}

func (w *frameWriter) number(n int64) *frameWriter {
	w.buf = binary.AppendVarint(w.buf, n)
	return w
}

func (w *frameWriter) flag(set bool) *frameWriter {
	if set {
		return w.number(1)
	}
	return w.number(0)
}

func (w *frameWriter) text(s string) *frameWriter {
	w.number(int64(len(s)))
	w.buf = append(w.buf, s...)
	return w
}

func (w *frameWriter) raw(b []byte) *frameWriter {
	w.buf = append(w.buf, b...)
	return w
}

func (w *frameWriter) attributes(a attributes) *frameWriter {
	return w.number(int64(a.mode)).number(a.modified.Unix()).number(int64(a.modified.Nanosecond()))
}

func (w *frameWriter) end() {
	binary.BigEndian.PutUint32(w.buf[w.start+1:], uint32(len(w.buf)-w.start-headerSize))
	if len(w.buf) >= flushSize {
		_ = w.flush() // kept in w.err
	}
}

// block is where the next data frame's contents go, so that a file can be read
// straight into the buffer.
func (w *frameWriter) block() []byte {
	w.buf = slices.Grow(w.buf, headerSize+maxFrame)
	at := len(w.buf) + headerSize + 8
	return w.buf[at : at+blockSize]
}

// data sends the first n bytes of block.
func (w *frameWriter) data(offset int64, n int) {
	w.begin(frameData)
	w.buf = binary.BigEndian.AppendUint64(w.buf, uint64(offset))
	w.buf = w.buf[:len(w.buf)+n]
	w.end()
}

func (w *frameWriter) flush() error {
	if w.err == nil && len(w.buf) > 0 {
		_, w.err = w.to.Write(w.buf)
	}
	w.buf = w.buf[:0]
	return w.err
}

// frameReader reads frames and their fields. A malformed field reads as zero and
// sets err, which ends the stream.
type frameReader struct {
	from *bufio.Reader
	// replies, if set, is flushed before waiting for input.
	replies *frameWriter
	rest    []byte // of the current frame; valid until the next
	err     error
}

func newFrameReader(r io.Reader) *frameReader {
	return &frameReader{from: bufio.NewReaderSize(r, 4*blockSize)}
}

func (r *frameReader) next() (frameType, error) {
	header, err := r.read(headerSize)
	if err != nil {
		return 0, err
	}
	t := frameType(header[0])
	size := binary.BigEndian.Uint32(header[1:])
	if size > maxFrame {
		return 0, violation("a frame of %d bytes", size)
	}
	r.rest, err = r.read(int(size))
	return t, err
}

func (r *frameReader) read(n int) ([]byte, error) {
	if r.err == nil && r.replies != nil && r.from.Buffered() < n {
		r.err = r.replies.flush()
	}
	if r.err != nil {
		return nil, r.err
	}
	b, err := r.from.Peek(n)
	if err == nil {
		_, err = r.from.Discard(n)
	}
	return b, err
}

func (r *frameReader) malformed() { r.rest, r.err = nil, violation("a malformed frame") }

func (r *frameReader) number() int64 {
	n, size := binary.Varint(r.rest)
	if size <= 0 {
		r.malformed()
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

// count is a number that cannot be negative.
func (r *frameReader) count() int64 {
	n := r.number()
	if n < 0 {
		r.malformed()
	}
	return max(n, 0)
}

func (r *frameReader) flag() bool { return r.number() != 0 }

func (r *frameReader) raw(n int) []byte {
	if n > len(r.rest) {
		r.malformed()
		return make([]byte, n)
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *frameReader) text() string {
	n := r.count()
	if n > maxPath {
		r.malformed()
		return ""
	}
	return string(r.raw(int(n)))
}

// optionalText is a last field, which older versions do not send.
func (r *frameReader) optionalText() string {
	if len(r.rest) == 0 {
		return ""
	}
	return r.text()
}

func (r *frameReader) attributes() attributes {
	return attributes{fs.FileMode(r.count()) & keptModes, time.Unix(r.number(), r.count())}
}

// clipped shortens text for people to what a frame can carry.
func clipped(s string) string { return s[:min(len(s), maxPath)] }
