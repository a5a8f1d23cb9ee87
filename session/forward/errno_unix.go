//go:build unix

package forward

import "syscall"

// This system's numbers for the socket errors that a forward tells apart.
const (
	errRefused   = syscall.ECONNREFUSED
	errInUse     = syscall.EADDRINUSE
	errNotLocal  = syscall.EADDRNOTAVAIL
	errNoNetwork = syscall.ENETUNREACH
	errNoHost    = syscall.EHOSTUNREACH
)
