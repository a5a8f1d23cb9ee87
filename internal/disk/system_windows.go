package disk

import (
	"errors"
	"math"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/windows"

	"warren/internal/retry"
)

// inUseTimeout is how long to wait for another program to close a file.
const inUseTimeout = 4 * time.Second

// Lock takes an exclusive lock on f, or returns ErrLocked.
func Lock(f *os.File, at LockByte) error {
	err := windows.LockFileEx(windows.Handle(f.Fd()), windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY,
		0, 1, 0, &windows.Overlapped{Offset: uint32(at), OffsetHigh: uint32(at >> 32)})
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

// Unlock releases the lock and closes f.
func Unlock(f *os.File) { _ = f.Close() }

// RecordLockHolder reports no holder, because Windows has no record locks of fcntl(2).
func RecordLockHolder(*os.File) (pid int, held bool) { return 0, false }

// RetryWhileInUse repeats a rename or a removal while another program has the file open. Virus
// scanners, indexers and backup programs open a file for a moment after each write.
func RetryWhileInUse(do func() error) error {
	return retry.While(inUseTimeout, do, func(err error) bool {
		return isAny(err, windows.ERROR_SHARING_VIOLATION, windows.ERROR_LOCK_VIOLATION, windows.ERROR_ACCESS_DENIED, windows.ERROR_DIR_NOT_EMPTY)
	})
}

// RetryRead repeats a read while another program has the file open without sharing it.
func RetryRead(read func() error) error {
	return retry.While(inUseTimeout, read, func(err error) bool { return errors.Is(err, windows.ERROR_SHARING_VIOLATION) })
}

// SyncPath writes a file, or the renames and removals in a folder, to disk if possible, and never
// fails. Windows needs the file open for writing, which a running program's file cannot be. The
// journal of NTFS keeps the order of renames either way.
func SyncPath(path string) error {
	if f, err := os.OpenFile(path, os.O_WRONLY|windows.O_FILE_FLAG_BACKUP_SEMANTICS, 0); err == nil {
		_, _ = f.Sync(), f.Close()
	}
	return nil
}

// Space returns how many bytes this user may still write in dir, and the size of dir's file system.
// If the file system does not report them, it returns math.MaxInt64 and 0.
func Space(dir string) (free, size int64) {
	var available, total uint64
	if name, err := windows.UTF16PtrFromString(dir); err != nil || windows.GetDiskFreeSpaceEx(name, &available, &total, nil) != nil {
		return math.MaxInt64, 0
	}
	return int64(min(available, math.MaxInt64)), int64(min(total, math.MaxInt64))
}

// Full reports whether err means that the disk is full or a quota is exhausted.
func Full(err error) bool {
	return isAny(err, windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL, windows.ERROR_DISK_QUOTA_EXCEEDED)
}

// ReadOnly reports whether err means that the volume is read-only.
func ReadOnly(err error) bool { return errors.Is(err, windows.ERROR_WRITE_PROTECT) }

func isAny(err error, causes ...error) bool {
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}
