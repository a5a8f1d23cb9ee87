package dial

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"warren/gateway"
)

// ErrNotServed is an address that this gateway does not forward to.
var ErrNotServed = errors.New("this gateway does not serve that address")

// Dialer connects to the LANs of a gateway, and to the internet where it is an exit.
type Dialer struct {
	// Plan gives the one in force.
	Plan func() gateway.Plan
	// Loopback keeps it on this machine. Without, it never dials loopback.
	Loopback bool
}

// Dial connects over "tcp" or "udp".
func (d Dialer) Dial(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error) {
	a, err := d.target(to.Addr())
	if err != nil {
		return nil, err
	}
	var system net.Dialer
	return system.DialContext(ctx, network, netip.AddrPortFrom(a, to.Port()).String())
}

// Ping waits for the answer to one echo request.
func (d Dialer) Ping(ctx context.Context, to netip.Addr) error {
	a, err := d.target(to)
	if err != nil {
		return err
	}
	return Ping(ctx, a)
}

func (d Dialer) target(dialled netip.Addr) (netip.Addr, error) {
	p, a := d.Plan(), netip.Addr{}
	for _, r := range p.Routes {
		if r.Virtual.Contains(dialled) || r.Prefix.Contains(dialled) {
			a = gateway.Translate(dialled, r.Prefix)
		}
	}
	if !a.IsValid() && slices.ContainsFunc(p.Exit, func(r netip.Prefix) bool { return r.Contains(dialled) }) && !IsOwn(dialled) {
		a = dialled
	}
	if !a.IsValid() || a.IsUnspecified() || a.IsLoopback() != d.Loopback {
		return netip.Addr{}, fmt.Errorf("%s: %w", dialled, ErrNotServed)
	}
	return a, nil
}

// IsOwn reports whether a may be an address of this machine. A connection to it
// would pass the machine's firewall as a local one, which no grant on an exit or a
// host allows.
func IsOwn(a netip.Addr) bool {
	own, err := net.InterfaceAddrs()
	return err != nil || slices.ContainsFunc(own, func(o net.Addr) bool {
		n, ok := o.(*net.IPNet)
		return ok && n.IP.Equal(a.AsSlice())
	})
}
