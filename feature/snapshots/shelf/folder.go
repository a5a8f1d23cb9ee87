package shelf

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"warren/internal/disk"
)

// incoming is the folder of files that are being written.
const incoming = ".incoming"

// Folder is a Shelf on this machine's disk. Only its subfolders are made as they are needed, so
// that a disk which is not mounted does not get a new store in its place.
type Folder string

func (f Folder) path(name string) string { return filepath.Join(string(f), filepath.FromSlash(name)) }

// Get implements Shelf.
func (f Folder) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, int64, error) {
	size, err := f.Size(ctx, name)
	if err != nil {
		return nil, 0, err
	}
	size = max(0, size-offset)
	if length > 0 {
		size = min(size, length)
	}
	file, err := os.Open(f.path(name))
	if err != nil {
		return nil, 0, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(file, offset, size), file}, size, nil
}

// Size implements Shelf.
func (f Folder) Size(_ context.Context, name string) (int64, error) {
	info, err := os.Stat(f.path(name))
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Put implements Shelf.
func (f Folder) Put(_ context.Context, name string, content io.Reader, size int64, sum string) error {
	if err := os.Mkdir(f.path(incoming), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := makeDurably(filepath.Dir(f.path(name))); err != nil {
		return err
	}
	temp, err := os.CreateTemp(f.path(incoming), "")
	if err != nil {
		return err
	}
	return disk.Commit(temp, f.path(name), disk.SyncFileAndDir, func(file *os.File) error {
		h := sha256.New()
		if _, err := io.CopyN(io.MultiWriter(file, h), content, size); err != nil {
			return err
		}
		if hex.EncodeToString(h.Sum(nil)) != sum {
			return ErrHash
		}
		return nil
	})
}

// makeDurably makes a folder and its parents so that they outlast a power cut.
func makeDurably(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makeDurably(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return disk.SyncPath(filepath.Dir(dir))
}

// Tidy removes the beginnings of files that a crash has left.
func (f Folder) Tidy() {
	left, _ := os.ReadDir(f.path(incoming)) // there may be none
	for _, e := range left {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > time.Hour {
			_ = os.Remove(filepath.Join(f.path(incoming), e.Name())) // else the next time
		}
	}
}

// Delete implements Shelf.
func (f Folder) Delete(_ context.Context, name string) error {
	if err := os.Remove(f.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Files implements Shelf.
func (f Folder) Files(_ context.Context, folder string) (out []File, _ error) {
	err := filepath.WalkDir(f.path(folder), func(_ string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			var info fs.FileInfo
			if info, err = e.Info(); err == nil {
				out = append(out, File{e.Name(), info.Size(), info.ModTime()})
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return out, err
}

// Folders implements Shelf.
func (f Folder) Folders(context.Context) (out []string, _ error) {
	entries, err := os.ReadDir(string(f))
	for _, e := range entries {
		if e.IsDir() {
			out = append(out, e.Name())
		}
	}
	return out, err
}

// Free implements Shelf. It leaves a twentieth of the disk, and at most 1 GiB, to pruning and to
// everything else on the machine.
func (f Folder) Free() int64 {
	free, total := disk.Space(string(f))
	return free - min(total/20, 1<<30)
}
