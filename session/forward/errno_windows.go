package forward

import "golang.org/x/sys/windows"

const (
	errRefused   = windows.WSAECONNREFUSED
	errInUse     = windows.WSAEADDRINUSE
	errNotLocal  = windows.WSAEADDRNOTAVAIL
	errNoNetwork = windows.WSAENETUNREACH
	errNoHost    = windows.WSAEHOSTUNREACH
)
