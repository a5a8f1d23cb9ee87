package policy

import (
	"iter"
	"math/bits"
)

// bitSet holds positions in a Directory, or other small indexes, one bit each. At 5,000 devices a
// set takes 632 bytes, and the union of two takes 79 steps.
type bitSet []uint64

func newSet(n int) bitSet { return make(bitSet, (n+63)/64) }

// fullSet returns the set of all positions below n.
func fullSet(n int) bitSet {
	out := newSet(n)
	for i := range n {
		out.add(i)
	}
	return out
}

func (s bitSet) add(i int)      { s[i/64] |= 1 << (i % 64) }
func (s bitSet) remove(i int)   { s[i/64] &^= 1 << (i % 64) }
func (s bitSet) has(i int) bool { return s[i/64]&(1<<(i%64)) != 0 }

func (s bitSet) addAll(o bitSet) {
	for i := range o {
		s[i] |= o[i]
	}
}

func (s bitSet) removeAll(o bitSet) {
	for i := range o {
		s[i] &^= o[i]
	}
}

// without returns the elements of s that are not in o, which may be nil.
func (s bitSet) without(o bitSet) bitSet {
	out := make(bitSet, len(s))
	for i := range s {
		out[i] = s[i]
		if i < len(o) {
			out[i] &^= o[i]
		}
	}
	return out
}

// withoutUnlessEmpty returns s.without(o), or s itself if that would be empty.
func (s bitSet) withoutUnlessEmpty(o bitSet) bitSet {
	if rest := s.without(o); !rest.isEmpty() {
		return rest
	}
	return s
}

func (s bitSet) isEmpty() bool {
	for _, w := range s {
		if w != 0 {
			return false
		}
	}
	return true
}

// all yields the elements in ascending order.
func (s bitSet) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, w := range s {
			for ; w != 0; w &= w - 1 {
				if !yield(i*64 + bits.TrailingZeros64(w)) {
					return
				}
			}
		}
	}
}

// intersect returns the elements that are in both s and o. o may be nil.
func (s bitSet) intersect(o bitSet) bitSet {
	out := make(bitSet, len(s))
	for i := range min(len(s), len(o)) {
		out[i] = s[i] & o[i]
	}
	return out
}

// overlaps reports whether s and o have something in common. Either may be nil.
func (s bitSet) overlaps(o bitSet) bool {
	for i := range min(len(s), len(o)) {
		if s[i]&o[i] != 0 {
			return true
		}
	}
	return false
}
