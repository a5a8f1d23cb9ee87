//go:build unix

package disk

import (
	"cmp"
	"errors"
	"math"
	"os"

	"golang.org/x/sys/unix"
)

// Lock takes an exclusive lock on f, or returns ErrLocked. Go opens files close-on-exec, so a child
// process does not inherit the lock.
func Lock(f *os.File, _ LockByte) error {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// Unlock releases the lock and closes f. Closing alone may release the lock later, because a child
// process between fork and exec holds the descriptor too.
func Unlock(f *os.File) {
	_ = unix.Flock(int(f.Fd()), unix.LOCK_UN)
	_ = f.Close()
}

// RecordLockHolder reports whether a process holds a record lock of fcntl(2) on f, as package
// managers do. pid is that process's ID, and is not positive if it is unknown.
func RecordLockHolder(f *os.File) (pid int, held bool) {
	l := unix.Flock_t{Type: unix.F_WRLCK}
	err := unix.FcntlFlock(f.Fd(), unix.F_GETLK, &l)
	return int(l.Pid), err == nil && l.Type != unix.F_UNLCK
}

// RetryWhileInUse calls do once. Only Windows needs retries: on Unix, an open file can be renamed
// and removed.
func RetryWhileInUse(do func() error) error { return do() }

// RetryRead calls read once. Only Windows needs retries: on Unix, no program can keep others from
// reading a file.
func RetryRead(read func() error) error { return read() }

// SyncPath writes a file, or the renames and removals in a folder, to disk.
func SyncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return cmp.Or(f.Sync(), f.Close())
}

// Space returns how many bytes this user may still write in dir, and the size of dir's file system.
// If the file system does not report them, it returns math.MaxInt64 and 0.
func Space(dir string) (free, size int64) {
	var s unix.Statfs_t
	if unix.Statfs(dir, &s) != nil || s.Blocks == 0 {
		return math.MaxInt64, 0
	}
	// The fields have 32 bits on some processors, too few for a disk's size.
	return int64(s.Bavail) * int64(s.Bsize), int64(s.Blocks) * int64(s.Bsize)
}

// Full reports whether err means that the disk is full or a quota is exhausted.
func Full(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }

// ReadOnly reports whether err means that the file system is read-only.
func ReadOnly(err error) bool { return errors.Is(err, unix.EROFS) }
