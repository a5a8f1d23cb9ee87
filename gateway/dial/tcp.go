package dial

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
)

// AnswersTCP reports whether a host accepts or refuses a connection before ctx ends. Either shows
// that the host is up.
func AnswersTCP(ctx context.Context, to netip.AddrPort) bool {
	const refusedOnWindows = syscall.Errno(10061) // WSAECONNREFUSED
	c, err := new(net.Dialer).DialContext(ctx, "tcp", to.String())
	if err != nil {
		return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, refusedOnWindows)
	}
	c.Close()
	return true
}
