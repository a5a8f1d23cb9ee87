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

// Dialer connects to the host of one source, or to the addresses of its subnet, on any port.
// It refuses all else, and metadata addresses whatever a name resolves to.
type Dialer struct {
	target source.Target
	hosts  []string
	last   atomic.Pointer[[2]netip.Addr]
}

// DialContext is as that of net.Dialer. TCP falls back from IPv6 to IPv4. UDP cannot tell
// that IPv6 is broken, so it prefers IPv4.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if err := d.Allows(host); err != nil {
		return nil, err
	}
	dialer := net.Dialer{KeepAlive: -1, FallbackDelay: 250 * time.Millisecond, Control: destination.Control}
	var conn net.Conn
	if network == "udp" {
		conn, _ = dialer.DialContext(ctx, "udp4", address) // the second attempt says what is wrong
	}
	if conn == nil {
		conn, err = dialer.DialContext(ctx, network, address)
	}
	if err == nil {
		d.Note(AddressOf(conn.LocalAddr()), AddressOf(conn.RemoteAddr()))
	}
	return conn, err
}

// Connect is DialContext for a connection that fails with a timeout once ctx has ended.
func (d *Dialer) Connect(ctx context.Context, network, address string) (_ net.Conn, hangUp func(), _ error) {
	conn, err := d.DialContext(ctx, network, address)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) }) // it may be closed by then
	return conn, func() {
		stop()
		conn.Close()
	}, nil
}

// Allows refuses a host that the source does not name.
func (d *Dialer) Allows(host string) error {
	named := func(h string) bool { return strings.EqualFold(host, h) }
	if a, err := netip.ParseAddr(host); host == "" || !named(d.target.Host) && !slices.ContainsFunc(d.hosts, named) && (err != nil || !d.target.Subnet.Contains(a)) {
		return fmt.Errorf("%.80q is not the host that the source names", host)
	}
	return destination.CheckHost(host)
}

// Resolve gives the addresses of the source's host, IPv4 first, for a kind that opens its own
// socket. Such a kind calls Note.
func (d *Dialer) Resolve(ctx context.Context) (out []netip.Addr, _ error) {
	all, err := net.DefaultResolver.LookupNetIP(ctx, "ip", d.target.Host)
	var v6 []netip.Addr
	for _, a := range all {
		if err := destination.CheckHost(a.String()); err != nil {
			return nil, err
		}
		if a = a.Unmap(); a.Is4() {
			out = append(out, a)
		} else {
			v6 = append(v6, a)
		}
	}
	return append(out, v6...), err
}

// Note records the two ends of a connection.
func (d *Dialer) Note(local, remote netip.Addr) { d.last.Store(&[2]netip.Addr{local, remote}) }

// Last gives the two ends of the last connection; they are invalid before the first.
func (d *Dialer) Last() (local, remote netip.Addr) {
	if ends := d.last.Load(); ends != nil {
		return ends[0], ends[1]
	}
	return local, remote
}

// AddressOf is the IP address of one end of a connection.
func AddressOf(a net.Addr) netip.Addr {
	parsed, _ := netip.ParseAddrPort(a.String())
	return parsed.Addr().Unmap()
}
