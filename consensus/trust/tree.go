package trust

import (
	"bytes"
	"encoding/binary"
	"iter"

	iradix "github.com/hashicorp/go-immutable-radix"
)

// tree is an immutable map from byte strings to values, sorted by key. Its zero value is empty, and
// a change copies O(log n) of it. A tree that was packed reads from a table on disk, and keeps only
// later changes in memory.
//
// Go compiles its methods again for each type of value in every package that can see a Log. So they
// are few and short, and the rest is in functions and in untypedTree.
type tree[V any] struct{ records untypedTree }

func (t tree[V]) get(key []byte) (v V, ok bool) {
	inMemory, wasDecoded := t.records.get(key, &v)
	if !wasDecoded {
		v, ok = inMemory.(V) // false for nil and for a tombstone
		return v, ok
	}
	return v, true
}

func (t tree[V]) has(key []byte) bool {
	_, ok := t.get(key)
	return ok
}

func (t tree[V]) with(key []byte, v V) tree[V] {
	if !t.has(key) {
		t.records.count++
	}
	t.records.put(key, v)
	return t
}

func (t tree[V]) without(key []byte) tree[V] {
	if t.has(key) {
		t.records.remove(key)
	}
	return t
}

func (t tree[V]) len() int { return t.records.count }

// valuesUnder yields the values whose key begins with prefix.
func valuesUnder[V any](t tree[V], prefix []byte) iter.Seq[V] { return treeValues(t, prefix, prefix) }

// valuesFrom yields the values whose key is equal to or greater than key.
func valuesFrom[V any](t tree[V], key []byte) iter.Seq[V] { return treeValues(t, key, nil) }

func treeValues[V any](t tree[V], from, prefix []byte) iter.Seq[V] {
	return func(yield func(V) bool) {
		t.records.walk(from, prefix, func(_ []byte, v any) bool { return yield(v.(V)) }, func(_, raw []byte) bool {
			var v V
			return unpackValue(t.records.packed, string(raw), &v) && yield(v)
		})
	}
}

// untypedTree holds the records of a tree.
type untypedTree struct {
	root   *iradix.Tree // the records in memory, which override the table's
	packed *table       // the records on disk, or nil
	count  int
}

// tombstone marks, in root, a deleted key that the table still has.
type tombstone struct{}

// get returns the key's record if that is in memory. If it is in the table, get decodes it into what
// value points to.
func (t untypedTree) get(key []byte, value any) (inMemory any, wasDecoded bool) {
	if t.root != nil {
		if got, changed := t.root.Get(key); changed {
			return got, false
		}
	}

	if t.packed == nil {
		return nil, false
	}
	raw, ok := t.packed.get(key)
	return nil, ok && unpackValue(t.packed, raw, value)
}

// longestPrefix returns the value of the longest key that key begins with, or nil. It is for trees
// that stay in memory.
func (t untypedTree) longestPrefix(key []byte) any {
	if t.root == nil {
		return nil
	}
	_, got, _ := t.root.Root().LongestPrefix(key)
	return got
}

// put sets a key's record. The caller counts it if the key is new.
func (t *untypedTree) put(key []byte, v any) {
	if t.root == nil {
		t.root = iradix.New()
	}
	t.root, _, _ = t.root.Insert(key, v)
}

// remove deletes a key that the tree has.
func (t *untypedTree) remove(key []byte) {
	t.count--
	if t.packed != nil {
		t.put(key, tombstone{})
		return
	}
	t.root, _, _ = t.root.Delete(key)
}

// walk visits the records in memory and in the table in key order, starting at the key from. If
// prefix is not nil, it must equal from, and only keys that begin with it are visited. Each record
// goes to inMemory or to inTable, and the walk stops when either returns false.
func (t untypedTree) walk(from, prefix []byte, inMemory func(key []byte, v any) bool, inTable func(key, raw []byte) bool) {
	var (
		it          *iradix.Iterator
		memoryKey   []byte
		memoryValue any
		more        bool
	)
	if t.root != nil {
		it = t.root.Root().Iterator()
		if len(from) == len(prefix) { // a walk by prefix, or of the whole tree
			it.SeekPrefix(prefix)
		} else {
			it.SeekLowerBound(from)
		}
		memoryKey, memoryValue, more = it.Next()
	}

	// advance visits the current record in memory, unless it is a tombstone, and moves to the next.
	advance := func() bool {
		if _, isDeleted := memoryValue.(tombstone); !isDeleted && !inMemory(memoryKey, memoryValue) {
			return false
		}
		memoryKey, memoryValue, more = it.Next()
		return true
	}

	// Merge the two sorted sequences. For equal keys, the record in memory wins.
	for key, raw := range t.packed.recordsFrom(from) {
		if !bytes.HasPrefix(key, prefix) {
			break
		}
		for more && bytes.Compare(memoryKey, key) < 0 {
			if !advance() {
				return
			}
		}
		if replaced := more && bytes.Equal(memoryKey, key); !replaced && !inTable(key, raw) {
			return
		}
	}

	// Visit the records in memory that sort after the table's last.
	for more && advance() {
	}
}

// sequenceKey encodes n as a key that sorts in numeric order.
func sequenceKey(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }
