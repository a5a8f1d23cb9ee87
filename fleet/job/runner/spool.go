package runner

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// The streams of a program.
const (
	stdout = iota
	stderr
)

const (
	// A result keeps the first headSize and the last tailSize bytes of each stream.
	headSize = 16 << 10
	tailSize = 16 << 10
	// followRing is how many bytes a follower (a caller that streams the output) may fall behind
	// without losing any.
	followRing = 8 << 20
	maxUpdate  = 128 << 10

	statusSize = 64
	// A stream's header has three counts: the stream's size, the offset at which its ring begins,
	// and the number of pending bytes that the mask holds back. These bytes follow the counts.
	countsSize = 24
	headerSize = countsSize + job.MaxSecrets
)

// spool stores the output of a run, with secrets masked, in an in-memory file that the run's
// wrapper process also holds. The file has the exit status and then, for each stream, a header, the
// stream's first bytes, and a ring buffer with its newest bytes. The job's user can write to the
// file, so its content is trusted only as output.
type spool struct {
	ringSize uint64
	// readers counts the followers that the program waits for. It may be nil.
	readers *atomic.Int32

	mu   sync.Mutex
	file *memory
	// streams has each stream's total size, and the first offset that its ring has data for.
	streams [2]struct{ size, from uint64 }
	taken   [2]uint64     // the offsets that a follower has reached
	changed chan struct{} // closed at the next write
}

// ringSizeOf returns a large size only for a direct job (one that its author's node hands out),
// since no other job has followers. Only a direct job's result has a manifest.
func ringSizeOf(run *jobv1.LedgerRun) uint64 {
	if run.GetResult().GetManifest() != nil {
		return followRing
	}
	return tailSize
}

// newSpool creates a spool that starts with the output that the ledger has saved for run.
func newSpool(run *jobv1.LedgerRun, ringSize uint64) (*spool, error) {
	s := &spool{ringSize: ringSize, changed: make(chan struct{})}
	var err error
	if s.file, err = newMemory(s.streamOffset(len(s.streams))); err != nil {
		return nil, err
	}

	// The ledger has only the head and the tail of each stream. The stream's size is moved past the
	// gap between them, so that the tail keeps its original offsets.
	for stream, before := range []*jobv1.LedgerOutput{run.GetStdout(), run.GetStderr()} {
		if before.GetSize() > 0 {
			s.write(stream, before.GetHead(), nil)
			st := &s.streams[stream]
			st.size = max(st.size, before.GetSize()-uint64(len(before.GetTail())))
			st.from = st.size
			s.write(stream, before.GetTail(), nil)
		}
	}
	return s, nil
}

// openSpool reopens a spool that was created before the node restarted.
func openSpool(file *memory, ringSize uint64) *spool {
	s := &spool{ringSize: ringSize, file: file, changed: make(chan struct{})}
	for stream := range s.streams {
		counts := s.readAt(s.streamOffset(stream), countsSize)
		s.streams[stream].size = min(binary.LittleEndian.Uint64(counts), 1<<62)
		s.streams[stream].from = binary.LittleEndian.Uint64(counts[8:])
	}
	return s
}

func (s *spool) streamOffset(stream int) uint64 {
	return statusSize + uint64(stream)*(headerSize+headSize+s.ringSize)
}

// readAt returns n bytes of the file, with zeros for bytes that were never written.
func (s *spool) readAt(at, n uint64) []byte {
	b := make([]byte, n)
	_, _ = s.file.ReadAt(b, int64(at))
	return b
}

// filePosition returns where in the file a byte of a stream is stored, and how many bytes fit there
// contiguously.
func (s *spool) filePosition(stream int, offset uint64) (at, space uint64) {
	at = s.streamOffset(stream) + headerSize
	if offset < headSize {
		return at + offset, headSize - offset
	}
	offset = (offset - headSize) % s.ringSize
	return at + headSize + offset, s.ringSize - offset
}

// write appends b to a stream, and replaces the pending bytes that its mask holds back.
func (s *spool) write(stream int, b, pending []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()

	st := &s.streams[stream]
	for len(b) > 0 {
		at, space := s.filePosition(stream, st.size)
		n := min(space, uint64(len(b)))
		_, _ = s.file.WriteAt(b[:n], int64(at)) // fails only without memory
		b = b[n:]
		st.size += n
	}

	le := binary.LittleEndian
	header := le.AppendUint64(le.AppendUint64(le.AppendUint64(nil, st.size), st.from), uint64(len(pending)))
	_, _ = s.file.WriteAt(append(header, pending...), int64(s.streamOffset(stream)))

	close(s.changed)
	s.changed = make(chan struct{})
}

