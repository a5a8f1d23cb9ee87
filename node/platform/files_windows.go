package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/windows"
)

// longPath returns path in a form that is not limited to 260 characters. Package os does this by
// itself, but direct Windows API calls need it.
func longPath(path string) string {
	const short = 248 // CreateDirectory leaves room for an 8.3 name
	abs, err := filepath.Abs(path)
	switch {
	case err != nil || len(abs) < short || strings.HasPrefix(abs, `\\?\`):
		return path
	case strings.HasPrefix(abs, `\\`):
		return `\\?\UNC` + abs[1:]
	}
	return `\\?\` + abs
}

// createTemp creates the temporary file for a state file. The file is private if perm excludes
// other users.
func createTemp(dir string, perm fs.FileMode) (*os.File, error) {
	if perm&0o077 != 0 {
		return os.CreateTemp(dir, tempPattern)
	}
	return createPrivate(tempName(dir), shouldIncludeSelf(dir))
}

// CreateSecret makes a new file that only this account, administrators and SYSTEM can read. The
// access list names this account, so it can read the file without elevation, except in the
// system-wide state folder.
func CreateSecret(path string) (*os.File, error) {
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	return createPrivate(path, !Dir(dir).System())
}

// createPrivate creates a file that has a private access list from the start. If the list were set
// later, a process that had opened the file meanwhile could keep reading.
func createPrivate(path string, includeSelf bool) (*os.File, error) {
	const isFolder = false
	sd, err := privateDescriptor(includeSelf, isFolder)
	if err != nil {
		return nil, err
	}
	name, err := windows.UTF16PtrFromString(longPath(path))
	if err != nil {
		return nil, err
	}

	h, err := windows.CreateFile(name, windows.GENERIC_READ|windows.GENERIC_WRITE, windows.FILE_SHARE_READ, securityAttributes(sd), windows.CREATE_NEW, windows.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "create", Path: path, Err: err}
	}
	return os.NewFile(uintptr(h), path), nil
}

// Space returns how many more bytes and files a user may write on the volume of d.
func Space(d Dir) (free, files uint64, err error) {
	name, err := windows.UTF16PtrFromString(longPath(string(d)) + `\`)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, nil, nil)
	}

	if errors.Is(err, fs.ErrPermission) && filepath.Dir(string(d)) != string(d) {
		return Space(Dir(filepath.Dir(string(d))))
	}
	if err != nil {
		return 0, 0, explainOSError(err, "look at the file system of", string(d))
	}
	return free, ^uint64(0), nil
}

// isReadOnly reports whether the volume of d is read-only, or cannot be queried.
func isReadOnly(d Dir) bool {
	h, err := openNoFollow(string(d), windows.FILE_READ_ATTRIBUTES)
	if err != nil {
		return true
	}
	defer closeHandle(h)

	var flags uint32
	return windows.GetVolumeInformationByHandle(h, nil, 0, nil, nil, &flags, nil, 0) != nil || flags&windows.FILE_READ_ONLY_VOLUME != 0
}
