package audit

import (
	"errors"
	"fmt"

	"golang.org/x/mod/sumdb/tlog"
	"google.golang.org/protobuf/encoding/protowire"
)

const (
	// KeepRecords is how many of the newest records a Log holds the bytes of, whatever
	// they say. Long ones go earlier: a Log holds no more than KeepBytes of them, twice
	// what as many sessions' records take.
	KeepRecords = 100_000
	KeepBytes   = 128 << 20
	// MaxSize bounds the sizes that others can claim. No log gets that long.
	MaxSize = 1 << maxLevel

	maxLevel = 48
	hashSize = tlog.HashSize
)

// Hash is a node of the tree.
type Hash = tlog.Hash

var (
	// ErrRange says that a log has no such record, or no such size.
	ErrRange = errors.New("beyond the audit log")
	// ErrProof says that a proof does not show what it should.
	ErrProof = errors.New("proof does not hold")
	// ErrDropped says that a log no longer has the hashes for that.
	ErrDropped = errors.New("the audit log has dropped the hashes of that time")
)

// Log is the audit log of one moment. It is a value: Append gives a longer one
// and leaves this one as it was; both share memory, so of two logs that grew
// from one only the one that grew last may grow on. Reading is for any
// goroutine. The zero Log is empty.
type Log struct {
	// The records before base are covered by subtrees. peaks are the fewest subtrees that cover them.
	base            int64
	subtrees, peaks []subtree
	stored          []Hash // as tlog numbers them, from the leaf at base on
	size            int64

	records [][]byte // the newest
	held    int      // bytes of these

	retained      []retainedRecord // older than records, by sequence
	retainedBytes int
}

// Append adds a record's canonical bytes, which the log keeps.
func (l Log) Append(record []byte) Log {
	l = l.grow(tlog.RecordHash(record))
	l.records = append(l.records, record)
	l.held += sizeOf(record)
	for len(l.records) > KeepRecords || l.held > KeepBytes {
		l.held -= sizeOf(l.records[0])
		l.records = l.records[1:]
	}
	return l
}

// sizeOf a record in a snapshot: a field's number and length, and the bytes.
func sizeOf(record []byte) int { return protowire.SizeTag(2) + protowire.SizeBytes(len(record)) }

// Weight is how many bytes the log takes in a snapshot, but for a few.
func (l Log) Weight() int {
	return int(l.size-l.base)*hashSize + len(l.subtrees)*(hashSize+1) + l.held + l.retainedBytes
}

func (l Log) grow(leaf Hash) Log {
	hashes, err := tlog.StoredHashesForRecordHash(l.size, leaf, l.reader())
	if err != nil {
		panic(err) // the reader has every hash below size
	}
	l.stored = append(l.stored, hashes...)
	l.size++
	return l
}

func (l Log) reader() tlog.HashReader {
	return tlog.HashReaderFunc(func(indexes []int64) ([]Hash, error) {
		out := make([]Hash, len(indexes))
		for i, at := range indexes {
			var err error
			if out[i], err = l.storedHash(at); err != nil {
				return nil, err
			}
		}
		return out, nil
	})
}

// Size is the number of records.
func (l Log) Size() uint64 { return uint64(l.size) }

// First is the sequence from which on the bytes of every record are held.
func (l Log) First() uint64 { return l.Size() - uint64(len(l.records)) }

// Root is the tree hash of the whole log. The empty log's is tlog's own.
func (l Log) Root() Hash { return l.rootAt(l.size) }

// RootAt is the tree hash the log had at a size. ErrRange beyond its own, and
// ErrDropped before its hashes begin.
func (l Log) RootAt(size uint64) (Hash, error) {
	if size < l.Base() {
		return Hash{}, ErrDropped
	}
	if size > l.Size() {
		return Hash{}, fmt.Errorf("%w: size %d of %d", ErrRange, size, l.size)
	}
	return l.rootAt(int64(size)), nil
}

func (l Log) rootAt(size int64) Hash {
	h, err := tlog.TreeHash(size, l.reader())
	if err != nil {
		panic(err) // as in grow
	}
	return h
}

