package view

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"warren/consensus/trust"
	"warren/internal/disk"
)

// A log is packed from packFrom bytes on, and anew whenever it has grown by tailSize. A
// controller has all of it in memory anyway, and keeps the one file that older versions read for
// longer, since it may have nobody to fetch from.
const (
	packFrom           = 256 << 10
	controllerPackFrom = 8 << 20
	tailSize           = 32 << 10
)

// Folder is a Storage that can keep a long log in files of its own. What Load gives is from the
// last Store or StoreTail.
type Folder interface {
	Storage
	// LogDir is a folder for nothing else. It need not exist.
	LogDir() string
	// StoreTail is Store for bytes that versions without packed logs must not find.
	StoreTail(data []byte) error
}

// packed is a log in two files. Names are random and never used again, so a log that somebody
// still holds reads on from its own files after they were removed. The garbage collector closes
// them.
type packed struct {
	log             *trust.Log
	entries, tables fileID
	seal            []byte
	resident        bool
}

type fileID [8]byte

func newFileID() (id fileID) {
	_, _ = rand.Read(id[:]) // it never fails
	return id
}

func (p *packed) entriesName() string { return fmt.Sprintf("%x.entries", p.entries) }
func (p *packed) tablesName() string  { return fmt.Sprintf("%x.tables", p.tables) }

// A tail is the View of all that came after a packing, behind this header:
//
//	0, which begins no View | ID of the entries | ID of the tables | length of the seal | seal
func (p *packed) header() []byte {
	return slices.Concat([]byte{0}, p.entries[:], p.tables[:], []byte{byte(len(p.seal))}, p.seal)
}

func isTail(data []byte) bool { return len(data) > 0 && data[0] == 0 }

// openIn goes through os.Root, whose files can be removed on Windows while they are open.
func openIn(dir, name string, flag int) (f *os.File, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	err = disk.PatientlyRead(func() (err error) {
		f, err = root.OpenFile(name, flag, 0o600)
		return err
	})
	return f, err
}

// unpack opens the log that a tail names, and gives the tail's View.
func (c *Cache) unpack(folder Folder, tail []byte) (_ *packed, view []byte, err error) {
	const fixed = 1 + 2*len(fileID{}) + 1
	if len(tail) < fixed || len(tail) < fixed+int(tail[fixed-1]) {
		return nil, nil, fmt.Errorf("%w: its header is cut", trust.ErrDamaged)
	}
	end := fixed + int(tail[fixed-1])
	p := &packed{entries: fileID(tail[1:]), tables: fileID(tail[1+len(fileID{}):]), seal: slices.Clone(tail[fixed:end])}
	entries, errEntries := openIn(folder.LogDir(), p.entriesName(), os.O_RDONLY)
	tables, errTables := openIn(folder.LogDir(), p.tablesName(), os.O_RDONLY)
	files := trust.Files{Entries: entries, Tables: tables, Failed: c.stir}
	if err = errors.Join(errEntries, errTables); errors.Is(err, fs.ErrNotExist) {
		err = errors.Join(trust.ErrDamaged, err)
	}
	if err == nil {
		p.log, err = trust.Unpack(files, p.seal)
	}
	if err == nil && p.log.Mesh() != c.mesh {
		err = fmt.Errorf("%w: it is of another mesh", trust.ErrDamaged)
	}
	if err == nil && c.listsAll(p.log) {
		files.Resident = true
		p.resident = true
		p.log, err = trust.Unpack(files, p.seal)
	}
	if err != nil {
		_, _ = entries.Close(), tables.Close()
		return nil, nil, err
	}
	return p, tail[end:], nil
}

// listsAll tells that this machine goes through all others often.
func (c *Cache) listsAll(log *trust.Log) bool {
	_, works := log.TechnicianOfNode(c.self)
	return works || log.IsController(c.self)
}

// packNow packs the log in force if that is due.
func (c *Cache) packNow() (err error) {
	now := c.Now()
	if now.Log == nil {
		return nil
	}
	// A controller's log shares its memory with the replica's, so it stays in force.
	stays := now.Log.IsController(c.self)
	log, packed, err := c.pack(now.Log, c.packed, c.listsAll(now.Log) && !stays)
	if err != nil {
		return err
	}
	c.packed = packed
	if log != now.Log && !stays {
		now.Log = log
		c.swap(now, true) // so that all let go of the old one
	}
	return nil
}

