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

// Packing moves a verified trust log to disk, to save memory and to start without verifying again.
// Each of the log's sorted maps ("trees") becomes a "table" of checksummed blocks in a file. An
// index lists the blocks of all tables and holds the log's other fields. The "seal" is a few bytes
// that locate the index and hold its hash; the caller stores them, and passes them to Unpack.

// ErrDamaged means that the files of a packed log do not hold what was written to them.
var ErrDamaged = errors.New("the stored trust log is damaged")

// packFormat is the version of the packed files' layout. Files of another version count as damaged.
const packFormat = 1

// serviceAccountsPackFormat has the same layout. The stored files of a log with a service account
// have this number.
const serviceAccountsPackFormat = 2

// File is one file of a packed log. Only Pack writes to it.
type File interface {
	io.ReaderAt
	io.WriterAt
}

// Files hold a packed log: a Log that reads its records from disk. They have to stay readable as
// long as any Log that came from them is in use.
type Files struct {
	// Entries is append-only, and can be reused by several calls of Pack. Its size is EntriesEnd.
	Entries    File
	EntriesEnd int64
	// Tables holds the tables derived from the entries, and an index of both files. Each call of
	// Pack needs an empty file.
	Tables File
	// Resident keeps everything except the entries in memory, for a machine that lists the mesh
	// often.
	Resident bool
	// Failed, unless nil, is called once when Log.Err ceases to be nil. It must not use the log.
	Failed func()
}

// seal holds the position and the hash of the index in Files.Tables.
type seal struct {
	format       int
	offset, size int64
	sum          [sha256.Size]byte
}

func (s *seal) codeFields(c *coder) {
	codeNumbers(c, &s.format)
	codeNumbers(c, &s.offset, &s.size)
	c.codeFixed(s.sum[:])
}

// packable is a tree of any type, with the functions that convert its values.
type packable struct {
	records *untypedTree
	encode  func(c *coder, value any)
	decode  func(t *table, raw string) (value any, ok bool)
}

func asPackable[V any](t *tree[V]) packable {
	return packable{
		records: &t.records,
		encode: func(c *coder, value any) {
			v := value.(V)
			codeValue(c, &v)
		},
		decode: func(packed *table, raw string) (any, bool) {
			var v V
			ok := unpackValue(packed, raw, &v)
			return v, ok
		},
	}
}

// packedTrees returns the log's trees, except for the entries and the pending revocations. The
// large trees grow with the number of machines. The small trees always stay in memory.
func (l *Log) packedTrees() (large, small []packable) {
	large = []packable{
		asPackable(&l.devices), asPackable(&l.listing), asPackable(&l.names), asPackable(&l.addresses),
		asPackable(&l.inviteUses), asPackable(&l.inviteUseCounts),
		asPackable(&l.folded.targets), asPackable(&l.folded.hashes), asPackable(&l.folded.order),
		asPackable(&l.changes.list), asPackable(&l.changes.edits), asPackable(&l.changes.names), asPackable(&l.changes.clientKeys),
	}
	small = []packable{
		asPackable(&l.technicians), asPackable(&l.technicianNames), asPackable(&l.technicianNodes),
		asPackable(&l.controllers), asPackable(&l.gateways),
		asPackable(&l.sites.byLabel), asPackable(&l.sites.names), asPackable(&l.sites.lans.tree),
		asPackable(&l.sites.virtual.tree), asPackable(&l.sites.removed), asPackable(&l.sites.retired.tree),
	}
	// Only a service provider's log has these trees. The stored files of other logs lack them.
	if l.providerRecords {
		small = append(small, asPackable(&l.mandates), asPackable(&l.vouchedChanges), asPackable(&l.changes.byMandate))
	}
	return large, small
}

