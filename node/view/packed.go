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

// A long trust log is packed: written to files of its own, which are read on demand. That happens
// from packFrom bytes on, and again whenever the log has grown by tailSize. A controller has the
// whole log in memory anyway. It keeps the single file that older versions can read for longer,
// since it may have no other machine to fetch the log from.
const (
	packFrom           = 256 << 10
	controllerPackFrom = 8 << 20
	tailSize           = 32 << 10
)

// Folder is a Storage that can keep a long log in files of its own. Load returns the data of the
// last Store or StoreTail.
type Folder interface {
	Storage
	// LogDir returns a directory that is reserved for these files. It need not exist.
	LogDir() string
	// StoreTail is like Store, but hides the data from versions that cannot read packed logs.
	StoreTail(data []byte) error
}

// packedLog is a log in two files. Their names are random and never reused, so a log that is still
// in use can go on reading its open files after they are removed. The garbage collector closes
// them.
type packedLog struct {
	log      *trust.Log
	entries  fileID // the file with the signed statements; later packings append to it
	tables   fileID // the file with the lookup tables; each packing writes a new one
	seal     []byte // from trust.Log.Pack; Unpack checks the files against it
	resident bool   // the records of all machines stay in memory
}

type fileID [8]byte

func newFileID() (id fileID) {
	_, _ = rand.Read(id[:]) // it never fails
	return id
}

func (p *packedLog) entriesName() string { return fmt.Sprintf("%x.entries", p.entries) }
func (p *packedLog) tablesName() string  { return fmt.Sprintf("%x.tables", p.tables) }

// tailHeader returns the header of a tail, which is the View of everything newer than the packed
// log:
//
//	0, which begins no View | ID of the entries | ID of the tables | length of the seal | seal
func (p *packedLog) tailHeader() []byte {
	return slices.Concat([]byte{0}, p.entries[:], p.tables[:], []byte{byte(len(p.seal))}, p.seal)
}

func isTail(data []byte) bool { return len(data) > 0 && data[0] == 0 }

// openIn opens a file through os.Root, so that Windows allows its removal while it is open.
func openIn(dir, name string, flag int) (f *os.File, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()

	err = disk.RetryRead(func() (err error) {
		f, err = root.OpenFile(name, flag, 0o600)
		return err
	})
	return f, err
}

// openPacked opens the packed log that a tail's header names, and also returns the tail's View.
func (c *Cache) openPacked(folder Folder, tail []byte) (_ *packedLog, view []byte, err error) {
	const fixed = 1 + 2*len(fileID{}) + 1 // the zero byte, two IDs and the seal's length
	if len(tail) < fixed || len(tail) < fixed+int(tail[fixed-1]) {
		return nil, nil, fmt.Errorf("%w: its header is cut", trust.ErrDamaged)
	}
	end := fixed + int(tail[fixed-1])
	p := &packedLog{entries: fileID(tail[1:]), tables: fileID(tail[1+len(fileID{}):]), seal: slices.Clone(tail[fixed:end])}

	entries, errEntries := openIn(folder.LogDir(), p.entriesName(), os.O_RDONLY)
	tables, errTables := openIn(folder.LogDir(), p.tablesName(), os.O_RDONLY)
	files := trust.Files{Entries: entries, Tables: tables, Failed: c.notifyWatchers}
	if err = errors.Join(errEntries, errTables); errors.Is(err, fs.ErrNotExist) {
		err = errors.Join(trust.ErrDamaged, err)
	}

	if err == nil {
		p.log, err = trust.Unpack(files, p.seal)
	}
	if err == nil && p.log.Mesh() != c.mesh {
		err = fmt.Errorf("%w: it is of another mesh", trust.ErrDamaged)
	}

	// Only the log itself tells this machine's role, so it may have to be unpacked a second time.
	if err == nil && c.needsAllRecords(p.log) {
		files.Resident = true
		p.resident = true
		p.log, err = trust.Unpack(files, p.seal)
	}

	if err != nil {
		_ = entries.Close()
		_ = tables.Close()
		return nil, nil, err
	}
	return p, tail[end:], nil
}

