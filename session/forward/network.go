package forward

import (
	"context"
	"io"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

// dialTimeout bounds resolving a name and connecting to it.
const dialTimeout = 15 * time.Second

// Network is a machine's network as port forwards may use it, including the overlay, which is the
// mesh's WireGuard network. A forward connects as the node, so it must not reach the ports that
// trust the node: the mesh's own services trust its address, and the web console its OS user. The
// zero Network has no overlay and reserves no ports.
type Network struct {
	// InOverlay reports whether an address is in the mesh. DialOverlay connects to such addresses.
	InOverlay   func(netip.Addr) bool
	DialOverlay func(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error)
	// Routed reports whether an address is behind a gateway. DialOverlay connects to these too.
	Routed func(netip.Addr) bool
	// Resolve returns the addresses of a name in the mesh's domain, in the order to try them. The
	// system's resolver is used only for other names.
	Resolve func(name string) (addrs []netip.Addr, isMeshName bool)
	// MeshPorts are reserved on every overlay address, ConsolePort on loopback.
	MeshPorts   []uint16
	ConsolePort uint16
	// HostFiles lets PAM see the files as process 1 does, when it is asked about a forward's user.
	HostFiles bool
}

func (n Network) inOverlay(a netip.Addr) bool { return n.InOverlay != nil && n.InOverlay(a) }

func (n Network) isTunnelled(a netip.Addr) bool {
	return n.inOverlay(a) || (n.Routed != nil && n.Routed(a))
}

func (n Network) isReserved(udp bool, ip netip.Addr, port uint16) bool {
	ip = ip.Unmap().WithZone("")
	if ip.IsLoopback() || ip.IsUnspecified() { // connecting to either reaches this machine
		return !udp && port != 0 && port == n.ConsolePort
	}
	return slices.Contains(n.MeshPorts, port) && n.inOverlay(ip)
}

// Check returns Reserved if a is a reserved port, as far as that is known without resolving a name.
func (n Network) Check(udp bool, a Address) error {
	ip, _ := netip.ParseAddr(a.Host)
	if a.Host == Localhost || a.Host == AllAddresses {
		ip = netip.IPv6Loopback()
	}
	if ip.IsValid() && n.isReserved(udp, ip, a.Port) {
		return Reserved
	}
	return nil
}

// Dial connects to a target. For UDP it returns a stream of length-prefixed datagrams. The errors
// are Failures.
func (n Network) Dial(ctx context.Context, udp bool, to Address) (io.ReadWriteCloser, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()

	c, err := n.dialSocket(ctx, udp, to)
	switch {
	case err != nil:
		return nil, FailureOf(err)
	case udp:
		return connectedFlow(c), nil
	}
	return c, nil
}

func (n Network) dialSocket(ctx context.Context, udp bool, to Address) (net.Conn, error) {
	if err := n.Check(udp, to); err != nil {
		return nil, err
	}

	if ip, err := netip.ParseAddr(to.Host); err == nil && n.isTunnelled(ip.Unmap()) {
		return n.DialOverlay(ctx, Protocol(udp), netip.AddrPortFrom(ip, to.Port))
	}
	if n.Resolve != nil {
		if addrs, isMeshName := n.Resolve(to.Host); isMeshName {
			return n.dialAny(ctx, udp, addrs, to.Port)
		}
	}

	// Control sees each address that the name resolves to, just before it is used.
	d := net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		at, err := netip.ParseAddrPort(address)
		if err != nil || n.isReserved(udp, at.Addr(), at.Port()) {
			return Reserved
		}
		return nil
	}}

	if udp {
		// UDP cannot tell on which address a server listens, and IPv4 is the likelier.
		if c, err := d.DialContext(ctx, "udp4", to.String()); err == nil {
			return c, nil
		}
	}
	return d.DialContext(ctx, Protocol(udp), to.String())
}

// dialAny tries the addresses of a mesh name in turn. It never connects outside the tunnel.
func (n Network) dialAny(ctx context.Context, udp bool, addrs []netip.Addr, port uint16) (c net.Conn, err error) {
	err = UnknownHost
	for _, a := range addrs {
		if !n.isTunnelled(a) {
			return nil, Unreachable
		}
		if c, err = n.dialSocket(ctx, udp, Address{Host: a.String(), Port: port}); err == nil {
			break
		}
	}
	return c, err
}
