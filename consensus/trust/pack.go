package trust

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	warrenv1 "warren/api/warren/v1"
)

// ErrDamaged says that the files of a packed log do not hold what was written to them.
var ErrDamaged = errors.New("the stored trust log is damaged")

// packFormat is the layout of packed files. Files of another count as damaged.
const packFormat = 1

// File is one file of a packed log. Only Pack writes to it.
type File interface {
	io.ReaderAt
	io.WriterAt
}

// Files hold a packed log. They have to stay readable as long as any Log is in use that came
// from them.
type Files struct {
	// Entries only grows, and may serve several packings. Its size is EntriesEnd.
	Entries    File
	EntriesEnd int64
	// Tables has all that the entries come to, and an index of both files. Each packing needs
	// an empty one.
	Tables File
	// Resident keeps all but the entries in memory, for a machine that lists the mesh often.
	Resident bool
	// Failed, unless nil, is called once when Log.Err ceases to be nil. It must not use the log.
	Failed func()
}

// seal says where the index is in the file of tables, and what it hashes to.
type seal struct {
	format       int
	offset, size int64
	sum          [sha256.Size]byte
}

func (s *seal) code(c *coder) {
	number(c, &s.format)
	number(c, &s.offset, &s.size)
	c.fixed(s.sum[:])
}

// packable is a tree of any type.
type packable interface {
	pack(w *tableWriter, from []byte) (count int)
	unpack(t *table, count int, resident bool)
}

// trees are those of a log but for its entries and the revocations beside the chain. The large
// ones grow with the number of machines. The small ones always stay in memory.
func (l *Log) trees() (large, small []packable) {
	large = []packable{
		&l.devices, &l.listing, &l.names, &l.addresses, &l.uses, &l.used,
		&l.folded.targets, &l.folded.hashes, &l.folded.order,
		&l.changes.list, &l.changes.edits, &l.changes.names, &l.changes.clientKeys,
	}
	small = []packable{
		&l.technicians, &l.technicianNames, &l.technicianNodes, &l.controllers, &l.gateways,
		&l.sites.byLabel, &l.sites.names, &l.sites.own, &l.sites.virtual, &l.sites.removed, &l.sites.retired,
	}
	if l.providerRecords { // other logs keep the layout that older versions read
		small = append(small, &l.mandates, &l.vouchedChanges, &l.changes.byMandate)
	}
	return large, small
}

// code handles what a log has beside its trees.
func (l *Log) code(c *coder) {
	for _, hash := range [][]byte{l.mesh[:], l.head[:], l.policy[:], l.changes.head[:]} {
		c.fixed(hash)
	}
	c.text(&l.name)
	c.bytes((*[]byte)(&l.recovery))
	c.prefix(&l.ipv4)
	c.time(&l.signed)
	c.flag(&l.newerRecords, &l.providerRecords, &l.recoveryRecords)
	if l.recoveryRecords { // other logs keep the layout that older versions read
		list(c, &l.replacedKeys)
	}
	t := &l.thresholds
	number(c, &t.admin, &t.controller, &t.device, &t.gateway, &t.policy)
	number(c, &l.size, &l.admins, &l.folded.size, &l.changes.size)
	number(c, &l.revision, &l.changes.on, &l.changes.beforeSites)
}

func (t *tree[V]) pack(w *tableWriter, from []byte) int {
	var c coder
	t.walk(from, nil, func(key []byte, v V) bool {
		c.out = c.out[:0]
		code(&c, &v)
		return w.add(key, c.out)
	}, w.add)
	if c.bad {
		w.err = cmp.Or(w.err, errors.New("a record cannot be encoded"))
	}
	return t.count
}

func (t *tree[V]) unpack(packed *table, count int, resident bool) {
	if !resident && count > 0 {
		t.packed = packed
		t.count = count
		return
	}
	for key, raw := range packed.from(nil) {
		if v, ok := unpackValue[V](packed, string(raw)); ok {
			*t = t.with(bytes.Clone(key), v)
		}
	}
}

