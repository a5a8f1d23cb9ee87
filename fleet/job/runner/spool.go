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
	// A result has so many bytes of the beginning and of the end of each stream.
	headSize = 16 << 10
	tailSize = 16 << 10
	// followRing is how far a follower may fall behind and lose nothing.
	followRing = 8 << 20
	maxUpdate  = 128 << 10

	statusSize = 64
	// A stream's header is its size, where its ring begins, and the length of what
	// the mask holds back, which follows.
	countsSize = 24
	headerSize = countsSize + job.MaxSecrets
)

// spool is the masked output of a run, in a file in memory that the wrapper holds
// too. After the exit status it has for each stream a header, the head, and a ring
// with the newest of the rest. The job's user can write to it, so nothing read from
// it is trusted for more than output.
type spool struct {
	ring uint64
	// readers counts the followers that the program waits for; nil is none.
	readers *atomic.Int32

	mu      sync.Mutex
	file    *memory
	streams [2]struct{ size, from uint64 }
	taken   [2]uint64     // how far a follower has come
	changed chan struct{} // closed at the next write
}

// ringOf is large only for a direct job, since no other has followers.
func ringOf(run *jobv1.LedgerRun) uint64 {
	if run.GetResult().GetManifest() != nil {
		return followRing
	}
	return tailSize
}

// newSpool goes on from the output that the ledger has of a run.
func newSpool(run *jobv1.LedgerRun, ring uint64) (*spool, error) {
	s := &spool{ring: ring, changed: make(chan struct{})}
	var err error
	if s.file, err = newMemory(s.base(len(s.streams))); err != nil {
		return nil, err
	}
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

// openSpool takes up the spool of an earlier node.
func openSpool(file *memory, ring uint64) *spool {
	s := &spool{ring: ring, file: file, changed: make(chan struct{})}
	for stream := range s.streams {
		counts := s.readAt(s.base(stream), countsSize)
		s.streams[stream].size = min(binary.LittleEndian.Uint64(counts), 1<<62)
		s.streams[stream].from = binary.LittleEndian.Uint64(counts[8:])
	}
	return s
}

func (s *spool) base(stream int) uint64 {
	return statusSize + uint64(stream)*(headerSize+headSize+s.ring)
}

// readAt gives zeros for what was never written.
func (s *spool) readAt(at, n uint64) []byte {
	b := make([]byte, n)
	_, _ = s.file.ReadAt(b, int64(at))
	return b
}

// place is where a byte of a stream is kept, and how many can follow it there.
func (s *spool) place(stream int, offset uint64) (at, room uint64) {
	at = s.base(stream) + headerSize
	if offset < headSize {
		return at + offset, headSize - offset
	}
	offset = (offset - headSize) % s.ring
	return at + headSize + offset, s.ring - offset
}

// write appends to a stream, and replaces what its mask holds back.
func (s *spool) write(stream int, b, held []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := &s.streams[stream]
	for len(b) > 0 {
		at, room := s.place(stream, st.size)
		n := min(room, uint64(len(b)))
		_, _ = s.file.WriteAt(b[:n], int64(at)) // fails only without memory
		b = b[n:]
		st.size += n
	}
	le := binary.LittleEndian
	header := le.AppendUint64(le.AppendUint64(le.AppendUint64(nil, st.size), st.from), uint64(len(held)))
	_, _ = s.file.WriteAt(append(header, held...), int64(s.base(stream)))
	close(s.changed)
	s.changed = make(chan struct{})
}

// pace waits while a follower is half a ring behind, or until over is closed. The
// other half is for what the program's pipe holds when it ends.
func (s *spool) pace(stream int, over <-chan struct{}) {
	behind := func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.streams[stream].size > s.taken[stream]+s.ring/2
	}
	for wait := time.Millisecond; s.readers != nil && s.readers.Load() > 0 && behind(); wait = min(2*wait, time.Second/10) {
		select {
		case <-over:
			return
		case <-time.After(wait):
		}
	}
}

// held is what a stream's mask held back at the last write.
func (s *spool) held(stream int) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := binary.LittleEndian.Uint64(s.readAt(s.base(stream)+16, 8))
	return s.readAt(s.base(stream)+countsSize, min(n, job.MaxSecrets))
}

// read gives the first bytes that are kept from an offset on, and where they start.
func (s *spool) read(stream int, offset uint64) ([]byte, uint64) {
	st := s.streams[stream]
	if offset >= headSize {
		offset = max(offset, st.from, st.size-min(st.size, s.ring))
	}
	if offset >= st.size {
		return nil, offset
	}
	at, room := s.place(stream, offset)
	return s.readAt(at, min(room, st.size-offset, maxUpdate)), offset
}

// next gives a follower's next piece and moves its offsets. If there is none, the
// channel is closed when there may be.
func (s *spool) next(offsets *[2]uint64) (*jobv1.RunUpdate, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u := &jobv1.RunUpdate{}
	u.Stdout, u.StdoutOffset = s.read(stdout, offsets[stdout])
	u.Stderr, u.StderrOffset = s.read(stderr, offsets[stderr])
	s.taken = *offsets
	if len(u.GetStdout())+len(u.GetStderr()) == 0 {
		return nil, s.changed
	}
	*offsets = [2]uint64{u.GetStdoutOffset() + uint64(len(u.GetStdout())), u.GetStderrOffset() + uint64(len(u.GetStderr()))}
	return u, nil
}

// excerpt is the beginning and the end of a stream.
func (s *spool) excerpt(stream int) *jobv1.LedgerOutput {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := &jobv1.LedgerOutput{Size: s.streams[stream].size}
	out.Head, _ = s.read(stream, 0)
	for offset := max(headSize, out.GetSize()-min(out.GetSize(), tailSize)); offset < out.GetSize(); {
		piece, at := s.read(stream, offset)
		out.Tail = append(out.Tail, piece...)
		offset = at + uint64(len(piece))
	}
	return out
}

// joined is an excerpt as a result has it.
func joined(o *jobv1.LedgerOutput) []byte {
	var gap []byte
	if kept := uint64(len(o.GetHead()) + len(o.GetTail())); kept < o.GetSize() {
		gap = fmt.Appendf(nil, "\n[%d bytes left out]\n", o.GetSize()-kept)
	}
	return slices.Concat(o.GetHead(), gap, o.GetTail())
}

// begin clears the exit status, and gives the file for a new wrapper to write it to.
func (s *spool) begin() (*memory, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.file.WriteAt(make([]byte, statusSize), 0)
	return s.file, err
}

// status is how a program has ended.
type status struct {
	code int32
	// stopped tells that the wrapper got a signal too.
	stopped bool
}

// bySignal includes the negative codes with which Windows ends a process.
func (s status) bySignal() bool { return s.code > 128 || s.code < 0 }

func (s *spool) status() (_ status, ended bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	line, _, whole := bytes.Cut(s.readAt(0, statusSize), []byte("\n"))
	number, stopped, _ := strings.Cut(string(line), " ")
	code, err := strconv.ParseInt(number, 10, 32)
	return status{code: int32(code), stopped: stopped != ""}, whole && err == nil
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
