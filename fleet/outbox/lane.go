package outbox

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/disk"
)

const (
	// maxUnsaved is how many bytes a lane holds in memory while the disk fails.
	maxUnsaved = 2 << 20
	// maxFailedReads is how often a segment is tried before it counts as lost.
	maxFailedReads = 10
	// maxReceipt keeps a lying controller from using up the sequence numbers.
	maxReceipt = 1 << 62
	// renumberMargin, a day's worth of sequence numbers, also clears those that
	// only other controllers have seen.
	renumberMargin = 24 * 3600 * 1_000_000
)

// lane is the queue for one kind of entries.
type lane struct {
	name                 fleet.Lane
	maxEntries, maxBytes int
	batch                int           // the size of a full segment
	quiet                time.Duration // in place of recheck
	lossless             bool
	dir                  string
	stream               uint64
	times                *timeline
	log                  *slog.Logger
	failure              atomic.Pointer[error]

	// mu guards the lane's files too. It is never held across the network.
	mu       sync.Mutex
	segments []*segment // oldest first
	last     uint64     // no higher sequence number is in use
	// Entries up to settled keep their numbers: a controller may hold them.
	settled uint64
	// delivered ends the newest full segment that a controller has. Only lossless lanes keep it.
	delivered uint64
	changed   chan struct{} // closed at the next put or Recheck
}

// load reads the folder, and removes the files that are of no use.
func (l *lane) load() {
	l.stream = rand.Uint64() | 1
	l.changed = make(chan struct{})
	files, err := os.ReadDir(l.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.log.Warn("queued entries could not be read", "error", err)
	}
	for _, f := range files {
		switch path := filepath.Join(l.dir, f.Name()); filepath.Ext(path) {
		case segmentSuffix:
			l.loadSegment(path)
		case disk.TempSuffix:
			_ = os.Remove(path) // else the next start does
		}
	}
	l.settled = l.last
	if l.lossless {
		l.loadDelivered()
	}
	l.trim()
}

func (l *lane) loadSegment(path string) {
	s, records := skim(path)
	if s == nil {
		data, err := os.ReadFile(path)
		if err != nil {
			l.log.Warn("queued entries could not be read", "error", err)
			return
		}
		var size int
		records, size = parse(data)
		s = &segment{path: path, count: len(records), size: size, data: data[:size], saved: size}
		if size < len(data) {
			l.log.Warn("damaged end of a file was dropped", "path", path)
			s.saved = 0
		}
	}
	if len(records) == 0 || records[0].sequence <= l.last {
		_ = os.Remove(path) // else the next start does
		return
	}
	for _, r := range records {
		l.times.observe(r.at)
		l.stream = r.stream
		l.last = r.sequence
		s.last = r.sequence
	}
	l.segments = append(l.segments, s)
	l.release()
}

// growing is the segment that takes the next entry, or nil.
func (l *lane) growing() *segment {
	if n := len(l.segments); n > 0 {
		if s := l.segments[n-1]; s.data != nil && s.size < l.batch && s.count < l.maxEntries {
			return s
		}
	}
	return nil
}

// release frees the memory of the segments that are complete and saved.
func (l *lane) release() {
	growing := l.growing()
	for _, s := range l.segments {
		if s != growing && s.data != nil && s.saved == s.size {
			s.summarise()
			s.data = nil
		}
	}
}

func (l *lane) put(body []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lossless && !l.hasRoom(len(body)) {
		return ErrBacklog
	}
	now := l.times.now()
	// The random step keeps two copies of a folder apart whose clock is behind.
	l.last = max(l.last, uint64(max(now.wall, 0))*1000) + 1 + rand.Uint64N(1<<20)
	s := l.growing()
	if s == nil {
		s = &segment{path: filepath.Join(l.dir, fmt.Sprintf("%016x%s", l.last, segmentSuffix))}
		l.segments = append(l.segments, s)
	}
	before := *s
	s.add(record{stream: l.stream, sequence: l.last, at: now, body: body})
	if l.lossless {
		if err := s.save(); err != nil {
			l.takeBack(before)
			return err
		}
	}
	l.save()
	l.trim()
	l.wakeSenders()
	return nil
}

