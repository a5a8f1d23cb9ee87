//go:build unix

package forward

import "syscall"

const (
	errRefused   = syscall.ECONNREFUSED
	errInUse     = syscall.EADDRINUSE
	errNotLocal  = syscall.EADDRNOTAVAIL
	errNoNetwork = syscall.ENETUNREACH
	errNoHost    = syscall.EHOSTUNREACH
)
