// Package loopback confines a library's sockets to this machine when the library has no option for
// that. The kernel then drops their packets on all other interfaces. It works only on Linux.
package loopback

import "errors"

// ErrUnsupported means that the operation is not implemented for this operating system.
var ErrUnsupported = errors.New("not supported on this system yet")
