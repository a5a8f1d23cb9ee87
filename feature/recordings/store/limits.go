package store

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"warren/consensus/audit"
	"warren/internal/disk"
	"warren/session/recording"
)

const (
	// defaultMaxBytes limits a controller's recordings. They also take no more than the disk still
	// has free, so that they never fill it, but may always take minLimitBytes.
	defaultMaxBytes = 10_000_000_000
	minLimitBytes   = 100_000_000
	// RetainWithAudit is the retention that keeps a recording for as long as the audit log has a
	// record of it.
	RetainWithAudit time.Duration = 0
	// maxNoteAge is the age up to which a note in the audit log creates an entry for an unknown
	// recording. An expired recording keeps its entry for at least this long, so that its note does
	// not bring it back as "missing".
	maxNoteAge = 90 * 24 * time.Hour
	// minExpiredListing is the shortest time for which a recording is still listed after it has
	// expired.
	minExpiredListing = 60 * 24 * time.Hour
	// entryOverhead is the number of bytes that each entry counts in addition to its real size, so
	// that the limit also bounds the number of entries.
	entryOverhead = 32 << 10
)

// The reasons for which the chunks of a recording are deleted.
const (
	Expired = "expired"
	NoRoom  = "no-room"
)

// Erase deletes customers' recordings, and refuses those that arrive later. erasedUntil maps a
// customer's code to the time up to which the recordings are erased, in Unix milliseconds.
func (s *Store) Erase(erasedUntil map[string]int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if maps.Equal(erasedUntil, s.erasedUntil) {
		return nil
	}

	previous := s.erasedUntil
	s.erasedUntil = erasedUntil
	err := s.forEachEntry(func(node string, e entry) error {
		if s.isErased(e.customer, e.id, e.received) {
			return s.removeRecording(node, e.id)
		}
		return nil
	})
	if err != nil { // the next call tries again
		s.erasedUntil = previous
	}
	return err
}

// isErased reports whether an erasure covers a recording. It judges by the earlier of the start
// time in the recording's ID and received, which is in Unix milliseconds.
func (s *Store) isErased(customer, id string, received int64) bool {
	until, erased := s.erasedUntil[customer]
	return erased && min(recording.Started(id).UnixMilli(), received) <= until
}

// Expire deletes the recordings that are too old, and then makes room if the store is over its
// limit. retention counts from a recording's end, or is RetainWithAudit.
func (s *Store) Expire(now time.Time, retention time.Duration, log audit.Log) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	// With a fixed retention, a recording goes in two steps. First its chunks are deleted, and it
	// is listed as expired. Later its entry is removed too.
	err := s.forEachEntry(func(node string, e entry) error {
		switch age := now.Sub(time.UnixMilli(e.received)); {
		case retention == RetainWithAudit:
			if age > audit.RetainFor && !e.isInAudit(log) {
				return s.removeRecording(node, e.id)
			}
		case age > max(retention+minExpiredListing, maxNoteAge):
			return s.removeRecording(node, e.id)
		case age > retention && e.playable:
			return s.dropChunks(node, e.id, Expired)
		}
		return nil
	})

	return cmp.Or(err, s.makeRoom())
}

// isInAudit reports whether the audit log still has the recording's last note. It also returns true
// while the log is too short to tell, as when a controller is reading the log again.
func (e entry) isInAudit(log audit.Log) bool {
	// No note about the recording has been read from the audit log.
	if e.auditSize == 0 {
		return false
	}
	// Look only at the first record that remains at or after the note's position.
	for sequence := range log.From(e.auditSize - 1) {
		return sequence == e.auditSize-1
	}
	return true
}

// forEachEntry calls visit for every entry. visit may remove the entry.
func (s *Store) forEachEntry(visit func(node string, e entry) error) error {
	for node, d := range s.devices {
		for _, e := range slices.Clone(d.entries) {
			if err := visit(node, e); err != nil {
				return err
			}
		}
	}
	return nil
}

// makeRoom deletes the oldest recordings of whichever device uses most space, until the store is
// within its limit.
func (s *Store) makeRoom() error {
	for {
		var total int64
		var largestNode string
		largest := &device{}
		for id, d := range s.devices {
			total += d.size
			if d.size > largest.size {
				largestNode = id
				largest = d
			}
		}

		if total <= s.byteLimit() {
			return nil
		}
		if err := s.evictOldest(largestNode, largest); err != nil {
			return err
		}
	}
}

// byteLimit returns how many bytes the recordings may take at present.
func (s *Store) byteLimit() int64 {
	free, _ := disk.Space(s.cfg.Dir)
	return min(cmp.Or(s.cfg.MaxBytes, defaultMaxBytes), max(free, minLimitBytes))
}

// Usage returns how many bytes the recordings take, and their limit in bytes.
func (s *Store) Usage() (used, limit int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.devices {
		used += d.size
	}
	return used, s.byteLimit()
}

// evictOldest deletes the chunks of a device's oldest playable recording. If entries without chunks
// make up most of the device's size, it deletes the oldest of those entries instead.
func (s *Store) evictOldest(node string, d *device) error {
	var playableSize int64
	oldestPlayable := ""
	for _, e := range slices.Backward(d.entries) {
		if e.playable {
			playableSize += e.size
			oldestPlayable = e.id
		}
	}

	if 2*playableSize >= d.size {
		return s.dropChunks(node, oldestPlayable, NoRoom)
	}
	i := slices.IndexFunc(d.entries, func(e entry) bool { return !e.playable })
	return s.removeRecording(node, d.entries[i].id)
}

// dropChunks deletes a recording's chunks, and records the reason in its entry.
func (s *Store) dropChunks(node, id, reason string) error {
	stored, err := s.readEntryOrNil(node, id)
	if err != nil {
		return err
	}
	if stored == nil {
		return s.removeRecording(node, id)
	}

	if err := os.Remove(s.path(node, id+chunksSuffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	stored.Dropped = reason
	stored.Bytes = 0
	return s.writeEntry(stored)
}
