package backend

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

// IncomingFolder holds files while they are being written.
const IncomingFolder = ".incoming"

// Folder is a Backend in a folder on this machine's disk. It creates subfolders as needed, but
// never the folder itself. Otherwise a new, empty store would appear in place of a disk that is not
// mounted.
type Folder string

func (f Folder) pathOf(name string) string { return filepath.Join(string(f), filepath.FromSlash(name)) }

// Get implements Backend.
func (f Folder) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, int64, error) {
	size, err := f.Size(ctx, name)
	if err != nil {
		return nil, 0, err
	}
	size = max(0, size-offset)
	if length > 0 {
		size = min(size, length)
	}

	file, err := os.Open(f.pathOf(name))
	if err != nil {
		return nil, 0, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(file, offset, size), file}, size, nil
}

// Size implements Backend.
func (f Folder) Size(_ context.Context, name string) (int64, error) {
	info, err := os.Stat(f.pathOf(name))
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Put implements Backend.
func (f Folder) Put(_ context.Context, name string, content io.Reader, size int64, sum string) error {
	if err := os.Mkdir(f.pathOf(IncomingFolder), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := mkdirDurably(filepath.Dir(f.pathOf(name))); err != nil {
		return err
	}

	temp, err := os.CreateTemp(f.pathOf(IncomingFolder), "")
	if err != nil {
		return err
	}
	return disk.Commit(temp, f.pathOf(name), disk.SyncFileAndDir, func(file *os.File) error {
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

// mkdirDurably creates a folder and its parents, and syncs them so that they survive a power cut.
func mkdirDurably(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	if err := mkdirDurably(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return disk.SyncPath(filepath.Dir(dir))
}

// RemoveStaleUploads removes the unfinished files that a crash has left. A file counts as abandoned
// when nothing was written to it for an hour.
func (f Folder) RemoveStaleUploads() {
	entries, _ := os.ReadDir(f.pathOf(IncomingFolder)) // the folder may not exist
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && time.Since(info.ModTime()) > time.Hour {
			_ = os.Remove(filepath.Join(f.pathOf(IncomingFolder), entry.Name())) // the next call tries again
		}
	}
}

// Delete implements Backend.
func (f Folder) Delete(_ context.Context, name string) error {
	if err := os.Remove(f.pathOf(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// DeleteFolder implements Backend.
func (f Folder) DeleteFolder(_ context.Context, folder string) error {
	return os.RemoveAll(f.pathOf(folder))
}

// Files implements Backend.
func (f Folder) Files(_ context.Context, folder string) (files []File, _ error) {
	err := filepath.WalkDir(f.pathOf(folder), func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var info fs.FileInfo
			if info, err = entry.Info(); err == nil {
				files = append(files, File{Name: entry.Name(), Size: info.Size(), Modified: info.ModTime()})
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // a missing folder is empty, and a file may be deleted meanwhile
			return nil
		}
		return err
	})
	return files, err
}

// Folders implements Backend.
func (f Folder) Folders(context.Context) (names []string, _ error) {
	entries, err := os.ReadDir(string(f))
	for _, entry := range entries {
		if entry.IsDir() {
			names = append(names, entry.Name())
		}
	}
	return names, err
}

// Free implements Backend. It reserves 5 % of the disk, but at most 1 GiB, for pruning and for
// everything else on the machine.
func (f Folder) Free() int64 {
	free, total := disk.Space(string(f))
	return free - min(total/20, 1<<30)
}
