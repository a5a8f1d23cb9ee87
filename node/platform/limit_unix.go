//go:build unix

package platform

import "syscall"

// OpenFiles is how many files and sockets this process may have open, or 0 where that is not
// known. Go raises it to the hard limit at the start.
func OpenFiles() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return uint64(limit.Cur)
}
