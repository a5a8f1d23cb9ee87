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

// deliveredFile holds lane.delivered of a lossless lane, in decimal. Without it, a lane that is full
// of delivered entries would take none after a restart while the controllers are down.
const deliveredFile = "delivered"

func (l *lane) loadDelivered() {
	text, _ := os.ReadFile(filepath.Join(l.dir, deliveredFile)) // without the file, nothing counts as delivered
	delivered, _ := strconv.ParseUint(string(text), 10, 64)
	l.delivered = min(delivered, l.last)
}

// noteDelivered takes in the receipt of a controller. It writes the file once for each full segment.
func (l *lane) noteDelivered(receipt uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	growing := l.growing()
	newest := l.delivered
	for _, s := range l.segments {
		if s != growing && s.last <= min(receipt, l.settled) {
			newest = max(newest, s.last)
		}
	}
	if newest > l.delivered {
		l.delivered = newest
		_ = disk.Save(filepath.Join(l.dir, deliveredFile), strconv.AppendUint(nil, newest, 10)) // else the next receipt tells
	}
}

// hasRoom reports whether an entry of that size fits without displacing one that is not delivered.
func (l *lane) hasRoom(size int) bool {
	entries := 1
	size += headerSize
	for _, s := range l.segments {
		if s.last > l.delivered {
			entries += s.count
			size += s.size
		}
	}
	return entries <= l.maxEntries && size <= l.maxBytes
}

// takeBack removes the newest entry, which could not be written. before is its segment without it.
func (l *lane) takeBack(before segment) {
	newest := len(l.segments) - 1
	if before.count == 0 {
		l.segments = l.segments[:newest]
		return
	}
	*l.segments[newest] = before
	if os.Truncate(before.path, int64(before.saved)) != nil { // the file may end in a part of the entry
		l.segments[newest].saved = 0
	}
}
