package filecopy

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"time"

	"warren/internal/disk"
	"warren/internal/retry"
	"warren/internal/safetext"
)

const (
	partialSuffix = ".warren-part"
	createNew     = os.O_RDWR | os.O_CREATE | os.O_EXCL | noBlock
	pageSize      = 4096
	// lockTimeout is how long to wait for the receiver of a killed copy to release its lock.
	lockTimeout = 3 * time.Second
)

var errLocked = errors.New("another copy is writing the file")

// partialFile is a file that is being written under a hidden name. The name is derived from the
// final name, so that a later attempt finds it, and a lock keeps concurrent copies apart. A copy
// that finds the name in use falls back to a random name.
type partialFile struct {
	dir    folder
	name   string
	file   *os.File
	size   int64
	random bool // it has the fallback name, which no later attempt can find
}

// hiddenName returns a name that is unique to key, and short enough for any file system.
func hiddenName(name, key string) string {
	h := sha256.Sum256([]byte(key))
	return "." + safetext.Cut(name, 64) + "." + hex.EncodeToString(h[:6]) + partialSuffix
}

// createPartial creates the partial file for the name final, and replaces a stale one.
func createPartial(dir folder, final string) (p *partialFile, err error) {
	p = &partialFile{dir: dir, name: hiddenName(final, final)}
	p.file, err = dir.OpenFile(p.name, createNew, 0o600)
	if errors.Is(err, fs.ErrExist) {
		if stale, _ := openPartial(dir, final, os.O_RDONLY); stale != nil {
			stale.discard()
			p.file, err = dir.OpenFile(p.name, createNew, 0o600)
		}
	}

	// A file that another copy has locked or removed meanwhile counts as a name in use.
	if err == nil && !p.lockNew() {
		p.file.Close()
		err = fs.ErrExist
	}

	if errors.Is(err, fs.ErrExist) {
		p.name = hiddenName(final, rand.Text())
		p.random = true
		p.file, err = dir.OpenFile(p.name, createNew, 0o600)
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

// createPartialElsewhere creates a partial file in the folder for temporary files. It serves a
// file that the user may write, in a folder that the user may not.
func createPartialElsewhere() (*partialFile, error) {
	p, err := createPartial(namedFolder(os.TempDir()+"/"), rand.Text())
	if err == nil {
		p.random = true
	}
	return p, err
}

// lockNew locks a new file. It fails if another copy took the file for stale and removed it.
func (p *partialFile) lockNew() bool {
	if !disk.TryLock(p.file, disk.FarByte) {
		return false
	}
	info, err := p.file.Stat()
	return err == nil && hasOneLink(info)
}

// openPartial opens and locks the partial file of an earlier attempt. In a shared folder another
// user may have planted the name, so the file must be this user's and have no other hard link.
func openPartial(dir folder, final string, flag int) (*partialFile, error) {
	name := hiddenName(final, final)
	info, err := dir.Lstat(name)
	if err != nil || !info.Mode().IsRegular() {
		return nil, fs.ErrNotExist
	}

	file, info, err := openRegular(dir, name, flag, info)
	switch {
	case err != nil:
		return nil, err
	case !isPrivate(file, info):
		err = fs.ErrPermission
	case !disk.TryLock(file, disk.FarByte):
		err = errLocked
	case !isNamed(dir, name, info): // its writer finished in the meantime
		err = fs.ErrNotExist
	default:
		info, err = file.Stat() // its size is settled only now
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return &partialFile{dir: dir, name: name, file: file, size: info.Size()}, nil
}

// resumePartial opens an earlier attempt's partial file, and waits up to lockTimeout for its lock.
// It returns nil if there is nothing worth resuming.
func resumePartial(ctx context.Context, dir folder, final string) *partialFile {
	for deadline := time.Now().Add(lockTimeout); ; {
		p, err := openPartial(dir, final, os.O_RDWR)
		if p != nil && p.size < blockSize {
			p.discard()
			return nil
		}

		if !errors.Is(err, errLocked) || time.Now().After(deadline) {
			return p
		}
		if !retry.Pause(ctx, 50*time.Millisecond) {
			return nil
		}
	}
}

func (p *partialFile) writeAt(offset int64, b []byte) error {
	_, err := p.file.WriteAt(b, offset)
	p.size = offset + int64(len(b))
	return err
}

// writeSparse leaves a hole for every page of zeros.
func (p *partialFile) writeSparse(offset int64, b []byte) error {
	for start := 0; start < len(b); {
		end := start
		for end < len(b) && !allZero(b[end:min(end+pageSize, len(b))]) {
			end += pageSize
		}
		if end > start {
			if err := p.writeAt(offset+int64(start), b[start:min(end, len(b))]); err != nil {
				return err
			}
		}
		start = end + pageSize
	}
	return nil
}

func (p *partialFile) setSize(size int64) error {
	if p.size == size {
		return nil
	}
	p.size = size
	return p.file.Truncate(size)
}

// publishAs gives the file its final name, while the lock is held.
func (p *partialFile) publishAs(final string) error {
	if err := checkWriteErrors(p.file); err != nil {
		return err
	}
	if err := p.renameTo(final); err != nil {
		return err
	}
	p.file.Close() // checkWriteErrors has reported any write error
	return nil
}

// closeForResume closes the file, and keeps it only if another attempt can use it.
func (p *partialFile) closeForResume() {
	if p.random || p.size < blockSize {
		p.discard()
		return
	}
	p.file.Close()
}

func (p *partialFile) discard() {
	err := p.dir.Remove(p.name)
	p.file.Close()
	if err != nil && p.random { // Windows may not remove an open file; no other copy has this name
		_ = p.dir.Remove(p.name)
	}
}
