//go:build unix

package platform

import "syscall"

// OpenFiles returns how many files and sockets this process may have open, or 0 if that is unknown.
// Go raises this to the hard limit at start-up.
func OpenFiles() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return uint64(limit.Cur)
}
