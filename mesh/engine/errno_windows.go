package engine

import "golang.org/x/sys/windows"

// errAddrInUse is the operating system's error for binding a port that is taken.
const errAddrInUse = windows.WSAEADDRINUSE
