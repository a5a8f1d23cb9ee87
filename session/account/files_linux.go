package account

import (
	"math"

	"golang.org/x/sys/unix"
)

// markFilesCloseOnExec keeps children from inheriting the node's open files, including files that a
// library or the node's parent process left inheritable.
func markFilesCloseOnExec() { _ = unix.CloseRange(3, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC) }
