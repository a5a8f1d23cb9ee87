package outbox

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"

	"warren/internal/disk"
)

// ErrBacklog means that a lossless lane is full of entries that no controller has yet.
var ErrBacklog = errors.New("the outbox is full of what no controller has taken yet")

// deliveredFile holds lane.deliveredUpTo of a lossless lane, in decimal. Without the file, a lane
// that is full of delivered entries would refuse new entries after a restart, for as long as the
// controllers are down.
const deliveredFile = "delivered"

func (l *lane) loadDelivered() {
	text, _ := os.ReadFile(filepath.Join(l.dir, deliveredFile)) // without the file, nothing counts as delivered
	delivered, _ := strconv.ParseUint(string(text), 10, 64)
	l.deliveredUpTo = min(delivered, l.lastSequence)
}

// recordDelivered advances l.deliveredUpTo to the last full segment that a controller's receipt
// covers. It therefore writes deliveredFile only once for each full segment.
func (l *lane) recordDelivered(receipt uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()

	growing := l.growingSegment()
	newest := l.deliveredUpTo
	for _, s := range l.segments {
		if s != growing && s.lastSequence <= min(receipt, l.settledUpTo) {
			newest = max(newest, s.lastSequence)
		}
	}

	if newest > l.deliveredUpTo {
		l.deliveredUpTo = newest
		// If the write fails, a later receipt makes up for it.
		_ = disk.Save(filepath.Join(l.dir, deliveredFile), strconv.AppendUint(nil, newest, 10))
	}
}

// hasRoom reports whether an entry of the given size fits without displacing an undelivered entry.
func (l *lane) hasRoom(size int) bool {
	entries := 1
	size += headerSize
	for _, s := range l.segments {
		if s.lastSequence > l.deliveredUpTo {
			entries += s.count
			size += s.size
		}
	}
	return entries <= l.maxEntries && size <= l.maxBytes
}

// undoPut removes the newest entry, which could not be written. before is the state of the entry's
// segment before the entry was added.
func (l *lane) undoPut(before segment) {
	newest := len(l.segments) - 1
	if before.count == 0 {
		l.segments = l.segments[:newest]
		return
	}

	*l.segments[newest] = before
	// The file may end in a part of the entry. If that cannot be cut off, the next save rewrites
	// the file.
	if os.Truncate(before.path, int64(before.savedSize)) != nil {
		l.segments[newest].savedSize = 0
	}
}
