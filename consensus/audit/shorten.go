package audit

import (
	"fmt"
	"slices"
	"sort"

	"golang.org/x/mod/sumdb/tlog"
)

// The audit log is a Merkle tree with one leaf for each record. To bound its memory, the leaves
// before the sequence number base are merged into the roots of complete subtrees. The exception is
// retained records: old but important records that stay readable, and need their own leaves.

const (
	// KeepHashes is how many of the newest records keep their own hashes. A checkpoint within
	// them can always be compared with the log.
	KeepHashes = 1 << 18
	// shortenStep is the minimum number of hashes that Shorten drops at once.
	shortenStep = 1 << 15
)

// subtree is the Merkle root of 2^level consecutive records, and replaces their individual hashes.
// first is the sequence number of the first record, and a multiple of 2^level.
type subtree struct {
	first uint64
	level uint8
	hash  Hash
}

func (s subtree) end() uint64 { return s.first + 1<<s.level }

// pushSubtree appends s to list, and repeatedly merges it with its left sibling into their parent,
// unless staysApart is true for either.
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

// peaksOf merges subtrees into the fewest subtrees that cover the same records.
func peaksOf(subtrees []subtree) (peaks []subtree) {
	for _, s := range subtrees {
		peaks = pushSubtree(peaks, s, func(subtree) bool { return false })
	}
	return peaks
}

// Base returns the sequence number from which on every record has its own hash.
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
	for _, s := range l.subtrees { // merges the leaves of records that are no longer retained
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

// storedHash returns the hash with a tlog storage index. Before base it finds only the peaks, which
// are all that roots and proofs for sizes from base on need.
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

// subtreeOf returns the index of the subtree that covers a record, or len(l.subtrees) for a record
// from base on.
func (l Log) subtreeOf(sequence uint64) int {
	return sort.Search(len(l.subtrees), func(i int) bool { return l.subtrees[i].end() > sequence })
}

// Hashes returns at most limit hashes that cover the records in [from, next), concatenated. The
// roots of subtrees come first, each with its height in levels; the rest are leaves. next is at
// most to, which must not be before Base. The error is ErrDropped if from is inside a subtree.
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

// treeOf builds a log that has hashes but no records from the output of Hashes.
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
		l = l.appendLeaf(Hash(hashes[i*hashSize:]))
	}
	return l, nil
}
