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
	// maxUnsaved is how many bytes a lane holds in memory while it cannot write to disk.
	maxUnsaved = 2 << 20
	// maxFailedReads is how often reading a segment may fail before the segment counts as lost.
	maxFailedReads = 10
	// maxReceipt is the highest sequence number that a controller may acknowledge. It keeps a lying
	// controller from using up the sequence numbers.
	maxReceipt = 1 << 62
	// renumberMargin is how far renumberEntries skips ahead: a day's worth of sequence numbers. The
	// margin also skips the numbers that only other controllers have seen.
	renumberMargin = 24 * 3600 * 1_000_000
)

// lane is the queue for one kind of entry.
type lane struct {
	name                 fleet.Lane
	maxEntries, maxBytes int
	batchSize            int           // the bytes in a full segment
	idleRecheck          time.Duration // overrides recheckInterval, unless 0
	lossless             bool
	dir                  string
	// stream is a random ID for this lane's run of sequence numbers.
	stream   uint64
	timeline *timeline
	log      *slog.Logger
	// saveErr is set while entries cannot be written to disk.
	saveErr atomic.Pointer[error]

	// mu guards the lane's files too. It is never held across the network.
	mu           sync.Mutex
	segments     []*segment // oldest first
	lastSequence uint64     // no higher sequence number is in use
	// Entries up to settledUpTo are never renumbered, because a controller may hold them.
	settledUpTo uint64
	// deliveredUpTo is the last sequence number of the newest full segment that a controller has.
	// Only lossless lanes track it.
	deliveredUpTo uint64
	changed       chan struct{} // closed at the next put or Recheck
}

// loadFiles reads the lane's folder, and removes the files that are of no use.
func (l *lane) loadFiles() {
	// The stream ID is never 0. If the folder has entries, loadSegment replaces it with theirs.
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
			_ = os.Remove(path) // on failure, the next start tries again
		}
	}

	l.settledUpTo = l.lastSequence
	if l.lossless {
		l.loadDelivered()
	}
	l.trimToLimits()
}

// loadSegment appends the segment in a file to the lane. It removes a file that has no valid
// record, or whose sequence numbers do not follow those of the previous segment.
func (l *lane) loadSegment(path string) {
	s, records := loadFromSummary(path)
	if s == nil {
		data, err := os.ReadFile(path)
		if err != nil {
			l.log.Warn("queued entries could not be read", "error", err)
			return
		}
		var size int
		records, size = parseRecords(data)
		s = &segment{path: path, count: len(records), size: size, data: data[:size], savedSize: size}
		if size < len(data) {
			l.log.Warn("damaged end of a file was dropped", "path", path)
			s.savedSize = 0
		}
	}

	if len(records) == 0 || records[0].sequence <= l.lastSequence {
		_ = os.Remove(path) // on failure, the next start tries again
		return
	}

	for _, r := range records {
		l.timeline.observeStamp(r.at)
		l.stream = r.stream
		l.lastSequence = r.sequence
		s.lastSequence = r.sequence
	}
	l.segments = append(l.segments, s)
	l.releaseFullSegments()
}

// growingSegment returns the segment that takes the next entry, or nil if a new segment is needed.
func (l *lane) growingSegment() *segment {
	if n := len(l.segments); n > 0 {
		if s := l.segments[n-1]; s.data != nil && s.size < l.batchSize && s.count < l.maxEntries {
			return s
		}
	}
	return nil
}

// releaseFullSegments frees the memory of the segments that are full and saved, and adds a summary
// to their file names.
func (l *lane) releaseFullSegments() {
	growing := l.growingSegment()
	for _, s := range l.segments {
		if s != growing && s.data != nil && s.savedSize == s.size {
			s.addSummary()
			s.data = nil
		}
	}
}

func (l *lane) putEntry(body []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lossless && !l.hasRoom(len(body)) {
		return ErrBacklog
	}

	now := l.timeline.stampNow()
	// Sequence numbers follow the time of day in microseconds. The random step keeps two copies of
	// a state folder from using the same numbers while their clock is behind.
	l.lastSequence = max(l.lastSequence, uint64(max(now.wall, 0))*1000) + 1 + rand.Uint64N(1<<20)
	s := l.growingSegment()
	if s == nil {
		s = &segment{path: filepath.Join(l.dir, fmt.Sprintf("%016x%s", l.lastSequence, segmentSuffix))}
		l.segments = append(l.segments, s)
	}

	before := *s
	s.addRecord(record{stream: l.stream, sequence: l.lastSequence, at: now, body: body})
	if l.lossless {
		if err := s.saveFile(); err != nil {
			l.undoPut(before)
			return err
		}
	}

	l.saveSegments()
	l.trimToLimits()
	l.wakeSenders()
	return nil
}

// wakeSenders wakes the senders that wait for new entries. The caller holds l.mu.
func (l *lane) wakeSenders() {
	close(l.changed)
	l.changed = make(chan struct{})
}

