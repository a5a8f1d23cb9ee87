package forward

import "golang.org/x/sys/windows"

// This system's numbers for the socket errors that a forward tells apart.
const (
	errRefused   = windows.WSAECONNREFUSED
	errInUse     = windows.WSAEADDRINUSE
	errNotLocal  = windows.WSAEADDRNOTAVAIL
	errNoNetwork = windows.WSAENETUNREACH
	errNoHost    = windows.WSAEHOSTUNREACH
)
