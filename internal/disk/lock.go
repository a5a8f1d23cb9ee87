package disk

import (
	"errors"
	"math"
	"os"
)

// ErrLocked is the error that Lock returns if another open file holds the lock.
var ErrLocked = errors.New("the file is locked")

// LockByte is the offset of the byte that a lock covers on Windows, where other processes cannot
// read a locked byte. All versions of warren have to lock the same byte of a file. Other systems
// use flock(2) on the whole file.
type LockByte uint64

const (
	// FirstByte suits a file that nobody reads.
	FirstByte LockByte = 0
	// FarByte lies beyond the end of any file, so the contents stay readable.
	FarByte LockByte = math.MaxInt32 << 32
)

// TryLock locks f, and returns false only if another open file holds the lock. It therefore returns
// true on a file system without locks.
func TryLock(f *os.File, at LockByte) bool { return !errors.Is(Lock(f, at), ErrLocked) }
