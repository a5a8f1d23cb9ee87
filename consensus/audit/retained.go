package audit

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
)

// The audit log holds its newest KeepRecords records in full, from the sequence number First on. It
// retains important records after they have dropped out of that window. All controllers must retain
// the same records, so changing a rule or a limit in this file requires a new format (version) of
// the Raft commands.
const (
	// RetainFor is how long a record that is not routine stays readable, at least.
	RetainFor = 366 * 24 * time.Hour
	// MaxRetained bounds the retained records, in bytes.
	MaxRetained = 128 << 20
	// expireEvery is the number of records between two searches for expired records.
	expireEvery = 1024
)

// rank is the importance of a record. Lower ranks are evicted first.
type rank uint8

const (
	// routine records are not retained: automatic renewals, and job runs marked as routine.
	routine rank = iota
	// selfStarted is a job run that its own machine started. Most are repeats that an older version
	// did not mark as routine.
	selfStarted
	// requestedRun is a job run that another machine requested.
	requestedRun
	// personal is every other record, such as a person's session or change.
	personal
)

func rankOf(r *warrenv1.AuditRecord) rank {
	if r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_MACHINE_RENEWED && !slices.ContainsFunc(r.GetActors(), isTechnician) {
		return routine
	}

	// The record of a session or a job run carries a note: the device's own signed report of it.
	var note warrenv1.Note
	_ = proto.Unmarshal(r.GetNote().GetPayload(), &note) // package state has verified the note, if there is one
	switch {
	case note.GetVerb() != runVerb:
		return personal
	case isRoutineSession(note.GetSession()):
		return routine
	case bytes.Equal(note.GetFrom(), r.GetTarget().GetId()):
		return selfStarted
	}
	return requestedRun
}

func isTechnician(p *warrenv1.AuditParty) bool {
	return p.GetKind() == warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_TECHNICIAN
}

// retainedRecord is a record that stays readable after it has left the newest KeepRecords.
type retainedRecord struct {
	sequence uint64
	time     int64 // Unix milliseconds
	rank     rank
	raw      []byte
}

// AppendRetaining returns the log with a record added. It retains the records that the new one
// pushes out of the window, unless they are routine. now is the time of the new record.
func (l Log) AppendRetaining(record []byte, now time.Time) Log {
	next := l.Append(record)
	for sequence := l.First(); sequence < next.First(); sequence++ {
		var displaced warrenv1.AuditRecord
		raw := l.Record(sequence)
		_ = proto.Unmarshal(raw, &displaced) // Encode has written it
		if rank := rankOf(&displaced); rank != routine {
			next.addRetained(&displaced, bytes.Clone(raw), rank) // a copy has no spare capacity
		}
		if sequence%expireEvery == 0 {
			// Two readings of the leader's clock, far apart, have to agree that a record is old.
			next.dropExpired(min(now.UnixMilli(), displaced.GetTime()))
		}
	}

	if limit := next.RoomToRetain(); next.retainedBytes > limit {
		next.evictDownTo(limit / 16 * 15) // leave room, so that not every append evicts
	}
	return next
}

// RoomToRetain returns how many bytes the retained records may take. Old hashes that the log has
// not dropped in time count against the limit, so that retained records do not fill the replicated
// state.
func (l Log) RoomToRetain() int {
	overdue := int(max(0, l.size-l.base-2*KeepHashes)) * hashSize
	return max(MaxRetained-overdue, MaxRetained/4)
}

func (l *Log) addRetained(r *warrenv1.AuditRecord, raw []byte, rank rank) {
	l.retained = append(l.retained, retainedRecord{sequence: r.GetSequence(), time: r.GetTime(), rank: rank, raw: raw})
	l.retainedBytes += sizeOf(raw)
}

// dropExpired drops the retained records that are older than RetainFor, and stops at the first
// recent record. now is in Unix milliseconds. Records that a wrong clock has dated after now stay.
func (l *Log) dropExpired(now int64) {
	reachedRecent := false
	l.dropRetained(func(r retainedRecord) bool {
		old := now-r.time > RetainFor.Milliseconds()
		recent := !old && r.time <= now
		reachedRecent = reachedRecent || recent
		return old && !reachedRecent
	})
}

// dropRetained drops the retained records that shouldDrop selects. It visits the oldest first.
func (l *Log) dropRetained(shouldDrop func(retainedRecord) bool) {
	kept := make([]retainedRecord, 0, len(l.retained)) // earlier views share the old list
	for _, r := range l.retained {
		if shouldDrop(r) {
			l.retainedBytes -= sizeOf(r.raw)
		} else {
			kept = append(kept, r)
		}
	}
	l.retained = kept
}

// evictDownTo drops retained records until they take at most limit bytes: the lowest rank first,
// and within a rank the oldest first.
func (l *Log) evictDownTo(limit int) {
	for _, lowest := range []rank{selfStarted, requestedRun, personal} {
		l.dropRetained(func(r retainedRecord) bool { return r.rank == lowest && l.retainedBytes > limit })
	}
}

// RetainedOfPeople returns the size of the retained records in bytes, not counting the job runs
// that machines started themselves.
func (l Log) RetainedOfPeople() (size int) {
	for _, r := range l.retained {
		if r.rank > selfStarted {
			size += sizeOf(r.raw)
		}
	}
	return size
}

// HalfFull reports whether the newest records have reached half of KeepRecords or KeepBytes, so
// that some will have to be retained.
func (l Log) HalfFull() bool { return len(l.records) >= KeepRecords/2 || l.recordBytes >= KeepBytes/2 }

// Unreadable counts the records whose bytes are gone.
func (l Log) Unreadable() uint64 { return l.First() - uint64(len(l.retained)) }

func (l Log) searchRetained(sequence uint64) (index int, found bool) {
	return slices.BinarySearchFunc(l.retained, sequence, func(r retainedRecord, sequence uint64) int {
		return cmp.Compare(r.sequence, sequence)
	})
}

// From yields the sequence number and the bytes of each readable record, starting at sequence,
// the oldest first.
func (l Log) From(sequence uint64) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		start, _ := l.searchRetained(sequence)
		for _, r := range l.retained[start:] {
			if !yield(r.sequence, r.raw) {
				return
			}
		}

		for n := max(sequence, l.First()); n < l.Size(); n++ {
			if !yield(n, l.Record(n)) {
				return
			}
		}
	}
}

// Before yields the sequence number and the bytes of each readable record before sequence, the
// newest first.
func (l Log) Before(sequence uint64) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		for n := min(sequence, l.Size()); n > l.First(); n-- {
			if !yield(n-1, l.Record(n-1)) {
				return
			}
		}

		end, _ := l.searchRetained(sequence)
		for _, r := range slices.Backward(l.retained[:end]) {
			if !yield(r.sequence, r.raw) {
				return
			}
		}
	}
}