// codeFields encodes or decodes the fields of a log that are not trees.
func (l *Log) codeFields(c *coder) {
	for _, hash := range [][]byte{l.mesh[:], l.head[:], l.policy[:], l.changes.head[:]} {
		c.codeFixed(hash)
	}
	c.codeStrings(&l.name)
	c.codeBytes((*[]byte)(&l.recovery))
	c.codePrefix(&l.ipv4)
	c.codeTimes(&l.signed)
	c.codeFlags(&l.newerRecords, &l.providerRecords, &l.recoveryRecords, &l.serviceAccounts)
	if l.recoveryRecords { // the stored files of other logs lack the list
		codeList(c, &l.replacedKeys)
	}

	t := &l.thresholds
	codeNumbers(c, &t.admin, &t.controller, &t.device, &t.gateway, &t.policy)
	codeNumbers(c, &l.size, &l.admins, &l.folded.size, &l.changes.size)
	codeNumbers(c, &l.revision, &l.changes.signedOn, &l.changes.beforeSites)
}

// writeTable writes the tree's records from a key on, and returns how many the whole tree has.
func (t packable) writeTable(w *tableWriter, from []byte) int {
	var c coder
	// Records in memory are encoded first. Records that are on disk already go straight to w.add.
	t.records.walk(from, nil, func(key []byte, v any) bool {
		c.out = c.out[:0]
		t.encode(&c, v)
		return w.add(key, c.out)
	}, w.add)
	if c.failed {
		w.err = cmp.Or(w.err, errors.New("a record cannot be encoded"))
	}
	return t.records.count
}

// loadTable makes the tree read from a table or, if resident is set, loads the table into memory.
func (t packable) loadTable(packed *table, count int, resident bool) {
	if !resident && count > 0 {
		t.records.packed = packed
		t.records.count = count
		return
	}

	for key, raw := range packed.recordsFrom(nil) {
		if v, ok := t.decode(packed, string(raw)); ok {
			t.records.put(bytes.Clone(key), v)
			t.records.count++
		}
	}
}

// Pack writes the log to f. It returns an equal log that reads from f, and the seal that Unpack
// needs. earlier is nil, or a log that Pack or Unpack returned for the same f.Entries and that l
// descends from; its entries are not written again.
//
// The files hold only the revocations that an entry has recorded ("folded"). The others, which are
// pending or kept only by this machine, stay in the memory of the returned log.
func (l *Log) Pack(f Files, earlier *Log) (packed *Log, sealed []byte, err error) {
	var index coder
	l.codeFields(&index)

	entries := &tableWriter{file: f.Entries, offset: f.EntriesEnd, blockSize: entryBlockSize}
	var from []byte
	if earlier != nil {
		entries.blocks = slices.Clip(earlier.entries.records.packed.blocks)
		from = sequenceKey(earlier.Len())
	}

	// Write the new entries, then all other trees, and last the index.
	add := func(t packable, w *tableWriter, from []byte) {
		count := t.writeTable(w, from)
		blocks := w.finishTable()
		codeNumbers(&index, &count)
		codeList(&index, &blocks)
	}
	add(asPackable(&l.entries), entries, from)
	tables := &tableWriter{file: f.Tables, blockSize: recordBlockSize}
	for _, t := range slices.Concat(l.packedTrees()) {
		add(t, tables, nil)
	}
	if err := cmp.Or(l.Err(), entries.err, tables.err); err != nil {
		return nil, nil, err
	}
	if _, err := f.Tables.WriteAt(index.out, tables.offset); err != nil {
		return nil, nil, err
	}

	const verifyBlocks = false
	if packed, err = openTables(f, index.out, verifyBlocks); err != nil {
		return nil, nil, err
	}
	packed.pending = l.pending
	packed.mustFold = l.mustFold
	packed.kept = l.kept

	var c coder
	indexSeal := seal{format: packFormat, offset: tables.offset, size: int64(len(index.out)), sum: sha256.Sum256(index.out)}
	if l.serviceAccounts {
		indexSeal.format = serviceAccountsPackFormat
	}
	indexSeal.codeFields(&c)
	return packed, c.out, nil
}