// Pack writes the log to f, and gives an equal one that reads from there, with the seal that
// Unpack needs. earlier is nil, or a log that Pack or Unpack gave for the same f.Entries and
// that l descends from; its entries are not written again.
//
// Kept revocations and those beside the chain are in the log that Pack gives, but not in the files.
func (l *Log) Pack(f Files, earlier *Log) (packed *Log, sealed []byte, err error) {
	var index coder
	l.code(&index)
	entries := &tableWriter{file: f.Entries, offset: f.EntriesEnd, blockSize: entryBlock}
	var from []byte
	if earlier != nil {
		entries.blocks, from = slices.Clip(earlier.entries.packed.blocks), ordinal(earlier.Len())
	}
	add := func(t packable, w *tableWriter, from []byte) {
		count := t.pack(w, from)
		blocks := w.end()
		number(&index, &count)
		list(&index, &blocks)
	}
	add(&l.entries, entries, from)
	tables := &tableWriter{file: f.Tables, blockSize: recordBlock}
	for _, t := range slices.Concat(l.trees()) {
		add(t, tables, nil)
	}
	if err := cmp.Or(l.Err(), entries.err, tables.err); err != nil {
		return nil, nil, err
	}
	if _, err := f.Tables.WriteAt(index.out, tables.offset); err != nil {
		return nil, nil, err
	}
	if packed, err = indexed(f, index.out, false); err != nil {
		return nil, nil, err
	}
	packed.pending = l.pending
	packed.unproven = l.unproven
	packed.kept = l.kept
	var c coder
	(&seal{packFormat, tables.offset, int64(len(index.out)), sha256.Sum256(index.out)}).code(&c)
	return packed, c.out, nil
}

// Unpack gives the log that Pack wrote. It reads both files once for their checksums, and
// verifies no signature, so the seal and the files must come from this machine's own Pack.
// The error is ErrDamaged.
func Unpack(f Files, sealed []byte) (*Log, error) {
	var s seal
	c := coder{reading: true, in: string(sealed)}
	s.code(&c)
	if c.bad || s.format != packFormat || s.offset < 0 || s.size < 0 || s.size > maxBlock {
		return nil, fmt.Errorf("%w: its seal is not of format %d", ErrDamaged, packFormat)
	}
	index, err := io.ReadAll(io.NewSectionReader(f.Tables, s.offset, s.size))
	if err != nil || sha256.Sum256(index) != s.sum {
		return nil, errors.Join(fmt.Errorf("%w: the checksum of its index differs", ErrDamaged), err)
	}
	return indexed(f, index, true)
}

// indexed opens the tables that an index lists. With check it reads each block.
func indexed(f Files, index []byte, check bool) (*Log, error) {
	l := &Log{damage: &damage{}}
	c := &coder{reading: true, in: string(index)}
	l.code(c)
	var buffer []byte
	open := func(t packable, file File, resident bool) {
		var count int
		packed := &table{file: file, damage: l.damage}
		number(c, &count)
		list(c, &packed.blocks)
		if c.bad {
			return
		}
		for i := 0; check && i < len(packed.blocks) && l.Err() == nil; i++ {
			buffer = packed.read(&packed.blocks[i], buffer)
		}
		t.unpack(packed, count, resident)
	}
	open(&l.entries, f.Entries, false)
	large, small := l.trees()
	for i, t := range slices.Concat(large, small) {
		open(t, f.Tables, f.Resident || i >= len(large))
	}
	if c.bad || c.in != "" || l.entries.packed == nil {
		return nil, fmt.Errorf("%w: its index cannot be decoded", ErrDamaged)
	}
	if err := l.Err(); err != nil {
		return nil, err
	}
	l.damage.notify = f.Failed
	return l, nil
}

// Err is ErrDamaged once a read from the files of a packed log has failed. From then on the log
// knows no machine, counts everybody as revoked and takes no statement.
func (l *Log) Err() error {
	if l.damage != nil {
		if err := l.damage.err.Load(); err != nil {
			return *err
		}
	}
	return nil
}

// Descends reports whether l has all the entries and changes of earlier.
func (l *Log) Descends(earlier *Log) bool {
	return l.Contains(earlier.head, earlier.Len()-1) && (earlier.Changed() == 0 || l.ContainsChange(earlier.changes.head, earlier.Changed()-1))
}

// RevocationsSince are the Revocations of l that are not in the chain of a log that it descends from.
func (l *Log) RevocationsSince(earlier *Log) []*warrenv1.Statement {
	return l.revocations(earlier.folded.order.len())
}

// ChainSize is Size without the revocations beside the chain: what Pack writes.
func (l *Log) ChainSize() int { return l.Size() - l.pending.size }

// TakesNothing reports whether l, which descends from earlier, has the same revocations,
// changes, mandates and policy: its further entries only add or renew members.
func (l *Log) TakesNothing(earlier *Log) bool {
	return l.revision == earlier.revision && l.folded.size == earlier.folded.size && l.pending.size == earlier.pending.size && l.changes.size == earlier.changes.size &&
		l.SameMandates(earlier)
}

// SameMandates reports whether l, which descends from earlier, has no further entry with a mandate.
func (l *Log) SameMandates(earlier *Log) bool { return l.mandates.len() == earlier.mandates.len() }
