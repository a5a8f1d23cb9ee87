//go:build unix

package engine

import "syscall"

// errAddrInUse is the operating system's error for binding a port that is taken.
const errAddrInUse = syscall.EADDRINUSE
