package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/windows"
)

// longPath is path in the form that is not limited to 260 characters. Package os does
// this by itself; calls past it need it.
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

// createTemp makes a file of state, a private one where perm keeps others out.
func createTemp(dir string, perm fs.FileMode) (*os.File, error) {
	if perm&0o077 != 0 {
		return os.CreateTemp(dir, tempPattern)
	}
	return createPrivate(tempName(dir), personal(dir))
}

// CreateSecret makes a new file that only this account, administrators and SYSTEM can
// read. The account is named, so it needs no elevation for that, except in the service's
// folder.
func CreateSecret(path string) (*os.File, error) {
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	return createPrivate(path, !Dir(dir).System())
}

// createPrivate makes a file that has an access list of its own from the first moment:
// who opened it before a change would keep reading.
func createPrivate(path string, personal bool) (*os.File, error) {
	sd, err := private(personal, false)
	if err != nil {
		return nil, err
	}
	name, err := windows.UTF16PtrFromString(longPath(path))
	if err != nil {
		return nil, err
	}
	h, err := windows.CreateFile(name, windows.GENERIC_READ|windows.GENERIC_WRITE, windows.FILE_SHARE_READ, attributes(sd), windows.CREATE_NEW, windows.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "create", Path: path, Err: err}
	}
	return os.NewFile(uintptr(h), path), nil
}

// Space is how many bytes and files a user may still write where d is.
func Space(d Dir) (free, files uint64, err error) {
	name, err := windows.UTF16PtrFromString(longPath(string(d)) + `\`)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, nil, nil)
	}
	if errors.Is(err, fs.ErrPermission) && filepath.Dir(string(d)) != string(d) {
		return Space(Dir(filepath.Dir(string(d))))
	}
	if err != nil {
		return 0, 0, explain(err, "look at the file system of", string(d))
	}
	return free, ^uint64(0), nil
}

// readOnly tells whether the volume of d is so.
func readOnly(d Dir) bool {
	h, err := openItself(string(d), windows.FILE_READ_ATTRIBUTES)
	if err != nil {
		return true
	}
	defer closeHandle(h)
	var flags uint32
	return windows.GetVolumeInformationByHandle(h, nil, 0, nil, nil, &flags, nil, 0) != nil || flags&windows.FILE_READ_ONLY_VOLUME != 0
}
