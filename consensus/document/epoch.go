package document

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
)

// Epoch is the part of a Set's history between two restores. It is the upper bits of the sequence,
// which jumps at a restore. So whatever is signed afterwards has a higher Seen than the versions
// that the restore has lost, and those can be taken back without undoing anything newer.
//
// It consists of the time of the restore in Unix seconds, and a bit for Discards. Releases that know
// no epochs only see a large sequence.
type Epoch uint64

// epochShift leaves room for a million changes, and keeps a sequence exact as a JSON number. More
// changes run on into the next epoch, which looks like a restore that has lost nothing.
const epochShift = 20

// EpochOf returns the epoch of a sequence, or of a version's Seen. It is 0 before the first restore.
func EpochOf(sequence uint64) Epoch { return Epoch(sequence >> epochShift) }

// Began returns the time of the restore.
func (e Epoch) Began() time.Time { return time.Unix(int64(e>>1), 0) }

// Discards reports whether the restore has given up what was newer than its backup on purpose.
func (e Epoch) Discards() bool { return e&1 == 1 }

// Epoch returns the set's current epoch.
func (s Set) Epoch() Epoch { return EpochOf(s.sequence) }

// Floor returns a number above the Seen of every version whose document the set has dropped.
func (s Set) Floor() uint64 { return s.floor }

// Precedes reports whether v was written before a set reached that Floor. If the set lacks v's
// document, it was removed and not lost.
func (v *Version) Precedes(floor uint64) bool {
	return v.Seen < floor && EpochOf(v.Seen) == EpochOf(floor)
}

// NextEpoch returns the set as it goes on after a restore at now.
func (s Set) NextEpoch(now time.Time, discards bool) Set {
	next := uint64(max(now.Unix(), s.Epoch().Began().Unix()+1)) << 1
	if discards {
		next++
	}
	s.sequence = next << epochShift
	s.updateSize()
	return s
}

// TakeBack returns the set with a verified version that a restore has lost. It fails with ErrStale
// unless v is newer than the set's own version. The caller checks who may hand v back.
//
// A deletion is also taken if it was made since the restore, because the set forgets deletions, and
// another machine may have handed the deleted version back meanwhile.
func (s Set) TakeBack(v *Version, now time.Time) (Set, error) {
	held := s.History(v.Kind, v.Name)
	isOfEarlierEpoch := EpochOf(v.Seen) < s.Epoch()
	isLost := isOfEarlierEpoch && !s.Epoch().Discards() || !isOfEarlierEpoch && v.Deleted
	isNewer := len(held) == 0 || v.Seen > held[0].Seen
	if s.Epoch() == 0 || !isLost || !isNewer || v.Seen >= s.sequence || v.Sealed() {
		return s, fmt.Errorf("%w: %s was not lost", ErrStale, v.Title())
	}

	taken := *v
	if v.Deleted || v.Time.After(now) { // a deletion has to linger
		taken.Time = now.Truncate(time.Millisecond).UTC()
		taken.stored = taken.Public()
		taken.stored.Time = now.UnixMilli()
		taken.size = proto.Size(taken.stored)
	}
	next := s.withHistory(history{&taken}) // the revisions in between may be missing
	if err := next.checkQuota(v); err != nil {
		return s, err
	}
	next.updateSize()
	return next, nil
}
