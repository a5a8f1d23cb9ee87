package audit

import (
	"fmt"
	"slices"
	"sort"

	"golang.org/x/mod/sumdb/tlog"
)

const (
	// KeepHashes is how many of the newest records keep their own hashes. A checkpoint within
	// them can always be compared with the log.
	KeepHashes = 1 << 18
	// shortenStep is how many hashes go at once, at least.
	shortenStep = 1 << 15
)

// subtree stands for 2^level records. first is a multiple of that number.
type subtree struct {
	first uint64
	level uint8
	hash  Hash
}

func (s subtree) end() uint64 { return s.first + 1<<s.level }

// pushSubtree appends s, and replaces it and its left sibling by their parent for as long as
// neither is to stay apart.
func pushSubtree(list []subtree, s subtree, staysApart func(subtree) bool) []subtree {
	for len(list) > 0 {
		left := list[len(list)-1]
		siblings := left.level == s.level && left.first%(2<<s.level) == 0
		if !siblings || staysApart(left) || staysApart(s) {
			break
		}
		list = list[:len(list)-1]
		s = subtree{first: left.first, level: s.level + 1, hash: tlog.NodeHash(left.hash, s.hash)}
	}
	return append(list, s)
}

func peaksOf(subtrees []subtree) (peaks []subtree) {
	for _, s := range subtrees {
		peaks = pushSubtree(peaks, s, func(subtree) bool { return false })
	}
	return peaks
}

// Base is the sequence from which on every record has its own hash.
func (l Log) Base() uint64 { return uint64(l.base) }

// CanShorten reports whether Shorten would drop hashes.
func (l Log) CanShorten() bool { return l.size-l.base >= KeepHashes+shortenStep }

// Shorten replaces the hashes before the newest KeepHashes by the roots of their subtrees. Retained
// records keep their own, so they can still be verified. The root of the log stays the same.
func (l Log) Shorten() Log {
	if !l.CanShorten() {
		return l
	}
	return l.shortenTo(l.size - KeepHashes)
}

func (l Log) shortenTo(base int64) Log {
	isRetained := func(s subtree) bool {
		if s.level > 0 {
			return false
		}
		_, found := l.searchRetained(s.first)
		return found
	}

	short := l
	short.base = base
	short.subtrees = nil
	for _, s := range l.subtrees { // some were apart for records that have gone since
		short.subtrees = pushSubtree(short.subtrees, s, isRetained)
	}
	for n := l.Base(); n < short.Base(); n++ {
		leaf, _ := l.Leaf(n) // it is between base and size
		short.subtrees = pushSubtree(short.subtrees, subtree{first: n, hash: leaf}, isRetained)
	}

	short.peaks = peaksOf(short.subtrees)
	short.stored = slices.Clone(l.stored[tlog.StoredHashIndex(0, base)-tlog.StoredHashIndex(0, l.base):])
	return short
}

// storedHash looks a hash up by tlog's number. Of the hashes before base, the roots and proofs for
// sizes from base on need only the peaks.
func (l Log) storedHash(index int64) (Hash, error) {
	switch at := index - tlog.StoredHashIndex(0, l.base); {
	case at >= int64(len(l.stored)):
		return Hash{}, ErrRange
	case at >= 0:
		return l.stored[at], nil
	}

	for _, s := range l.peaks {
		if tlog.StoredHashIndex(int(s.level), int64(s.first>>s.level)) == index { // below MaxSize
			return s.hash, nil
		}
	}
	return Hash{}, ErrDropped
}

// subtreeOf returns the index of the subtree that covers a record, or their number from base on.
func (l Log) subtreeOf(sequence uint64) int {
	return sort.Search(len(l.subtrees), func(i int) bool { return l.subtrees[i].end() > sequence })
}

// Hashes returns at most limit hashes that cover the records from from up to next, in the form of an
// AuditSnapshot. next is at most to, which must not be before Base. The error is ErrDropped if no hash
// begins at from.
func (l Log) Hashes(from, to uint64, limit int) (hashes, levels []byte, next uint64, err error) {
	next = from
	for _, s := range l.subtrees[l.subtreeOf(from):] {
		if s.first != next {
			return nil, nil, 0, ErrDropped
		}
		if len(levels) == limit {
			return hashes, levels, next, nil
		}
		hashes = append(hashes, s.hash[:]...)
		levels = append(levels, s.level)
		next = s.end()
	}

	to = min(to, next+uint64(limit-len(levels)))
	return append(hashes, l.Leaves(next, to)...), levels, to, nil
}

// treeOf makes a log without records of what Hashes has returned.
func treeOf(hashes, levels []byte) (Log, error) {
	count := len(hashes) / hashSize
	if len(hashes)%hashSize != 0 || len(levels) > count {
		return Log{}, fmt.Errorf("%d bytes of hashes with %d levels", len(hashes), len(levels))
	}

	l := Log{stored: make([]Hash, 0, 2*(count-len(levels)))}
	for i, level := range levels {
		if level >= maxLevel || l.base%(1<<level) != 0 || l.base >= MaxSize {
			return Log{}, fmt.Errorf("a subtree of level %d at record %d", level, l.base)
		}
		l.subtrees = append(l.subtrees, subtree{first: l.Base(), level: level, hash: Hash(hashes[i*hashSize:])})
		l.base += 1 << level
	}
	l.peaks = peaksOf(l.subtrees)
	l.size = l.base

	for i := len(levels); i < count; i++ {
		l = l.grow(Hash(hashes[i*hashSize:]))
	}
	return l, nil
}
