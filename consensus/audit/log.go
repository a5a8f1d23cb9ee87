package audit

import (
	"errors"
	"fmt"

	"golang.org/x/mod/sumdb/tlog"
	"google.golang.org/protobuf/encoding/protowire"
)

const (
	// KeepRecords is how many of the newest records a Log holds in full, whatever their kind. It
	// holds fewer if they exceed KeepBytes, which is twice the size of that many session records.
	KeepRecords = 100_000
	KeepBytes   = 128 << 20
	// MaxSize limits the number of records that other machines can claim. No log gets that long.
	MaxSize = 1 << maxLevel

	maxLevel = 48
	hashSize = tlog.HashSize
)

// Hash is a node of the Merkle tree.
type Hash = tlog.Hash

var (
	// ErrRange means that a record or a size is beyond the end of the log.
	ErrRange = errors.New("beyond the audit log")
	// ErrProof means that an inclusion or consistency proof is invalid.
	ErrProof = errors.New("proof does not hold")
	// ErrDropped means that Shorten has discarded the hashes that a call needs.
	ErrDropped = errors.New("the audit log has dropped the hashes of that time")
)

// Log is the audit log at one moment: a Merkle tree (RFC 6962) over its records. It is a value:
// Append returns a longer log and leaves the receiver unchanged. Both share memory, so if two logs
// were appended from the same parent, only the later one may be appended to again. Any goroutine
// may read a Log. The zero Log is empty.
//
// Old data is dropped in two stages. Before First, only important records are retained, but all
// hashes remain. Before Base, the hashes too are merged into the roots of subtrees.
type Log struct {
	base     int64     // the first record from which on all hashes are stored
	subtrees []subtree // cover the records before base; a retained record keeps its own leaf
	peaks    []subtree // the fewest subtrees that cover the same records
	stored   []Hash    // in tlog's storage order, from the leaf at base on
	size     int64

	records     [][]byte // the newest records
	recordBytes int      // their total size in a snapshot

	retained      []retainedRecord // older than records, by sequence
	retainedBytes int
}

// Append returns the log with a record's canonical bytes added. It keeps the slice.
func (l Log) Append(record []byte) Log {
	l = l.appendLeaf(tlog.RecordHash(record))
	l.records = append(l.records, record)
	l.recordBytes += sizeOf(record)

	for len(l.records) > KeepRecords || l.recordBytes > KeepBytes {
		l.recordBytes -= sizeOf(l.records[0])
		l.records = l.records[1:]
	}
	return l
}

// sizeOf returns the size of a record in a snapshot, including its protobuf tag and length.
func sizeOf(record []byte) int { return protowire.SizeTag(2) + protowire.SizeBytes(len(record)) }

// Weight returns the size of the log in a snapshot, to within a few bytes.
func (l Log) Weight() int {
	return int(l.size-l.base)*hashSize + len(l.subtrees)*(hashSize+1) + l.recordBytes + l.retainedBytes
}

func (l Log) appendLeaf(leaf Hash) Log {
	hashes, err := tlog.StoredHashesForRecordHash(l.size, leaf, l.hashReader())
	if err != nil {
		panic(err) // the reader has every hash below size
	}

	l.stored = append(l.stored, hashes...)
	l.size++
	return l
}

func (l Log) hashReader() tlog.HashReader {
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

// Size returns the number of records.
func (l Log) Size() uint64 { return uint64(l.size) }

// First returns the sequence number from which on the log holds every record in full.
func (l Log) First() uint64 { return l.Size() - uint64(len(l.records)) }

// Root returns the tree hash of the whole log. tlog defines the root of an empty log.
func (l Log) Root() Hash { return l.rootAt(l.size) }

// RootAt returns the tree hash that the log had at a given size. The error is ErrRange if the log
// is shorter than size, and ErrDropped if size is below Base.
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
	h, err := tlog.TreeHash(size, l.hashReader())
	if err != nil {
		panic(err) // the reader has every hash below size
	}
	return h
}

// Record returns the canonical bytes of a record, or nil if it is before First or beyond the log.
func (l Log) Record(sequence uint64) []byte {
	if sequence < l.First() || sequence >= l.Size() {
		return nil
	}
	return l.records[sequence-l.First()]
}

// Leaf returns the leaf hash of a record, or ErrRange or ErrDropped.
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

// Leaves returns the leaf hashes of the records in [from, to), 32 bytes each. It omits the records
// before Base.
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

// Inclusion returns a proof that a record is in the log of the given size. The error is ErrRange
// if there is no such record or size.
func (l Log) Inclusion(sequence, size uint64) ([][]byte, error) {
	if size > l.Size() || sequence >= size {
		return nil, fmt.Errorf("%w: record %d under size %d of %d", ErrRange, sequence, size, l.size)
	}
	p, err := tlog.ProveRecord(int64(size), int64(sequence), l.hashReader())
	return bytesOf(p), err
}

// Consistency returns a proof that the log at size from is a prefix of the log at size to.
func (l Log) Consistency(from, to uint64) ([][]byte, error) {
	if from == 0 || from > to || to > l.Size() {
		return nil, fmt.Errorf("%w: from size %d to %d of %d", ErrRange, from, to, l.size)
	}
	if from < l.Base() {
		return nil, ErrDropped
	}

	p, err := tlog.ProveTree(int64(to), int64(from), l.hashReader())
	return bytesOf(p), err
}

// CheckInclusion verifies a proof that record is at sequence in the log with that size and root.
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

// CheckConsistency verifies a proof that the log with the first root is a prefix of the log with
// the second root. from and to are their sizes.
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

// maxProof limits the hashes in a proof. It is more than a log of MaxSize needs.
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

// LeafOf returns the leaf hash of a record's canonical bytes.
func LeafOf(record []byte) Hash { return tlog.RecordHash(record) }