// needsAllRecords reports whether this machine often iterates over the records of all machines.
func (c *Cache) needsAllRecords(log *trust.Log) bool {
	_, hasTechnician := log.TechnicianOfNode(c.self)
	return hasTechnician || log.IsController(c.self)
}

// packCurrent packs the current log if that is due.
func (c *Cache) packCurrent() (err error) {
	snapshot := c.Now()
	if snapshot.Log == nil {
		return nil
	}

	// A controller's log shares its memory with the Raft replica's log, so a controller writes the
	// files but goes on using the log in memory.
	isController := snapshot.Log.IsController(c.self)
	resident := c.needsAllRecords(snapshot.Log) && !isController
	log, packed, err := c.packIfDue(snapshot.Log, c.packed, resident)
	if err != nil {
		return err
	}

	c.packed = packed
	if log != snapshot.Log && !isController {
		snapshot.Log = log
		const wakeWatchers = true // so that they release the old log
		c.setCurrent(snapshot, wakeWatchers)
	}
	return nil
}

// packIfDue packs log if it has grown enough, and otherwise returns log and its earlier packing
// unchanged. If the disk is not writable, the log stays in memory.
func (c *Cache) packIfDue(log *trust.Log, earlier *packedLog, resident bool) (*trust.Log, *packedLog, error) {
	folder, ok := c.storage.(Folder)
	if !ok || log.ChainSize() <= packFrom {
		return log, nil, nil
	}
	if log.IsController(c.self) && log.ChainSize() <= controllerPackFrom {
		return log, nil, nil
	}

	if earlier != nil && !log.Descends(earlier.log) {
		earlier = nil // it is of another history, and cannot be extended
	}
	hasShortTail := earlier != nil && log.ChainSize()-earlier.log.ChainSize() <= tailSize
	if hasShortTail && (earlier.resident || !resident) {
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

	c.removeUnusedFiles(folder, p)
	return p.log, p, nil
}

// writePacked packs log into dir. It appends to the entries file of earlier, unless that is nil.
func (c *Cache) writePacked(dir string, log *trust.Log, earlier *packedLog, resident bool) (_ *packedLog, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	p := &packedLog{entries: newFileID(), tables: newFileID(), resident: resident}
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
	// The bytes after the earlier packing may belong to a log that is still arriving in parts, so
	// they are not overwritten.
	end, err := entries.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, errors.Join(err, entries.Close())
	}

	tables, err := openIn(dir, p.tablesName(), create)
	if err == nil {
		p.log, p.seal, err = log.Pack(trust.Files{Entries: entries, EntriesEnd: end, Tables: tables, Resident: resident, Failed: c.notifyWatchers}, base)
	}
	if err == nil {
		err = errors.Join(entries.Sync(), tables.Sync(), disk.SyncPath(dir))
	}

	if err != nil { // free the space, since the disk may be full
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

// writeView stores an encoded View, as a tail if the log is packed.
func (c *Cache) writeView(view []byte) (err error) {
	folder, ok := c.storage.(Folder)
	switch {
	case len(view) > MaxSize: // packing has failed, and Open would refuse a View of this size
		return ErrLater
	case c.packed == nil:
		err = c.storage.Store(view)
	default:
		err = folder.StoreTail(append(c.packed.tailHeader(), view...))
	}

	if err == nil && ok && c.onDisk != c.packed {
		c.onDisk = c.packed
		c.removeUnusedFiles(folder, nil)
	}
	return err
}

// removeUnusedFiles removes the files that neither the stored View nor a log in use needs. If a
// removal fails, as it may on Windows, the next call tries again.
func (c *Cache) removeUnusedFiles(folder Folder, newest *packedLog) {
	used := []*packedLog{newest, c.packed, c.onDisk}
	if c.partial != nil {
		used = append(used, c.partial.packed)
	}

	files, _ := os.ReadDir(folder.LogDir())
	for _, f := range files {
		if !slices.ContainsFunc(used, func(p *packedLog) bool {
			return p != nil && (f.Name() == p.entriesName() || f.Name() == p.tablesName())
		}) {
			_ = os.Remove(filepath.Join(folder.LogDir(), f.Name()))
		}
	}
}
