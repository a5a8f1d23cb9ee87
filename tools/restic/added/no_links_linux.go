//go:build restic

// scripts/restic.sh adds this file to restic's own command. It does nothing unless warren sets
// checkedFoldersVariable, which it does where the kernel cannot keep restic from following links.

package main

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/restic/restic/internal/fs"
)

// checkedFoldersVariable lists, as folder=PATH in the form of a URL's query, the folders that hold the
// paths of a backup. warren has checked the links on the way to them.
const checkedFoldersVariable = "RESTIC_WARREN_CHECKED"

func init() {
	if list, isSet := os.LookupEnv(checkedFoldersVariable); isSet {
		backupFSTestHook = func(local fs.FS) fs.FS { return newLinklessFS(local, list) }
	}
}

// linklessFS follows no symbolic link below the checked folders. restic opens each file by its whole path,
// so it would follow a link that takes the place of a folder that it has entered.
type linklessFS struct {
	fs.FS
	// checked has the checked folders and all folders above them.
	checked map[string]bool

	mu sync.Mutex
	// last is the folder that was opened last. Most files are in the same folder as the one before.
	last *os.File
}

func newLinklessFS(local fs.FS, list string) *linklessFS {
	values, listErr := url.ParseQuery(list)
	_, procErr := os.Stat("/proc/self/fd") // without it, every file would seem to have been deleted
	if err := errors.Join(listErr, procErr); err != nil {
		fmt.Fprintf(os.Stderr, "Fatal: links cannot be blocked without /proc and a list of folders: %v\n", err)
		os.Exit(1)
	}

	checked := map[string]bool{"/": true, ".": true}
	for _, folder := range values["folder"] {
		for ; !checked[folder]; folder = filepath.Dir(folder) {
			checked[folder] = true
		}
	}
	return &linklessFS{FS: local, checked: checked}
}

// OpenFile reaches a file through a descriptor of its folder. So do the later calls that read the file's
// attributes or the target of a link by name.
func (l *linklessFS) OpenFile(name string, flag int, metadataOnly bool) (fs.File, error) {
	path, base := filepath.Dir(name), filepath.Base(name)
	if isTooLong := len(name) >= unix.PathMax; isTooLong || l.checked[path] { // no restore could write a longer one
		return l.FS.OpenFile(name, flag, metadataOnly)
	}

	folder, err := l.duplicateFolder(path)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: err}
	}
	file, err := l.FS.OpenFile(fmt.Sprintf("/proc/self/fd/%d/%s", folder.Fd(), base), flag, metadataOnly)
	if err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	return fileInFolder{file, folder}, nil
}

// duplicateFolder returns a descriptor of a folder for the caller to close.
func (l *linklessFS) duplicateFolder(path string) (*os.File, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last == nil || l.last.Name() != path {
		fd, err := l.openFolder(path)
		if err != nil {
			return nil, err
		}
		_ = l.last.Close() // nil at first
		l.last = os.NewFile(uintptr(fd), path)
	}

	fd, err := unix.FcntlInt(l.last.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	return os.NewFile(uintptr(fd), path), err
}

// openFolder fails with ENOTDIR at a link below the checked folders.
func (l *linklessFS) openFolder(path string) (int, error) {
	const flags = unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC
	if l.checked[path] {
		return unix.Open(path, flags, 0)
	}

	parent, err := l.openFolder(filepath.Dir(path))
	if err != nil {
		return -1, err
	}
	defer unix.Close(parent)
	return unix.Openat(parent, filepath.Base(path), flags|unix.O_NOFOLLOW, 0)
}

// fileInFolder keeps the descriptor that is part of the file's name open.
type fileInFolder struct {
	fs.File
	folder *os.File
}

func (f fileInFolder) Close() error { return errors.Join(f.File.Close(), f.folder.Close()) }