// pack gives log and its earlier packing as they are, or newly packed if that is due. A disk
// that takes nothing leaves the log in memory.
func (c *Cache) pack(log *trust.Log, earlier *packed, resident bool) (*trust.Log, *packed, error) {
	folder, ok := c.storage.(Folder)
	if !ok || log.ChainSize() <= packFrom || log.IsController(c.self) && log.ChainSize() <= controllerPackFrom {
		return log, nil, nil
	}
	if earlier != nil && !log.Descends(earlier.log) {
		earlier = nil
	}
	if earlier != nil && log.ChainSize()-earlier.log.ChainSize() <= tailSize && (earlier.resident || !resident) {
		return log, earlier, nil
	}
	p, err := c.writePacked(folder.LogDir(), log, earlier, resident)
	if errors.Is(err, fs.ErrNotExist) && earlier != nil { // somebody has removed its files
		p, err = c.writePacked(folder.LogDir(), log, nil, resident)
	}
	switch {
	case disk.Unwritable(err), outOfFiles(err):
		return log, earlier, nil
	case err != nil:
		return log, earlier, err
	}
	c.sweep(folder, p)
	return p.log, p, nil
}

func (c *Cache) writePacked(dir string, log *trust.Log, earlier *packed, resident bool) (_ *packed, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	p := &packed{entries: newFileID(), tables: newFileID(), resident: resident}
	var base *trust.Log
	const create = os.O_RDWR | os.O_CREATE | os.O_EXCL
	flag := create
	if earlier != nil {
		base = earlier.log
		p.entries = earlier.entries
		flag = os.O_RDWR
	}
	entries, err := openIn(dir, p.entriesName(), flag)
	if err != nil {
		return nil, err
	}
	// What follows the earlier packing may be a partial log's, so it is not overwritten.
	end, err := entries.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, errors.Join(err, entries.Close())
	}
	tables, err := openIn(dir, p.tablesName(), create)
	if err == nil {
		p.log, p.seal, err = log.Pack(trust.Files{Entries: entries, EntriesEnd: end, Tables: tables, Resident: resident, Failed: c.stir}, base)
	}
	if err == nil {
		err = errors.Join(entries.Sync(), tables.Sync(), disk.SyncPath(dir))
	}
	if err != nil { // a full disk gets its room back
		_ = entries.Truncate(end)
		_ = entries.Close()
		_ = tables.Close()
		_ = os.Remove(filepath.Join(dir, p.tablesName()))
		if earlier == nil {
			_ = os.Remove(filepath.Join(dir, p.entriesName()))
		}
		return nil, err
	}
	return p, nil
}

// write stores the bytes of a View, which are a tail if the log is packed.
func (c *Cache) write(view []byte) (err error) {
	folder, ok := c.storage.(Folder)
	switch {
	case len(view) > MaxSize: // packing has failed, and Open would refuse a View of this size
		return ErrLater
	case c.packed == nil:
		err = c.storage.Store(view)
	default:
		err = folder.StoreTail(append(c.packed.header(), view...))
	}
	if err == nil && ok && c.onDisk != c.packed {
		c.onDisk = c.packed
		c.sweep(folder, nil)
	}
	return err
}

// sweep removes the files that neither the stored View nor a log in use needs. What stays, as
// it may on Windows, goes the next time.
func (c *Cache) sweep(folder Folder, newest *packed) {
	used := []*packed{newest, c.packed, c.onDisk}
	if c.partial != nil {
		used = append(used, c.partial.packed)
	}
	files, _ := os.ReadDir(folder.LogDir())
	for _, f := range files {
		if !slices.ContainsFunc(used, func(p *packed) bool { return p != nil && (f.Name() == p.entriesName() || f.Name() == p.tablesName()) }) {
			_ = os.Remove(filepath.Join(folder.LogDir(), f.Name()))
		}
	}
}
