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

// InLAN reports whether an address is in one of the routes, by either of its prefixes.
func (d Dialer) InLAN(a netip.Addr) bool { return inLAN(d.Plan(), a).IsValid() }

// inLAN returns the LAN's own address for one that was dialled, or the zero Addr.
func inLAN(p gateway.Plan, dialled netip.Addr) netip.Addr {
	for _, r := range p.Routes {
		if r.Virtual.Contains(dialled) || r.Prefix.Contains(dialled) {
			return gateway.Translate(dialled, r.Prefix)
		}
	}
	return netip.Addr{}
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
	p := d.Plan()
	a := inLAN(p, dialled)
	if !a.IsValid() && slices.ContainsFunc(p.Exit, func(r netip.Prefix) bool { return r.Contains(dialled) }) && !isAttached(dialled) {
		a = dialled
	}
	if !a.IsValid() || a.IsUnspecified() || a.IsLoopback() != d.Loopback {
		return netip.Addr{}, fmt.Errorf("%s: %w", dialled, ErrNotServed)
	}
	return a, nil
}

// IsOwn reports whether a may be an address of this machine. A connection to it
// would pass the machine's firewall as a local one, which no grant on a host allows.
func IsOwn(a netip.Addr) bool {
	own, err := net.InterfaceAddrs()
	return err != nil || slices.ContainsFunc(own, func(o net.Addr) bool {
		n, ok := o.(*net.IPNet)
		return ok && n.IP.Equal(a.AsSlice())
	})
}

// isAttached reports whether a may be this machine or a host beside it, which an exit
// must not open even where its address is public. An uplink's IPv4 network is the
// provider's, and counts as the internet.
func isAttached(a netip.Addr) bool {
	const lanBits6 = 64 // DHCPv6 gives an address as a /128
	own, err := net.InterfaceAddrs()
	return err != nil || slices.ContainsFunc(own, func(o net.Addr) bool {
		p, _ := netip.ParsePrefix(o.String())
		if p.Addr().Is6() {
			return netip.PrefixFrom(p.Addr(), min(p.Bits(), lanBits6)).Contains(a)
		}
		return p.Addr() == a || p.Contains(a) && p.Addr() != uplinkAddress()
	})
}

// uplinkAddress is the IPv4 source of the default route, or the zero Addr. Connecting a
// UDP socket looks the route up and sends nothing.
func uplinkAddress() netip.Addr {
	nowhere := netip.MustParseAddrPort("192.0.2.1:9") // RFC 5737
	c, err := net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(nowhere))
	if err != nil {
		return netip.Addr{}
	}
	defer c.Close()
	from, _ := netip.ParseAddrPort(c.LocalAddr().String())
	return from.Addr()
}
