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
	// defaultMaxBytes bounds a controller's recordings. Beyond leastBytes they also take no more
	// than the disk still has free, so that they never fill it.
	defaultMaxBytes = 10_000_000_000
	leastBytes      = 100_000_000
	// AsAudit is the retention that keeps a recording for as long as the audit log has a record of it.
	AsAudit time.Duration = 0
	// lateNews is for how long a recording that the store does not know is entered from the audit log.
	// An expired one is listed for at least that long, so it does not come back as missing.
	lateNews = 90 * 24 * time.Hour
	// listExpired is how long a recording is listed after it has expired, at least.
	listExpired = 60 * 24 * time.Hour
	// entryWeight is what an entry counts besides its bytes, so that the limit bounds their number.
	entryWeight = 32 << 10
)

// Why the chunks of a recording were deleted.
const (
	Expired = "expired"
	NoRoom  = "no-room"
)

// Erase deletes each customer's recordings up to a time in Unix milliseconds, and refuses those
// that still arrive.
func (s *Store) Erase(erased map[string]int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if maps.Equal(erased, s.erased) {
		return nil
	}
	before := s.erased
	s.erased = erased
	err := s.each(func(node string, e entry) error {
		if s.isErased(e.customer, e.id, e.received) {
			return s.remove(node, e.id)
		}
		return nil
	})
	if err != nil { // the next call tries again
		s.erased = before
	}
	return err
}

func (s *Store) isErased(customer, id string, received int64) bool {
	until, erased := s.erased[customer]
	return erased && min(recording.Started(id).UnixMilli(), received) <= until
}

// Expire deletes what is too old, or too much. retention counts from a recording's end, or is AsAudit.
func (s *Store) Expire(now time.Time, retention time.Duration, log audit.Log) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.each(func(node string, e entry) error {
		switch age := now.Sub(time.UnixMilli(e.received)); {
		case retention == AsAudit:
			if age > audit.RetainFor && !e.isInAudit(log) {
				return s.remove(node, e.id)
			}
		case age > max(retention+listExpired, lateNews):
			return s.remove(node, e.id)
		case age > retention && e.playable:
			return s.drop(node, e.id, Expired)
		}
		return nil
	})
	return cmp.Or(err, s.makeRoom())
}

// isInAudit reports whether the log still has the recording's last note. That is assumed while the log is
// too short to tell, as when a controller reads it again.
func (e entry) isInAudit(log audit.Log) bool {
	if e.auditSize == 0 {
		return false
	}
	for sequence := range log.From(e.auditSize - 1) {
		return sequence == e.auditSize-1
	}
	return true
}

// each calls visit for all entries, which it may remove.
func (s *Store) each(visit func(node string, e entry) error) error {
	for node, d := range s.devices {
		for _, e := range slices.Clone(d.entries) {
			if err := visit(node, e); err != nil {
				return err
			}
		}
	}
	return nil
}

// makeRoom deletes the oldest recordings of the device that holds most, until the folder is within
// its limit.
func (s *Store) makeRoom() error {
	for {
		var total int64
		var node string
		largest := &device{}
		for id, d := range s.devices {
			total += d.weight
			if d.weight > largest.weight {
				node = id
				largest = d
			}
		}
		if total <= s.limit() {
			return nil
		}
		if err := s.shrink(node, largest); err != nil {
			return err
		}
	}
}

// limit is how many bytes the recordings may take now.
func (s *Store) limit() int64 {
	free, _ := disk.Space(s.cfg.Dir)
	return min(cmp.Or(s.cfg.MaxBytes, defaultMaxBytes), max(free, leastBytes))
}

// Usage returns how many bytes the recordings take, and how many they may.
func (s *Store) Usage() (used, limit int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.devices {
		used += d.weight
	}
	return used, s.limit()
}

// shrink deletes the chunks of a device's oldest recording. It deletes the oldest entry instead
// where entries without chunks make up most of the device's weight.
func (s *Store) shrink(node string, d *device) error {
	var playable int64
	oldest := ""
	for _, e := range slices.Backward(d.entries) {
		if e.playable {
			playable += e.weight
			oldest = e.id
		}
	}
	if 2*playable >= d.weight {
		return s.drop(node, oldest, NoRoom)
	}
	at := slices.IndexFunc(d.entries, func(e entry) bool { return !e.playable })
	return s.remove(node, d.entries[at].id)
}

// drop deletes a recording's chunks, and notes why.
func (s *Store) drop(node, id, why string) error {
	stored, err := s.lookUp(node, id)
	if err != nil {
		return err
	}
	if stored == nil {
		return s.remove(node, id)
	}
	if err := os.Remove(s.path(node, id+chunksSuffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	stored.Dropped = why
	stored.Bytes = 0
	return s.write(stored)
}
