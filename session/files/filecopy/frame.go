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

// In the protocol of `warren cp`, a sender offers files, the receiver answers how much of each it
// already has, and the sender sends the rest. Copy, on the technician's machine, connects the two.
// The fields origin and lineage are opaque IDs of a source and of the target's folders, which
// reveal a copy onto itself.

// frameType is the first byte of a frame of the copy protocol. It is followed by a 32-bit
// big-endian length, and by the fields listed below. Numbers are varints, and strings are prefixed
// with their length. Readers ignore additional fields.
type frameType byte

const (
	// From Copy to either end.
	frameSource frameType = iota + 1 // path or pattern
	frameJob                         // see endpointJob.writeFrames

	// From the sender: the tree. Offered files join a queue at both ends.
	frameBegin // top-level entries, files, bytes
	frameEnter // enters a folder: name, attributes, origin
	frameLeave // leaves the folder
	frameLink  // name, attributes, target, origin
	frameOffer // name, attributes, size, origin

	// From the sender: the file at the head of the queue.
	frameStart  // resumed, sparse
	frameData   // 64-bit offset, then the block
	frameCommit // attributes, size, digest
	frameKeep   // the target's contents are equal already: attributes
	frameDrop   // gives the file up

	// From the receiver.
	frameReady  // placement (into the target, or under its name), lineage, whether replaced files keep their modes
	frameAnswer // targetState, length, digest
	frameCancel // number of the file that cannot be written
	frameStatus // see Status.writeFrame

	// From either.
	frameFailure // see Failure.writeFrame
	frameDone

	// A top-level name that is now in use: from a receiver that was asked to report such names, and
	// then from Copy to the next receiver.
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

func protocolError(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrProtocol, fmt.Sprintf(format, args...))
}

// attributes are the metadata of an entry that a copy preserves.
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

func (w *frameWriter) putNumber(n int64) *frameWriter {
	w.buf = binary.AppendVarint(w.buf, n)
	return w
}

func (w *frameWriter) putFlag(set bool) *frameWriter {
	if set {
		return w.putNumber(1)
	}
	return w.putNumber(0)
}

func (w *frameWriter) putText(s string) *frameWriter {
	w.putNumber(int64(len(s)))
	w.buf = append(w.buf, s...)
	return w
}

func (w *frameWriter) putBytes(b []byte) *frameWriter {
	w.buf = append(w.buf, b...)
	return w
}

func (w *frameWriter) putAttributes(a attributes) *frameWriter {
	return w.putNumber(int64(a.mode)).putNumber(a.modified.Unix()).putNumber(int64(a.modified.Nanosecond()))
}

func (w *frameWriter) end() {
	binary.BigEndian.PutUint32(w.buf[w.start+1:], uint32(len(w.buf)-w.start-headerSize))
	if len(w.buf) >= flushSize {
		_ = w.flush() // kept in w.err
	}
}

// blockBuffer returns the space for the next data frame's contents, so that a file can be read
// straight into the buffer.
func (w *frameWriter) blockBuffer() []byte {
	w.buf = slices.Grow(w.buf, headerSize+maxFrame)
	at := len(w.buf) + headerSize + 8
	return w.buf[at : at+blockSize]
}

// sendBlock sends the first n bytes of blockBuffer as a data frame.
func (w *frameWriter) sendBlock(offset int64, n int) {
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
	rest    []byte // the unread fields of the current frame; valid until the next frame
	err     error
}

func newFrameReader(r io.Reader) *frameReader {
	return &frameReader{from: bufio.NewReaderSize(r, 4*blockSize)}
}

func (r *frameReader) nextFrame() (frameType, error) {
	header, err := r.readInput(headerSize)
	if err != nil {
		return 0, err
	}

	t := frameType(header[0])
	size := binary.BigEndian.Uint32(header[1:])
	if size > maxFrame {
		return 0, protocolError("a frame of %d bytes", size)
	}

	r.rest, err = r.readInput(int(size))
	return t, err
}

func (r *frameReader) readInput(n int) ([]byte, error) {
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

func (r *frameReader) markMalformed() {
	r.rest = nil
	r.err = protocolError("a malformed frame")
}

func (r *frameReader) readNumber() int64 {
	n, size := binary.Varint(r.rest)
	if size <= 0 {
		r.markMalformed()
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

// readCount reads a number that must not be negative.
func (r *frameReader) readCount() int64 {
	n := r.readNumber()
	if n < 0 {
		r.markMalformed()
	}
	return max(n, 0)
}

func (r *frameReader) readFlag() bool { return r.readNumber() != 0 }

func (r *frameReader) readBytes(n int) []byte {
	if n > len(r.rest) {
		r.markMalformed()
		return make([]byte, n)
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *frameReader) readText() string {
	n := r.readCount()
	if n > maxPath {
		r.markMalformed()
		return ""
	}
	return string(r.readBytes(int(n)))
}

// readOptionalFlag reads a trailing flag, which the previous release does not send.
func (r *frameReader) readOptionalFlag() bool { return len(r.rest) > 0 && r.readFlag() }

func (r *frameReader) readAttributes() attributes {
	return attributes{fs.FileMode(r.readCount()) & keptModes, time.Unix(r.readNumber(), r.readCount())}
}

// truncateText shortens a message to the length that a frame can carry.
func truncateText(s string) string { return s[:min(len(s), maxPath)] }