// Record gives the canonical bytes of a record from First on, and otherwise nil.
func (l Log) Record(sequence uint64) []byte {
	if sequence < l.First() || sequence >= l.Size() {
		return nil
	}
	return l.records[sequence-l.First()]
}

// Leaf is the leaf hash of a record. ErrRange beyond the log.
func (l Log) Leaf(sequence uint64) (Hash, error) {
	if sequence >= l.Size() {
		return Hash{}, fmt.Errorf("%w: record %d of %d", ErrRange, sequence, l.size)
	}
	if sequence < l.Base() {
		if s := l.subtrees[l.subtreeOf(sequence)]; s.level == 0 {
			return s.hash, nil
		}
		return Hash{}, ErrDropped
	}
	return l.storedHash(tlog.StoredHashIndex(0, int64(sequence)))
}

// Leaves gives the leaf hashes of the records from from up to to, 32 bytes
// each. It leaves out those before Base.
func (l Log) Leaves(from, to uint64) []byte {
	from = max(from, l.Base())
	to = min(to, l.Size())
	if from >= to {
		return nil
	}
	out := make([]byte, 0, (to-from)*hashSize)
	for n := from; n < to; n++ {
		h, _ := l.Leaf(n) // it is between base and size
		out = append(out, h[:]...)
	}
	return out
}

// Inclusion shows that a record is in the log of a size. ErrRange where it
// cannot be.
func (l Log) Inclusion(sequence, size uint64) ([][]byte, error) {
	if size > l.Size() || sequence >= size {
		return nil, fmt.Errorf("%w: record %d under size %d of %d", ErrRange, sequence, size, l.size)
	}
	p, err := tlog.ProveRecord(int64(size), int64(sequence), l.reader())
	return bytesOf(p), err
}

// Consistency shows that the log of size to begins with that of size from.
func (l Log) Consistency(from, to uint64) ([][]byte, error) {
	if from == 0 || from > to || to > l.Size() {
		return nil, fmt.Errorf("%w: from size %d to %d of %d", ErrRange, from, to, l.size)
	}
	if from < l.Base() {
		return nil, ErrDropped
	}
	p, err := tlog.ProveTree(int64(to), int64(from), l.reader())
	return bytesOf(p), err
}

// CheckInclusion reports whether proof shows record at sequence under a root.
func CheckInclusion(record []byte, sequence uint64, proof [][]byte, size uint64, root Hash) error {
	hashes, err := hashesOf(proof)
	if err != nil {
		return err
	}
	if size > MaxSize || sequence >= size {
		return fmt.Errorf("%w: record %d under size %d", ErrProof, sequence, size)
	}
	err = tlog.CheckRecord(hashes, int64(size), root, int64(sequence), tlog.RecordHash(record)) // at most MaxSize
	if err != nil {
		return errors.Join(ErrProof, err)
	}
	return nil
}

// CheckConsistency reports whether proof shows that the log with the second
// root begins with the log with the first.
func CheckConsistency(from uint64, first Hash, to uint64, second Hash, proof [][]byte) error {
	hashes, err := hashesOf(proof)
	if err != nil {
		return err
	}
	if to > MaxSize || from == 0 || from > to {
		return fmt.Errorf("%w: from size %d to %d", ErrProof, from, to)
	}
	if err := tlog.CheckTree(hashes, int64(to), second, int64(from), first); err != nil { // at most MaxSize
		return errors.Join(ErrProof, err)
	}
	return nil
}

func bytesOf[P ~[]Hash](p P) [][]byte {
	out := make([][]byte, len(p))
	for i := range p {
		out[i] = p[i][:]
	}
	return out
}

// maxProof is more than any proof in a log of MaxSize needs.
const maxProof = 64

func hashesOf(proof [][]byte) ([]Hash, error) {
	if len(proof) > maxProof {
		return nil, fmt.Errorf("%w: %d hashes", ErrProof, len(proof))
	}
	out := make([]Hash, len(proof))
	for i, b := range proof {
		if len(b) != hashSize {
			return nil, fmt.Errorf("%w: a hash of %d bytes", ErrProof, len(b))
		}
		out[i] = Hash(b)
	}
	return out, nil
}

// LeafOf is the leaf hash of a record's canonical bytes.
func LeafOf(record []byte) Hash { return tlog.RecordHash(record) }
