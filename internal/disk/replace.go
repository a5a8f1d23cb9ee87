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
	// SyncFile leaves whole contents after a power cut, which may be the old ones.
	SyncFile
	// SyncFileAndDir leaves the new contents after a power cut.
	SyncFileAndDir
)

// TempSuffix ends the name of the file that an interrupted Replace leaves behind.
const TempSuffix = ".new"

// Save is Replace with SyncFile for a file that only its owner may read. It creates
// the folder.
func Save(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return Replace(path, data, 0o600, SyncFile)
}

// Replace gives path new contents, all or none, with the mode perm less the umask.
func Replace(path string, data []byte, perm fs.FileMode, sync Sync) error {
	return ReplaceFunc(path, perm, sync, func(f *os.File) error {
		_, err := f.Write(data)
		return err
	})
}

// ReplaceFunc is Replace for contents that fill writes.
func ReplaceFunc(path string, perm fs.FileMode, sync Sync, fill func(*os.File) error) error {
	temp, err := os.OpenFile(path+TempSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	return Commit(temp, path, sync, fill)
}

// Commit has fill write temp, a new file in the folder of path, closes it and renames
// it to path.
func Commit(temp *os.File, path string, sync Sync, fill func(*os.File) error) error {
	err := finish(temp, sync, fill(temp))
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

// Publish writes data with SyncFile under a name that no other file has, with exactly
// the given mode, and has move put it at path: Rename replaces what is there, and
// os.Link refuses to.
func Publish(path string, data []byte, mode fs.FileMode, move func(from, to string) error) error {
	temp, err := os.CreateTemp(filepath.Dir(path), ".warren-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(temp.Name()) }()
	_, err = temp.Write(data)
	if err := finish(temp, SyncFile, cmp.Or(err, temp.Chmod(mode))); err != nil {
		return err
	}
	return move(temp.Name(), path)
}

// Rewrite gives the regular file at path new contents as a Replacement does. If there is no such
// file, it publishes one with the given mode.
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
	return finish(f, SyncFile, err)
}

// finish syncs and closes f. err is the result of writing it.
func finish(f *os.File, sync Sync, err error) error {
	if err == nil && sync != NoSync {
		err = f.Sync()
	}
	return cmp.Or(err, f.Close())
}

// Rename is os.Rename, which on Windows waits a few seconds for programs that have
// either file open.
func Rename(from, to string) error { return Patiently(func() error { return os.Rename(from, to) }) }

// Move is Rename that outlasts a power cut.
func Move(from, to string) error {
	if err := Rename(from, to); err != nil {
		return err
	}
	return SyncPath(filepath.Dir(to))
}

// Unwritable reports whether a write failed on a full or read-only disk. The node
// reports that once, for all that it keeps, and for as long as it lasts.
func Unwritable(err error) bool { return Full(err) || ReadOnly(err) }