// waitForFollowers blocks while a follower is half a ring behind, or until over is closed. The
// other half is reserved for the output that is still in the pipe when the program ends.
func (s *spool) waitForFollowers(stream int, over <-chan struct{}) {
	behind := func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.streams[stream].size > s.taken[stream]+s.ringSize/2
	}

	for wait := time.Millisecond; s.readers != nil && s.readers.Load() > 0 && behind(); wait = min(2*wait, time.Second/10) {
		select {
		case <-over:
			return
		case <-time.After(wait):
		}
	}
}

// pendingBytes returns the bytes that a stream's mask held back at the last write.
func (s *spool) pendingBytes(stream int) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := binary.LittleEndian.Uint64(s.readAt(s.streamOffset(stream)+16, 8))
	return s.readAt(s.streamOffset(stream)+countsSize, min(n, job.MaxSecrets))
}

// readChunk returns the first bytes that are still stored at or after offset, and their offset.
func (s *spool) readChunk(stream int, offset uint64) ([]byte, uint64) {
	st := s.streams[stream]
	if offset >= headSize {
		offset = max(offset, st.from, st.size-min(st.size, s.ringSize))
	}
	if offset >= st.size {
		return nil, offset
	}

	at, space := s.filePosition(stream, offset)
	return s.readAt(at, min(space, st.size-offset, maxUpdate)), offset
}

// nextUpdate returns a follower's next chunk of output, and advances offsets. If there is none, it
// returns a channel that is closed at the next write.
func (s *spool) nextUpdate(offsets *[2]uint64) (*jobv1.RunUpdate, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()

	u := &jobv1.RunUpdate{}
	u.Stdout, u.StdoutOffset = s.readChunk(stdout, offsets[stdout])
	u.Stderr, u.StderrOffset = s.readChunk(stderr, offsets[stderr])
	s.taken = *offsets
	if len(u.GetStdout())+len(u.GetStderr()) == 0 {
		return nil, s.changed
	}

	*offsets = [2]uint64{u.GetStdoutOffset() + uint64(len(u.GetStdout())), u.GetStderrOffset() + uint64(len(u.GetStderr()))}
	return u, nil
}

// headAndTail returns the beginning and the end of a stream.
func (s *spool) headAndTail(stream int) *jobv1.LedgerOutput {
	s.mu.Lock()
	defer s.mu.Unlock()

	out := &jobv1.LedgerOutput{Size: s.streams[stream].size}
	out.Head, _ = s.readChunk(stream, 0)
	for offset := max(headSize, out.GetSize()-min(out.GetSize(), tailSize)); offset < out.GetSize(); {
		piece, at := s.readChunk(stream, offset)
		out.Tail = append(out.Tail, piece...)
		offset = at + uint64(len(piece))
	}
	return out
}

// joinHeadAndTail formats saved output for a result, with a marker for the omitted bytes.
func joinHeadAndTail(o *jobv1.LedgerOutput) []byte {
	var gap []byte
	if kept := uint64(len(o.GetHead()) + len(o.GetTail())); kept < o.GetSize() {
		gap = fmt.Appendf(nil, "\n[%d bytes left out]\n", o.GetSize()-kept)
	}
	return slices.Concat(o.GetHead(), gap, o.GetTail())
}

// resetStatus clears the exit status, and returns the file to which a new wrapper writes its own.
func (s *spool) resetStatus() (*memory, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.file.WriteAt(make([]byte, statusSize), 0)
	return s.file, err
}

// exitStatus is how a program has ended.
type exitStatus struct {
	code int32
	// stopped is true if the wrapper received a signal too.
	stopped bool
}

// bySignal reports whether the program was killed, which Windows shows by a negative code.
func (s exitStatus) bySignal() bool { return s.code > 128 || s.code < 0 }

// readStatus returns the program's exit status. ended is false if none has been written yet. The
// status is one line with the exit code and, if the wrapper received a signal, a further word.
func (s *spool) readStatus() (_ exitStatus, ended bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	line, _, whole := bytes.Cut(s.readAt(0, statusSize), []byte("\n"))
	number, stopped, _ := strings.Cut(string(line), " ")
	code, err := strconv.ParseInt(number, 10, 32)
	return exitStatus{code: int32(code), stopped: stopped != ""}, whole && err == nil
}

// close frees a spool, which may be nil.
func (s *spool) close() {
	if s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		_ = s.file.Close()
		s.streams = [2]struct{ size, from uint64 }{}
	}
}
