package winfs

import (
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/windows"

	"warren/internal/retry"
)

// patience is how long a virus scanner or the search indexer gets to let go of a file.
const patience = 3 * time.Second

// ErrInUse is a file that another program keeps to itself.
var ErrInUse = errors.New("is in use by another program; close that, or try again later")

// InUse reports whether err is of a file that another program keeps to itself.
func InUse(err error) bool {
	return errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_LOCK_VIOLATION) ||
		errors.Is(err, windows.ERROR_USER_MAPPED_FILE)
}

// Patiently repeats f for a few seconds while its file is in use.
func Patiently(f func() error) error { return retry.While(patience, f, InUse) }

// Replace is Patiently for a rename, which Windows answers with "access denied" while
// the file that it would replace is open. mayDelete is MayDelete of that file,
// which tells the two apart.
func Replace(rename, mayDelete func() error) error {
	held := func(err error) bool {
		if !errors.Is(err, windows.ERROR_ACCESS_DENIED) {
			return InUse(err)
		}
		err = mayDelete()
		return err == nil || InUse(err)
	}
	err := retry.While(patience, rename, held)
	if held(err) {
		return ErrInUse
	}
	return err
}

// Portable gives the error that other systems have for err, where they have one.
// Windows' own texts are in the machine's language.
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

// Open opens an entry itself, not what it may link to, with the given rights, and keeps
// nobody else from it.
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

// MayDelete gives what keeps path from being deleted, if anything.
func MayDelete(path string) error {
	f, err := Open(path, windows.DELETE)
	if err != nil {
		return err
	}
	return f.Close()
}

// KeepAccess gives f the access list of the file that it is to replace, where the
// user and the file system allow. It would otherwise get its folder's.
func KeepAccess(f, old *os.File) {
	descriptor, err := windows.GetSecurityInfo(windows.Handle(old.Fd()), windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		return
	}
	list, _, err := descriptor.DACL()
	if err != nil || list == nil {
		return
	}
	what := windows.SECURITY_INFORMATION(windows.DACL_SECURITY_INFORMATION | windows.UNPROTECTED_DACL_SECURITY_INFORMATION)
	if control, _, _ := descriptor.Control(); control&windows.SE_DACL_PROTECTED != 0 {
		what = windows.DACL_SECURITY_INFORMATION | windows.PROTECTED_DACL_SECURITY_INFORMATION
	}
	// By handle: somebody who may write to the folder could redirect a path.
	reopened, _, _ := windows.NewLazySystemDLL("kernel32.dll").NewProc("ReOpenFile").Call(f.Fd(), windows.READ_CONTROL|windows.WRITE_DAC, shareAll, windows.FILE_FLAG_OPEN_REPARSE_POINT)
	if h := windows.Handle(reopened); h != windows.InvalidHandle {
		_ = windows.SetSecurityInfo(h, windows.SE_FILE_OBJECT, what, nil, nil, list, nil)
		_ = windows.CloseHandle(h)
	}
}

// SetTimes dates an open file; a zero time stays as it is. Set by name, the time of
// a file that is being written would be lost when that is closed.
func SetTimes(f *os.File, accessed, modified time.Time) error {
	at := func(t time.Time) *windows.Filetime {
		if t.IsZero() {
			return nil
		}
		return new(windows.NsecToFiletime(t.UnixNano()))
	}
	return windows.SetFileTime(windows.Handle(f.Fd()), nil, at(accessed), at(modified))
}

// Mode is an entry's mode for other systems. Package os makes everything writable for
// all, and takes the mark of a customised folder for read-only.
func Mode(mode os.FileMode) os.FileMode {
	if mode.IsDir() {
		mode |= 0o200
	}
	return mode &^ 0o022
}
