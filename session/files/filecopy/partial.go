package filecopy

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"strings"
	"time"

	"warren/internal/disk"
	"warren/internal/retry"
)

const (
	partialSuffix = ".warren-part"
	createNew     = os.O_WRONLY | os.O_CREATE | os.O_EXCL | noBlock
	pageSize      = 4096
	// lockPatience is how long the receiver of a killed copy gets to let go.
	lockPatience = 3 * time.Second
)

var errLocked = errors.New("another copy is writing the file")

// partial is a file that is being written under a hidden name. The name follows
// from the final one, so that a later attempt finds it, and a lock keeps concurrent
// copies apart. Whoever finds the name taken uses a random one.
type partial struct {
	dir    folder
	name   string
	file   *os.File
	size   int64
	random bool
}

// hiddenName is short enough for any file system, and unique to key.
func hiddenName(name, key string) string {
	h := sha256.Sum256([]byte(key))
	return "." + strings.ToValidUTF8(name[:min(len(name), 64)], "") + "." + hex.EncodeToString(h[:6]) + partialSuffix
}

func createPartial(dir folder, final string) (p *partial, err error) {
	p = &partial{dir: dir, name: hiddenName(final, final)}
	p.file, err = dir.OpenFile(p.name, createNew, 0o600)
	if errors.Is(err, fs.ErrExist) {
		if stale, _ := openPartial(dir, final, os.O_RDONLY); stale != nil {
			stale.discard()
			p.file, err = dir.OpenFile(p.name, createNew, 0o600)
		}
	}
	if err == nil && !p.claim() {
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

// claim locks a new file, unless another copy took it for stale and removed it.
func (p *partial) claim() bool {
	if !disk.TryLock(p.file, disk.FarByte) {
		return false
	}
	info, err := p.file.Stat()
	return err == nil && hasOneName(info)
}

// openPartial locks what an earlier attempt left. In a shared folder that name may
// be a trap, so it must be this user's file and have no other name.
func openPartial(dir folder, final string, flag int) (*partial, error) {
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
	return &partial{dir: dir, name: name, file: file, size: info.Size()}, nil
}

// resumePartial returns nil if there is nothing worth resuming.
func resumePartial(ctx context.Context, dir folder, final string) *partial {
	for deadline := time.Now().Add(lockPatience); ; {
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

func (p *partial) write(offset int64, b []byte) error {
	_, err := p.file.WriteAt(b, offset)
	p.size = offset + int64(len(b))
	return err
}

// writeSparse leaves a hole for every page of zeros.
func (p *partial) writeSparse(offset int64, b []byte) error {
	for start := 0; start < len(b); {
		end := start
		for end < len(b) && !allZero(b[end:min(end+pageSize, len(b))]) {
			end += pageSize
		}
		if end > start {
			if err := p.write(offset+int64(start), b[start:min(end, len(b))]); err != nil {
				return err
			}
		}
		start = end + pageSize
	}
	return nil
}

func (p *partial) resize(size int64) error {
	if p.size == size {
		return nil
	}
	p.size = size
	return p.file.Truncate(size)
}

// publish gives the file its final name, while the lock is held.
func (p *partial) publish(final string) error {
	if err := flush(p.file); err != nil {
		return err
	}
	if err := p.rename(final); err != nil {
		return err
	}
	p.file.Close() // flush has reported any write error
	return nil
}

// suspend keeps the file if another attempt can use it.
func (p *partial) suspend() {
	if p.random || p.size < blockSize {
		p.discard()
		return
	}
	p.file.Close()
}

func (p *partial) discard() {
	_ = p.dir.Remove(p.name) // there is nothing else to try
	p.file.Close()
}
