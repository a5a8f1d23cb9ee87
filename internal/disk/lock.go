package disk

import (
	"errors"
	"math"
	"os"
)

// ErrLocked is what Lock gives where another open file holds the lock.
var ErrLocked = errors.New("the file is locked")

// LockByte is the byte that a lock covers on Windows, where others cannot read a locked
// byte. All versions of warren have to lock the same byte of a file. Other systems use
// flock(2) on the whole file.
type LockByte uint64

const (
	// FirstByte suits a file that nobody reads.
	FirstByte LockByte = 0
	// FarByte is a byte that no file has, so the contents stay readable.
	FarByte LockByte = math.MaxInt32 << 32
)

// TryLock is Lock for callers to whom a file system without locks counts as free.
func TryLock(f *os.File, at LockByte) bool { return !errors.Is(Lock(f, at), ErrLocked) }
