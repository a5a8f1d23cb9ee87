package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"

	"warren/mesh/identity"
)

// segmentSize is the size of one log file, in bytes. Files are preallocated, so even a small mesh
// uses this much disk space.
const segmentSize = 8 << 20

// Keys in the stable store, beside raft's own.
const (
	keySelf = "warren/self"
	keyMesh = "warren/mesh"
)

// disk is Raft's log store and stable store in the state directory. A write that it reported as
// successful stays, and a write that it reported as failed leaves nothing behind, even if the disk
// was full in between: see reopenAfterFailure.
type disk struct {
	folder       string
	segmentBytes int
	hclog        hclog.Logger
	meta         *metaFile
	mark         *os.File // holds the highest index that the log is known to have reached

	writeMu sync.Mutex // serialises writes, and guards the following fields
	failing bool       // the last write failed
	// truncated are the entries that were removed from the end of the log to be replaced by others.
	// Raft relies on them until the replacements are stored.
	truncated []*raft.Log

	walMu sync.RWMutex // guards wal; readers hold it while they read
	wal   *wal.WAL

	// endSegment requests padding for the next entry, so that later entries go into a new file. The
	// log can only delete whole files.
	endSegment atomic.Bool

	writeErr atomic.Pointer[error] // the error of the last write; nil if it succeeded
	termLost atomic.Bool           // Raft uses a term that is not on disk
}

// openDisk opens or creates the log in dir.
func openDisk(dir string, segment int, log hclog.Logger) (*disk, error) {
	if err := checkWritable(dir); err != nil {
		return nil, err
	}
	folder := filepath.Join(dir, "wal")
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return nil, fmt.Errorf("make state folder: %w", err)
	}

	meta, err := openMeta(folder)
	if err != nil {
		return nil, err
	}
	d := &disk{folder: folder, segmentBytes: segment, hclog: log, meta: meta}
	if d.mark, err = openMark(folder); err != nil {
		return nil, errors.Join(err, meta.Close())
	}

	if d.wal, err = d.repairAndOpen(); errors.Is(err, syscall.ENOSPC) {
		// The log can still be read. The next write repairs it, once there is free space.
		d.failing = true
		d.wal, err = d.openAsIs()
	}
	if err != nil {
		if !errors.Is(err, syscall.ENOSPC) {
			err = fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		return nil, errors.Join(fmt.Errorf("the log in %s is %w", folder, err), d.mark.Close(), meta.Close())
	}
	return d, nil
}

// repairAndOpen repairs the effects of an interrupted write, and opens the log.
func (d *disk) repairAndOpen() (*wal.WAL, error) {
	if err := repairTail(d.folder, d.meta, time.Now()); err != nil {
		return nil, err
	}
	return d.openAsIs()
}

func (d *disk) openAsIs() (*wal.WAL, error) {
	return wal.Open(d.folder, wal.WithMetaStore(nopCloseMeta{d.meta}), wal.WithSegmentSize(d.segmentBytes), wal.WithLogger(d.hclog))
}

// nopCloseMeta keeps the meta store open when the log that uses it is closed.
type nopCloseMeta struct{ types.MetaStore }

func (nopCloseMeta) Close() error { return nil }

// Close releases the files. The folder's lock is released even where the log's
// own Close fails.
func (d *disk) Close() error {
	return errors.Join(d.wal.Close(), d.mark.Close(), d.meta.Close())
}

// checkWritable returns one clear error if dir is not writable; Raft's stores would return several.
// A full disk is no error, because the files can still be read.
func checkWritable(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("make state folder: %w", err)
	}

	f, err := os.CreateTemp(dir, ".write-*")
	if errors.Is(err, syscall.ENOSPC) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("state folder %s is not writable: %w", dir, err)
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// bindOwner ties the directory to one node and one mesh, and fails if it belongs to others. A zero
// mesh is neither checked nor stored.
func (d *disk) bindOwner(self identity.NodeID, mesh identity.MeshID) error {
	if err := d.storeOrMatch(keySelf, self[:], "node "+self.Short()); err != nil {
		return err
	}
	if mesh.IsZero() {
		return nil
	}
	return d.storeOrMatch(keyMesh, mesh[:], "mesh "+mesh.String()[:8])
}

// storeOrMatch stores want under key if the key is unset, and otherwise requires that value. name
// describes want in the error.
func (d *disk) storeOrMatch(key string, want []byte, name string) error {
	have, err := d.Get([]byte(key))
	if err != nil {
		return fmt.Errorf("read owner of state folder: %w", err)
	}

	if have == nil {
		if err := d.Set([]byte(key), want); err != nil {
			return fmt.Errorf("write owner of state folder: %w", err)
		}
		return nil
	}
	if string(have) != string(want) {
		return fmt.Errorf("not of %s: %w", name, ErrForeign)
	}
	return nil
}