// Unpack opens the log that Pack wrote. It reads both files once for their checksums, and
// verifies no signature, so the seal and the files must come from this machine's own Pack.
// The error is ErrDamaged.
func Unpack(f Files, sealed []byte) (*Log, error) {
	var s seal
	c := coder{reading: true, in: string(sealed)}
	s.codeFields(&c)
	outOfRange := s.offset < 0 || s.size < 0 || s.size > maxBlockSize
	isKnownFormat := s.format == packFormat || s.format == serviceAccountsPackFormat
	if c.failed || !isKnownFormat || outOfRange {
		return nil, fmt.Errorf("%w: its seal is not of format %d", ErrDamaged, packFormat)
	}

	index, err := io.ReadAll(io.NewSectionReader(f.Tables, s.offset, s.size))
	if err != nil || sha256.Sum256(index) != s.sum {
		return nil, errors.Join(fmt.Errorf("%w: the checksum of its index differs", ErrDamaged), err)
	}
	const verifyBlocks = true
	return openTables(f, index, verifyBlocks)
}

// openTables opens the tables that an index lists. If verifyBlocks is set, it reads every block to
// verify its checksum.
func openTables(f Files, index []byte, verifyBlocks bool) (*Log, error) {
	l := &Log{damage: &damage{}}
	c := &coder{reading: true, in: string(index)}
	l.codeFields(c)

	var buffer []byte
	open := func(t packable, file File, resident bool) {
		var count int
		packed := &table{file: file, damage: l.damage}
		codeNumbers(c, &count)
		codeList(c, &packed.blocks)
		if c.failed {
			return
		}
		for i := 0; verifyBlocks && i < len(packed.blocks) && l.Err() == nil; i++ {
			buffer = packed.readBlock(&packed.blocks[i], buffer)
		}
		t.loadTable(packed, count, resident)
	}

	const entriesResident = false
	open(asPackable(&l.entries), f.Entries, entriesResident)
	large, small := l.packedTrees()
	for i, t := range slices.Concat(large, small) {
		open(t, f.Tables, f.Resident || i >= len(large))
	}

	if c.failed || c.in != "" || l.entries.records.packed == nil {
		return nil, fmt.Errorf("%w: its index cannot be decoded", ErrDamaged)
	}
	if err := l.Err(); err != nil {
		return nil, err
	}

	l.damage.notify = f.Failed
	return l, nil
}

// Err returns ErrDamaged once a read from the files of a packed log has failed. From then on the
// log finds no machine, counts everybody as revoked and accepts no statement.
func (l *Log) Err() error {
	if l.damage != nil {
		if err := l.damage.err.Load(); err != nil {
			return *err
		}
	}
	return nil
}

// Descends reports whether l continues both hash chains of earlier: its entries, and its changes
// (signed edits of records).
func (l *Log) Descends(earlier *Log) bool {
	changeCount := earlier.Changed()
	return l.Contains(earlier.head, earlier.Len()-1) && (changeCount == 0 || l.ContainsChange(earlier.changes.head, changeCount-1))
}

// RevocationsSince returns the revocations of l that are not folded into the chain of earlier, a
// log that l descends from.
func (l *Log) RevocationsSince(earlier *Log) []*warrenv1.Statement {
	return l.revocationsAfter(earlier.folded.order.len())
}

// ChainSize returns Size without the pending revocations, which Pack does not write.
func (l *Log) ChainSize() int { return l.Size() - l.pending.size }

// TakesNothing reports whether l takes no right away compared with earlier, which it descends from:
// it has the same revocations, changes, mandates and policy, and only adds or renews members.
func (l *Log) TakesNothing(earlier *Log) bool {
	// A descendant has only grown, so sizes are compared in place of contents.
	samePolicy := l.revision == earlier.revision
	sameRevocations := l.folded.size == earlier.folded.size && l.pending.size == earlier.pending.size
	sameChanges := l.changes.size == earlier.changes.size
	return samePolicy && sameRevocations && sameChanges && l.SameMandates(earlier)
}

// SameMandates reports whether l, which descends from earlier, has no further mandate, which is an
// entry that appoints or dismisses a customer's manager.
func (l *Log) SameMandates(earlier *Log) bool { return l.mandates.len() == earlier.mandates.len() }
