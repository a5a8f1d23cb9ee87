//go:build unix

package disk

import (
	"cmp"
	"errors"
	"math"
	"os"

	"golang.org/x/sys/unix"
)

// Lock takes the exclusive lock of f. Go opens files close-on-exec, so a child does
// not inherit it.
func Lock(f *os.File, _ LockByte) error {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// Unlock releases the lock and closes f. Close alone may take longer: a child between
// fork and exec has the descriptor too.
func Unlock(f *os.File) {
	_ = unix.Flock(int(f.Fd()), unix.LOCK_UN)
	_ = f.Close()
}

// RecordLockHolder asks who has a lock of fcntl(2) on f, as package managers take
// them. The pid is not positive where unknown.
func RecordLockHolder(f *os.File) (pid int, held bool) {
	l := unix.Flock_t{Type: unix.F_WRLCK}
	err := unix.FcntlFlock(f.Fd(), unix.F_GETLK, &l)
	return int(l.Pid), err == nil && l.Type != unix.F_UNLCK
}

// Patiently calls do once: an open file is in nobody's way.
func Patiently(do func() error) error { return do() }

// PatientlyRead calls read once: no program keeps a file to itself.
func PatientlyRead(read func() error) error { return read() }

// SyncPath writes a file, or the renames and removals in a folder, to disk.
func SyncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return cmp.Or(f.Sync(), f.Close())
}

// Space is how many bytes this user may still write in dir, and the size of its file system.
// Where that does not tell, they are math.MaxInt64 and 0.
func Space(dir string) (free, size int64) {
	var s unix.Statfs_t
	if unix.Statfs(dir, &s) != nil || s.Blocks == 0 {
		return math.MaxInt64, 0
	}
	return int64(s.Bavail) * int64(s.Bsize), int64(s.Blocks) * int64(s.Bsize) // a disk's size; 32 bits on some processors
}

// Full reports whether err is of a full disk or an exhausted quota.
func Full(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }

// ReadOnly reports whether err is of a read-only file system.
func ReadOnly(err error) bool { return errors.Is(err, unix.EROFS) }
