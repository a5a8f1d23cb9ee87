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
type tree[V any] struct {
	root   *iradix.Tree // the records in memory, which override the table's
	packed *table       // the records on disk, or nil
	count  int
}

// tombstone marks, in root, a deleted key that the table still has.
type tombstone struct{}

func (t tree[V]) get(key []byte) (v V, ok bool) {
	if t.root != nil {
		if got, changed := t.root.Get(key); changed {
			v, ok = got.(V) // false for a tombstone
			return v, ok
		}
	}

	if t.packed == nil {
		return v, false
	}
	raw, ok := t.packed.get(key)
	if !ok {
		return v, false
	}
	return unpackValue[V](t.packed, raw)
}

// longestPrefix finds the value of the longest key that key begins with. It is for
// trees that stay in memory.
func (t tree[V]) longestPrefix(key []byte) (V, bool) {
	var v V
	if t.root == nil {
		return v, false
	}
	_, got, ok := t.root.Root().LongestPrefix(key)
	v, _ = got.(V)
	return v, ok
}

func (t tree[V]) has(key []byte) bool {
	_, ok := t.get(key)
	return ok
}

func (t tree[V]) with(key []byte, v V) tree[V] {
	if !t.has(key) {
		t.count++
	}
	return t.put(key, v)
}

func (t tree[V]) put(key []byte, v any) tree[V] {
	if t.root == nil {
		t.root = iradix.New()
	}
	t.root, _, _ = t.root.Insert(key, v)
	return t
}

func (t tree[V]) without(key []byte) tree[V] {
	if !t.has(key) {
		return t
	}

	t.count--
	if t.packed != nil {
		return t.put(key, tombstone{})
	}
	t.root, _, _ = t.root.Delete(key)
	return t
}

func (t tree[V]) len() int { return t.count }

// all yields the values whose key begins with prefix.
func (t tree[V]) all(prefix []byte) iter.Seq[V] { return t.values(prefix, prefix) }

// valuesFrom yields the values whose key is equal to or greater than key.
func (t tree[V]) valuesFrom(key []byte) iter.Seq[V] { return t.values(key, nil) }

func (t tree[V]) values(from, prefix []byte) iter.Seq[V] {
	return func(yield func(V) bool) {
		t.walk(from, prefix, func(_ []byte, v V) bool { return yield(v) }, func(_, raw []byte) bool {
			v, ok := unpackValue[V](t.packed, string(raw))
			return ok && yield(v)
		})
	}
}

// walk visits the records in memory and in the table in key order, starting at the key from. If
// prefix is not nil, it must equal from, and only keys that begin with it are visited. Each record
// goes to inMemory or to inTable, and the walk stops when either returns false.
func (t tree[V]) walk(from, prefix []byte, inMemory func(key []byte, v V) bool, inTable func(key, raw []byte) bool) {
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
		if v, ok := memoryValue.(V); ok && !inMemory(memoryKey, v) {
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
