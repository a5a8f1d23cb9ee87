package rows

import (
	"cmp"
	"iter"
	"slices"
)

// index is an immutable map whose keys are evenly spread. It takes 8 bytes beside each value,
// where a radix tree takes hundreds. The zero value is empty.
type index[V any] struct{ shards *[shards][]slot[V] }

const shards = 256

type slot[V any] struct {
	key   uint64
	value V
}

func (x index[V]) find(key uint64) (shard []slot[V], at int, found bool) {
	if x.shards != nil {
		shard = x.shards[key%shards]
	}
	at, found = slices.BinarySearchFunc(shard, key, func(s slot[V], key uint64) int { return cmp.Compare(s.key, key) })
	return shard, at, found
}

// get gives the zero value for a missing key.
func (x index[V]) get(key uint64) (value V) {
	if shard, at, found := x.find(key); found {
		return shard[at].value
	}
	return value
}

func (x index[V]) all() iter.Seq2[uint64, V] {
	return func(yield func(uint64, V) bool) {
		for i := 0; x.shards != nil && i < shards; i++ {
			for _, s := range x.shards[i] {
				if !yield(s.key, s.value) {
					return
				}
			}
		}
	}
}

// unshared gives the slots of x that other may not have alike: those of the shards which the
// two do not share.
func (x index[V]) unshared(other index[V]) iter.Seq2[uint64, V] {
	return func(yield func(uint64, V) bool) {
		for i := range uint64(shards) {
			own, _, _ := x.find(i)
			if theirs, _, _ := other.find(i); len(own) == 0 || len(own) == len(theirs) && &own[0] == &theirs[0] {
				continue
			}
			for _, s := range own {
				if !yield(s.key, s.value) {
					return
				}
			}
		}
	}
}

// indexEdit makes a new index. It copies each shard once, before it first changes it.
type indexEdit[V any] struct {
	index[V]
	copied [shards]bool
}

func (x index[V]) edit() *indexEdit[V] {
	e := &indexEdit[V]{index: index[V]{new([shards][]slot[V])}}
	if x.shards != nil {
		*e.shards = *x.shards
	}
	return e
}

func (e *indexEdit[V]) own(key uint64) (shard *[]slot[V], at int, found bool) {
	old, at, found := e.find(key)
	shard = &e.shards[key%shards]
	if !e.copied[key%shards] {
		*shard = append(make([]slot[V], 0, len(old)+4), old...)
		e.copied[key%shards] = true
	}
	return shard, at, found
}

func (e *indexEdit[V]) set(key uint64, value V) {
	if shard, at, found := e.own(key); found {
		(*shard)[at].value = value
	} else {
		*shard = slices.Insert(*shard, at, slot[V]{key, value})
	}
}

func (e *indexEdit[V]) remove(key uint64) {
	if shard, at, found := e.own(key); found {
		*shard = slices.Delete(*shard, at, at+1)
	}
}
