//go:build !unix

package platform

// OpenFiles returns 0, because this operating system has no limit on a process's open files.
func OpenFiles() uint64 { return 0 }
