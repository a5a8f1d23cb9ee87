package disk

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
)

// Sync says how much of a replacement is on disk when the call returns.
type Sync int

const (
	// NoSync does not wait for the disk. A power cut may leave the file empty.
	NoSync Sync = iota
	// SyncFile guarantees complete contents after a power cut, but they may be the old ones.
	SyncFile
	// SyncFileAndDir guarantees the new contents after a power cut.
	SyncFileAndDir
)

// TempSuffix ends the name of the file that an interrupted Replace leaves behind.
const TempSuffix = ".new"

// Save replaces the file at path, as Replace does with SyncFile, by one that only its owner may
// read. It creates the file's folder if necessary.
func Save(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return Replace(path, data, 0o600, SyncFile)
}

// Replace atomically replaces the file at path by one that holds data and has the mode perm, less
// the umask.
func Replace(path string, data []byte, perm fs.FileMode, sync Sync) error {
	return ReplaceFunc(path, perm, sync, func(f *os.File) error {
		_, err := f.Write(data)
		return err
	})
}

// ReplaceFunc is like Replace, but calls fill to write the contents.
func ReplaceFunc(path string, perm fs.FileMode, sync Sync, fill func(*os.File) error) error {
	temp, err := os.OpenFile(path+TempSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	return Commit(temp, path, sync, fill)
}

// Commit calls fill to write temp, which is a new file in the folder of path. It then closes temp
// and renames it to path.
func Commit(temp *os.File, path string, sync Sync, fill func(*os.File) error) error {
	err := syncAndClose(temp, sync, fill(temp))
	if err == nil {
		err = Rename(temp.Name(), path)
	}
	if err != nil {
		_ = os.Remove(temp.Name())
		return err
	}

	if sync == SyncFileAndDir {
		return SyncPath(filepath.Dir(path))
	}
	return nil
}

// Publish writes data to a uniquely named temporary file with exactly the given mode, and syncs the
// file. It then calls move to put the file at path. Pass Rename to replace an existing file, or
// os.Link to fail if one exists.
func Publish(path string, data []byte, mode fs.FileMode, move func(from, to string) error) error {
	temp, err := os.CreateTemp(filepath.Dir(path), ".warren-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(temp.Name()) }()

	_, err = temp.Write(data)
	if err := syncAndClose(temp, SyncFile, cmp.Or(err, temp.Chmod(mode))); err != nil {
		return err
	}
	return move(temp.Name(), path)
}

// Rewrite gives the regular file at path new contents, and keeps its owner, mode and ACL as a
// Replacement does. If there is no such file, it publishes one with the given mode.
func Rewrite(path string, data []byte, mode fs.FileMode) error {
	if old, err := os.Lstat(path); err != nil || !old.Mode().IsRegular() {
		return Publish(path, data, mode, Rename)
	}

	temp, err := os.CreateTemp(filepath.Dir(path), ".warren-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(temp.Name()) }()
	defer temp.Close()

	MakePrivate(temp)
	if _, err := temp.Write(data); err != nil {
		return err
	}
	return NewReplacement(temp, path).Do()
}

// Append adds data to an existing file and syncs it. After an error the file may end
// in part of the data.
func Append(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return syncAndClose(f, SyncFile, err)
}

// syncAndClose closes f, and syncs it first unless sync is NoSync or err is set. err is the result
// of writing f. It returns the first error.
func syncAndClose(f *os.File, sync Sync, err error) error {
	if err == nil && sync != NoSync {
		err = f.Sync()
	}
	return cmp.Or(err, f.Close())
}

// Rename is like os.Rename, but on Windows it waits a few seconds for programs that have either
// file open.
func Rename(from, to string) error {
	return RetryWhileInUse(func() error { return os.Rename(from, to) })
}

// Move is like Rename, but also syncs the folder, so that the rename survives a power cut.
func Move(from, to string) error {
	if err := Rename(from, to); err != nil {
		return err
	}
	return SyncPath(filepath.Dir(to))
}

// Unwritable reports whether err means that the disk is full or read-only. The node reports that
// condition in one place for all its files, for as long as it lasts.
func Unwritable(err error) bool { return Full(err) || ReadOnly(err) }
