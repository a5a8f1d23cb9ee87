package winfs

import (
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/windows"

	"warren/internal/retry"
)

// inUseTimeout is how long to wait for a virus scanner or the search indexer to release a file.
const inUseTimeout = 3 * time.Second

// ErrInUse means that another program has locked the file.
var ErrInUse = errors.New("is in use by another program; close that, or try again later")

// InUse reports whether err means that another program has locked the file.
func InUse(err error) bool {
	return errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_LOCK_VIOLATION) ||
		errors.Is(err, windows.ERROR_USER_MAPPED_FILE)
}

// Patiently retries f for a few seconds while it fails because its file is in use.
func Patiently(f func() error) error { return retry.While(inUseTimeout, f, InUse) }

// Replace retries a rename while the file that it replaces is in use. Windows reports that as
// "access denied", like a lack of permission. mayDelete, which calls MayDelete on the replaced
// file, tells the two apart.
func Replace(rename, mayDelete func() error) error {
	isInUse := func(err error) bool {
		if !errors.Is(err, windows.ERROR_ACCESS_DENIED) {
			return InUse(err)
		}
		err = mayDelete()
		return err == nil || InUse(err)
	}

	err := retry.While(inUseTimeout, rename, isInUse)
	if isInUse(err) {
		return ErrInUse
	}
	return err
}

// Portable returns the Unix equivalent of err, if there is one. Windows' own messages are in the
// machine's language.
func Portable(err error) error {
	errno, _ := errors.AsType[syscall.Errno](err)
	switch errno {
	case windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL:
		return syscall.ENOSPC
	case windows.ERROR_DISK_QUOTA_EXCEEDED:
		return syscall.EDQUOT
	case windows.ERROR_ACCESS_DENIED:
		return syscall.EACCES
	case windows.ERROR_PRIVILEGE_NOT_HELD, syscall.EWINDOWS:
		return syscall.EPERM
	case windows.ERROR_WRITE_PROTECT:
		return syscall.EROFS
	case windows.ERROR_FILENAME_EXCED_RANGE:
		return syscall.ENAMETOOLONG
	case windows.ERROR_DIR_NOT_EMPTY:
		return syscall.ENOTEMPTY
	default:
		if InUse(err) {
			return ErrInUse
		}
		return err
	}
}

// Open opens an entry itself, rather than its link target, with the given access rights. It does
// not lock other programs out.
func Open(path string, access uint32) (*os.File, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, err
	}

	h, err := windows.CreateFile(name, access, shareAll, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_OPEN_REPARSE_POINT|windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(h), path), nil
}

const shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE

// MayDelete returns nil if path could be deleted, and otherwise the reason why not.
func MayDelete(path string) error {
	f, err := Open(path, windows.DELETE)
	if err != nil {
		return err
	}
	return f.Close()
}

// SetTimes sets the times of an open file; a zero time leaves that time unchanged. A time that is
// set by name while the file is being written would be lost when the file is closed.
func SetTimes(f *os.File, accessed, modified time.Time) error {
	toFiletime := func(t time.Time) *windows.Filetime {
		if t.IsZero() {
			return nil
		}
		return new(windows.NsecToFiletime(t.UnixNano()))
	}
	return windows.SetFileTime(windows.Handle(f.Fd()), nil, toFiletime(accessed), toFiletime(modified))
}

// Mode corrects an entry's mode for use on other systems. Package os reports everything as writable
// for all, and mistakes the attribute of a customised folder for read-only.
func Mode(mode os.FileMode) os.FileMode {
	if mode.IsDir() {
		mode |= 0o200
	}
	return mode &^ 0o022
}
