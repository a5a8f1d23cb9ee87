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

// ErrNotServed means that this gateway does not forward to the address.
var ErrNotServed = errors.New("this gateway does not serve that address")

// Dialer connects to the LANs of a gateway, and to the internet if the gateway is an exit.
type Dialer struct {
	// Plan returns the gateway's current plan.
	Plan func() gateway.Plan
	// If Loopback is set, the Dialer dials only loopback addresses. Otherwise it never dials them.
	Loopback bool
}

// InLAN reports whether a is in the real or the virtual prefix of one of the routes.
func (d Dialer) InLAN(a netip.Addr) bool { return lanAddress(d.Plan(), a).IsValid() }

// lanAddress returns the real LAN address for a dialled address, which may be virtual. It returns
// the zero Addr if no route contains the address.
func lanAddress(p gateway.Plan, dialled netip.Addr) netip.Addr {
	for _, r := range p.Routes {
		if r.Virtual.Contains(dialled) || r.Prefix.Contains(dialled) {
			return gateway.Translate(dialled, r.Prefix)
		}
	}
	return netip.Addr{}
}

// Dial connects over "tcp" or "udp".
func (d Dialer) Dial(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error) {
	a, err := d.resolveTarget(to.Addr())
	if err != nil {
		return nil, err
	}
	var system net.Dialer
	return system.DialContext(ctx, network, netip.AddrPortFrom(a, to.Port()).String())
}

// Ping sends one echo request and waits for the reply.
func (d Dialer) Ping(ctx context.Context, to netip.Addr) error {
	a, err := d.resolveTarget(to)
	if err != nil {
		return err
	}
	return Ping(ctx, a)
}

// resolveTarget returns the address to connect to for a dialled address, or ErrNotServed.
func (d Dialer) resolveTarget(dialled netip.Addr) (netip.Addr, error) {
	p := d.Plan()
	a := lanAddress(p, dialled)
	// An address outside the LANs is dialled as it is if the exit covers it, unless it is in a
	// network that this machine is attached to.
	if !a.IsValid() && slices.ContainsFunc(p.Exit, func(r netip.Prefix) bool { return r.Contains(dialled) }) && !isAttached(dialled) {
		a = dialled
	}

	if !a.IsValid() || a.IsUnspecified() || a.IsLoopback() != d.Loopback {
		return netip.Addr{}, fmt.Errorf("%s: %w", dialled, ErrNotServed)
	}
	return a, nil
}

// IsOwn reports whether a is an address of this machine, and returns true if it cannot tell. A
// connection to such an address would pass the machine's firewall as a local one, and no grant on a
// host allows that.
func IsOwn(a netip.Addr) bool {
	own, err := net.InterfaceAddrs()
	return err != nil || slices.ContainsFunc(own, func(o net.Addr) bool {
		n, ok := o.(*net.IPNet)
		return ok && n.IP.Equal(a.AsSlice())
	})
}

// isAttached reports whether a belongs to this machine or to a directly attached network, and
// returns true if it cannot tell. An exit must not give access to such an address, even a public
// one. The IPv4 network of the uplink is an exception: it belongs to the provider, and counts as
// the internet.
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

// uplinkAddress returns the IPv4 source address of the default route, or the zero Addr. Connecting
// a UDP socket looks the route up and sends nothing.
func uplinkAddress() netip.Addr {
	exampleAddr := netip.MustParseAddrPort("192.0.2.1:9") // RFC 5737
	c, err := net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(exampleAddr))
	if err != nil {
		return netip.Addr{}
	}
	defer c.Close()

	from, _ := netip.ParseAddrPort(c.LocalAddr().String())
	return from.Addr()
}
