//go:build !unix

package platform

// OpenFiles is 0 here: there is no such limit.
func OpenFiles() uint64 { return 0 }
