package account

import (
	"math"

	"golang.org/x/sys/unix"
)

// keepFiles makes sure that no child inherits a file of the node's, also one
// that a library or whoever started the node left open for children.
func keepFiles() { _ = unix.CloseRange(3, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC) }
