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

	"golang.org/x/sys/unix"

	"github.com/restic/restic/internal/fs"
)

// checkedFoldersVariable lists, as folder=PATH in the form of a URL's query, the folders that hold the
// paths of a backup. warren has checked the links on the way to them.
const checkedFoldersVariable = "RESTIC_WARREN_CHECKED"

// init uses the hook by which restic's own tests wrap the file system of a backup.
func init() {
	if list, isSet := os.LookupEnv(checkedFoldersVariable); isSet {
		backupFSTestHook = func(local fs.FS) fs.FS { return newLinklessFS(local, list) }
	}
}

// linklessFS opens no file through a symbolic link below the checked folders. restic opens each file by its
// whole path, so it would follow a link that takes the place of a folder that it has entered. Lstat is left
// as it is, since restic calls it only to estimate the size of a backup.
type linklessFS struct {
	fs.FS
	// checked has the checked folders and all folders above them.
	checked map[string]bool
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
	isRefusedByKernel := len(name) >= unix.PathMax // such a file stays out, since no restore could write it
	if isRefusedByKernel || l.checked[path] {
		return l.FS.OpenFile(name, flag, metadataOnly)
	}

	// The folder is opened anew for each file. If a new folder has replaced it, the old one may be empty by now.
	fd, err := l.openFolder(path)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: err}
	}
	folder := os.NewFile(uintptr(fd), path)
	file, err := l.FS.OpenFile(fmt.Sprintf("/proc/self/fd/%d/%s", fd, base), flag, metadataOnly)
	if err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	return fileInFolder{file, folder}, nil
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