// wakeSenders needs l.mu.
func (l *lane) wakeSenders() {
	close(l.changed)
	l.changed = make(chan struct{})
}

// save writes what is in memory only. The newest goes first, so that the files'
// numbers rise even if a crash interrupts their renumbering.
func (l *lane) save() {
	defer l.release()
	for _, s := range slices.Backward(l.segments) {
		if err := s.save(); err != nil {
			if l.failure.Swap(new(err)) == nil {
				l.log.Warn("entries could not be written and stay in memory", "error", err)
			}
			return
		}
	}
	if l.failure.Swap(nil) != nil {
		l.log.Info("entries were written to disk again")
	}
}

// trim drops the oldest segments of a lane that is past one of its limits.
func (l *lane) trim() {
	var entries, size, held int // of the newer segments
	for i := len(l.segments) - 1; i >= 0; i-- {
		s := l.segments[i]
		// A file stays until what replaces it is on disk.
		hasFile := s.data == nil || s.saved > 0
		replaced := (entries >= l.maxEntries || size >= l.maxBytes) && (!hasFile || l.failure.Load() == nil)
		if replaced || s.data != nil && held >= maxUnsaved {
			_ = os.Remove(s.path) // else the next start does
			l.segments = slices.Delete(l.segments, i, i+1)
			continue
		}
		entries += s.count
		size += s.size
		held += len(s.data)
	}
}

// poll gives a failed disk another try, and reports whether there are entries. The
// channel is closed at the next put.
func (l *lane) poll() (filled bool, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.save()
	return len(l.segments) > 0, l.changed
}

// after is one batch of the entries that follow a sequence number; more tells
// that there are others behind it.
func (l *lane) after(sequence uint64) (entries []*fleetv1.Entry, more bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, s := range l.segments {
		if s.last <= sequence {
			continue
		}
		records, err := s.records()
		if err != nil && !errors.Is(err, fs.ErrNotExist) && s.failedReads < maxFailedReads {
			return nil, false, err
		}
		if err == nil && len(records) < s.count { // the start has checked only the headers
			l.log.Warn("damaged end of a file was dropped", "path", s.path)
			s.count = len(records)
		}
		now := l.times.now()
		for _, r := range records {
			if r.sequence > sequence {
				entries = append(entries, &fleetv1.Entry{Sequence: r.sequence, AgeMs: l.times.age(r.at, now), Body: r.body})
			}
		}
		if len(entries) > 0 {
			return entries, i < len(l.segments)-1, nil
		}
	}
	return nil, false, nil
}

// acknowledge takes a controller's receipt. One that names no entry here comes
// from a time that the folder has forgotten: it was restored from a copy, or the
// entry never reached the disk. New entries below it would pass for delivered, so
// they move above it.
func (l *lane) acknowledge(receipt uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if receipt <= l.settled {
		return nil
	}
	hidden := false
	for _, s := range l.segments {
		if s.last <= l.settled {
			continue
		}
		records, _ := s.records() // what cannot be read is not sent either
		for _, r := range records {
			if r.sequence == receipt {
				l.settled = receipt
				return nil
			}
			hidden = hidden || l.settled < r.sequence && r.sequence < receipt
		}
	}
	if receipt > max(l.last, maxReceipt) {
		return fmt.Errorf("the controller acknowledged entry %d, which cannot exist", receipt)
	}
	l.last = max(l.last, receipt)
	if hidden {
		l.renumber()
	}
	return nil
}

// renumber gives the entries that are not settled numbers above all others.
func (l *lane) renumber() {
	l.last += renumberMargin
	for _, s := range l.segments {
		if s.last <= l.settled {
			continue
		}
		records, _ := s.records() // what cannot be read is not sent either
		*s = segment{path: s.path}
		for _, r := range records {
			if r.sequence > l.settled {
				l.last++
				r.sequence = l.last
			}
			s.add(r)
		}
	}
	l.save()
}
