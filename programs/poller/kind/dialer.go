package kind

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"warren/fleet/source"
	"warren/internal/destination"
)

// Dialer connects to the host of one source, or to the addresses of its subnet, on any port. It
// refuses all other hosts. It also refuses the metadata addresses of clouds, even if an allowed
// name resolves to one.
type Dialer struct {
	target        source.Target
	extraHosts    []string                      // from Kind.Hosts
	lastEndpoints atomic.Pointer[[2]netip.Addr] // the local and the remote address of the last connection
}

// DialContext works like net.Dialer.DialContext. TCP falls back from IPv6 to IPv4. UDP cannot tell
// that IPv6 is broken, so it prefers IPv4.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if err := d.CheckHost(host); err != nil {
		return nil, err
	}

	dialer := net.Dialer{KeepAlive: -1, FallbackDelay: 250 * time.Millisecond, Control: destination.Control}
	var conn net.Conn
	if network == "udp" {
		conn, _ = dialer.DialContext(ctx, "udp4", address) // if this fails, the second attempt returns the error
	}
	if conn == nil {
		conn, err = dialer.DialContext(ctx, network, address)
	}
	if err == nil {
		d.RecordEndpoints(AddressOf(conn.LocalAddr()), AddressOf(conn.RemoteAddr()))
	}
	return conn, err
}

// Connect dials like DialContext. Once ctx has ended, reads and writes on the connection fail with
// a timeout. The caller closes the connection by calling hangUp.
func (d *Dialer) Connect(ctx context.Context, network, address string) (_ net.Conn, hangUp func(), _ error) {
	conn, err := d.DialContext(ctx, network, address)
	if err != nil {
		return nil, nil, err
	}

	// The deadline in the past interrupts reads and writes. Setting it fails only if conn is
	// closed.
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	return conn, func() {
		stop()
		conn.Close()
	}, nil
}

// CheckHost returns an error unless the source names the host and the host may be dialled.
func (d *Dialer) CheckHost(host string) error {
	isHost := func(h string) bool { return strings.EqualFold(host, h) }
	address, err := netip.ParseAddr(host)
	inSubnet := err == nil && d.target.Subnet.Contains(address)
	isNamed := isHost(d.target.Host) || slices.ContainsFunc(d.extraHosts, isHost)
	if host == "" || !(isNamed || inSubnet) {
		return fmt.Errorf("%.80q is not the host that the source names", host)
	}
	return destination.CheckHost(host)
}

// Resolve returns the addresses of the source's host, IPv4 first. It is for kinds that open their
// own socket. Those kinds also have to call RecordEndpoints.
func (d *Dialer) Resolve(ctx context.Context) (v4 []netip.Addr, _ error) {
	all, err := net.DefaultResolver.LookupNetIP(ctx, "ip", d.target.Host)
	var v6 []netip.Addr
	for _, address := range all {
		if err := destination.CheckHost(address.String()); err != nil {
			return nil, err
		}
		if address = address.Unmap(); address.Is4() {
			v4 = append(v4, address)
		} else {
			v6 = append(v6, address)
		}
	}
	return append(v4, v6...), err
}

// RecordEndpoints records the local and the remote address of a connection.
func (d *Dialer) RecordEndpoints(local, remote netip.Addr) {
	d.lastEndpoints.Store(&[2]netip.Addr{local, remote})
}

// LastEndpoints returns the local and the remote address of the last connection. Both are invalid
// before the first connection.
func (d *Dialer) LastEndpoints() (local, remote netip.Addr) {
	if endpoints := d.lastEndpoints.Load(); endpoints != nil {
		return endpoints[0], endpoints[1]
	}
	return local, remote
}

// AddressOf returns the IP address of one end of a connection.
func AddressOf(a net.Addr) netip.Addr {
	parsed, _ := netip.ParseAddrPort(a.String())
	return parsed.Addr().Unmap()
}
