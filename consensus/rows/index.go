package rows

import (
	"cmp"
	"iter"
	"slices"
)

// index is an immutable map for evenly distributed keys, stored as sorted shards. It takes 8 bytes
// in addition to each value, whereas a radix tree takes hundreds. The zero value is empty.
type index[V any] struct{ shards *[shardCount][]slot[V] }

const shardCount = 256

type slot[V any] struct {
	key   uint64
	value V
}

func (x index[V]) findSlot(key uint64) (shard []slot[V], at int, found bool) {
	if x.shards != nil {
		shard = x.shards[key%shardCount]
	}
	at, found = slices.BinarySearchFunc(shard, key, func(s slot[V], key uint64) int { return cmp.Compare(s.key, key) })
	return shard, at, found
}

// get returns the zero value for a missing key.
func (x index[V]) get(key uint64) (value V) {
	if shard, at, found := x.findSlot(key); found {
		return shard[at].value
	}
	return value
}

func (x index[V]) all() iter.Seq2[uint64, V] {
	return func(yield func(uint64, V) bool) {
		for i := 0; x.shards != nil && i < shardCount; i++ {
			for _, s := range x.shards[i] {
				if !yield(s.key, s.value) {
					return
				}
			}
		}
	}
}

// unsharedSlots yields the slots of x that may differ in other: all slots of the shards that the
// two indexes do not share.
func (x index[V]) unsharedSlots(other index[V]) iter.Seq2[uint64, V] {
	return func(yield func(uint64, V) bool) {
		for i := range uint64(shardCount) {
			ours, _, _ := x.findSlot(i)
			theirs, _, _ := other.findSlot(i)
			if len(ours) == 0 {
				continue
			}
			if isShared := len(ours) == len(theirs) && &ours[0] == &theirs[0]; isShared {
				continue
			}

			for _, s := range ours {
				if !yield(s.key, s.value) {
					return
				}
			}
		}
	}
}

// indexEdit builds a new index from an old one. It copies each shard once, before it first changes
// it.
type indexEdit[V any] struct {
	index[V]
	copied [shardCount]bool
}

func (x index[V]) startEdit() *indexEdit[V] {
	e := &indexEdit[V]{index: index[V]{new([shardCount][]slot[V])}}
	if x.shards != nil {
		*e.shards = *x.shards
	}
	return e
}

// writableShard returns the key's shard and its position there. It first copies the shard if the
// old index still shares it.
func (e *indexEdit[V]) writableShard(key uint64) (shard *[]slot[V], at int, found bool) {
	old, at, found := e.findSlot(key)
	shard = &e.shards[key%shardCount]
	if !e.copied[key%shardCount] {
		*shard = append(make([]slot[V], 0, len(old)+4), old...)
		e.copied[key%shardCount] = true
	}
	return shard, at, found
}

func (e *indexEdit[V]) set(key uint64, value V) {
	if shard, at, found := e.writableShard(key); found {
		(*shard)[at].value = value
	} else {
		*shard = slices.Insert(*shard, at, slot[V]{key, value})
	}
}

func (e *indexEdit[V]) remove(key uint64) {
	if shard, at, found := e.writableShard(key); found {
		*shard = slices.Delete(*shard, at, at+1)
	}
}