// saveSegments writes the entries that are only in memory, and updates l.saveErr. It writes the
// newest segment first, so that sequence numbers still rise from file to file if a crash interrupts
// a renumbering.
func (l *lane) saveSegments() {
	defer l.releaseFullSegments()
	for _, s := range slices.Backward(l.segments) {
		if err := s.saveFile(); err != nil {
			if l.saveErr.Swap(new(err)) == nil {
				l.log.Warn("entries could not be written and stay in memory", "error", err)
			}
			return
		}
	}

	if l.saveErr.Swap(nil) != nil {
		l.log.Info("entries were written to disk again")
	}
}

// trimToLimits drops the oldest segments of a lane that exceeds one of its limits.
func (l *lane) trimToLimits() {
	var entries, size, inMemory int // totals of the segments that are newer than s
	for i := len(l.segments) - 1; i >= 0; i-- {
		s := l.segments[i]
		// A segment's file is kept until the newer entries that displace it are on disk.
		hasFile := s.data == nil || s.savedSize > 0
		isDisplaced := (entries >= l.maxEntries || size >= l.maxBytes) && (!hasFile || l.saveErr.Load() == nil)
		if isDisplaced || s.data != nil && inMemory >= maxUnsaved {
			_ = os.Remove(s.path) // on failure, the next start tries again
			l.segments = slices.Delete(l.segments, i, i+1)
			continue
		}

		entries += s.count
		size += s.size
		inMemory += len(s.data)
	}
}

// flushAndCheck tries again to write any unsaved entries, and reports whether the lane has entries.
// The returned channel is closed at the next put or Recheck.
func (l *lane) flushAndCheck() (hasEntries bool, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.saveSegments()
	return len(l.segments) > 0, l.changed
}

// batchAfter returns one batch of the entries after a sequence number. more reports whether further
// entries follow the batch.
func (l *lane) batchAfter(sequence uint64) (entries []*fleetv1.Entry, more bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, s := range l.segments {
		if s.lastSequence <= sequence {
			continue
		}
		records, err := s.readRecords()
		// A failed read is an error, so that it is tried again. A segment whose file is gone, or
		// has failed too often, counts as lost and is skipped.
		if err != nil && !errors.Is(err, fs.ErrNotExist) && s.failedReads < maxFailedReads {
			return nil, false, err
		}
		if err == nil && len(records) < s.count { // Open may have checked only two headers of the file.
			l.log.Warn("damaged end of a file was dropped", "path", s.path)
			s.count = len(records)
		}

		now := l.timeline.stampNow()
		for _, r := range records {
			if r.sequence > sequence {
				entries = append(entries, &fleetv1.Entry{Sequence: r.sequence, AgeMs: l.timeline.ageMillis(r.at, now), Body: r.body})
			}
		}
		if len(entries) > 0 {
			return entries, i < len(l.segments)-1, nil
		}
	}
	return nil, false, nil
}

// applyReceipt takes note that a controller holds the entries up to the sequence number receipt.
//
// A receipt can name an entry that this lane does not know, because the folder was restored from a
// backup or the entry never reached the disk. New entries with lower numbers would then wrongly
// count as delivered, so applyReceipt renumbers them above the receipt.
func (l *lane) applyReceipt(receipt uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if receipt <= l.settledUpTo {
		return nil
	}

	// Look for the entry that the receipt names. If the lane has it, the receipt is an ordinary
	// one.
	needsRenumbering := false
	for _, s := range l.segments {
		if s.lastSequence <= l.settledUpTo {
			continue
		}
		records, _ := s.readRecords() // unreadable records are not sent either
		for _, r := range records {
			if r.sequence == receipt {
				l.settledUpTo = receipt
				return nil
			}
			needsRenumbering = needsRenumbering || l.settledUpTo < r.sequence && r.sequence < receipt
		}
	}

	// The lane does not know the entry, so new sequence numbers must continue above the receipt.
	if receipt > max(l.lastSequence, maxReceipt) {
		return fmt.Errorf("the controller acknowledged entry %d, which cannot exist", receipt)
	}
	l.lastSequence = max(l.lastSequence, receipt)
	if needsRenumbering {
		l.renumberEntries()
	}
	return nil
}

// renumberEntries gives the entries after l.settledUpTo new sequence numbers, above all that are in
// use.
func (l *lane) renumberEntries() {
	l.lastSequence += renumberMargin
	for _, s := range l.segments {
		if s.lastSequence <= l.settledUpTo {
			continue
		}
		records, _ := s.readRecords() // unreadable records are not sent either
		*s = segment{path: s.path}
		for _, r := range records {
			if r.sequence > l.settledUpTo {
				l.lastSequence++
				r.sequence = l.lastSequence
			}
			s.addRecord(r)
		}
	}

	l.saveSegments()
}
