package lan

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sync/errgroup"

	"warren/internal/retry"
)

// LAN announcements go to an administratively scoped IPv4 group (RFC 2365, section 6.1: local
// scope) and a transient link-local IPv6 group (RFC 4291, section 2.7). Both addresses spell as
// much of "warren" in ASCII as fits.
const (
	Group4 = "239.255.119.97"
	Group6 = "ff12::7761:7272:656e"
	Port   = 41824
)

// writeTimeout bounds a write to a socket whose buffer is full.
const writeTimeout = time.Second

// multicastTransport sends and receives announcements on the machine's real network interfaces.
type multicastTransport struct {
	isOverlay  func(netip.Addr) bool
	log        *slog.Logger
	groups     []*group
	interfaces interfaceCache

	mu     sync.Mutex
	onlink []netip.Prefix // the subnets of the joined interfaces
}

// group is the IPv4 or the IPv6 multicast group, with its socket.
type group struct {
	conn    *net.UDPConn
	addr    netip.AddrPort
	options interface {
		JoinGroup(*net.Interface, net.Addr) error
		LeaveGroup(*net.Interface, net.Addr) error
		SetMulticastInterface(*net.Interface) error
	}
	joined []net.Interface
}

// openGroups opens a socket for each IP family that this machine supports. Listening on a group's
// address makes package net share the port, so that several nodes on one machine all receive.
func openGroups(isOverlay func(netip.Addr) bool, log *slog.Logger) *multicastTransport {
	t := &multicastTransport{isOverlay: isOverlay, log: log}
	for _, open := range []func() (*group, error){openGroup4, openGroup6} {
		grp, err := open()
		if err != nil {
			log.Warn("multicast is not to be had", "err", err)
			continue
		}
		t.groups = append(t.groups, grp)
	}
	return t
}

func openGroup4() (*group, error) {
	grp, err := listenOnGroup("udp4", Group4)
	if err != nil {
		return nil, err
	}

	p := ipv4.NewPacketConn(grp.conn)
	grp.options = p
	return grp, grp.closeOnError(p.SetMulticastTTL(1), p.SetMulticastLoopback(true))
}

func openGroup6() (*group, error) {
	grp, err := listenOnGroup("udp6", Group6)
	if err != nil {
		return nil, err
	}

	p := ipv6.NewPacketConn(grp.conn)
	grp.options = p
	return grp, grp.closeOnError(p.SetMulticastHopLimit(1), p.SetMulticastLoopback(true))
}

func listenOnGroup(network, address string) (*group, error) {
	at := netip.AddrPortFrom(netip.MustParseAddr(address), Port)
	var lc net.ListenConfig
	c, err := lc.ListenPacket(context.Background(), network, at.String())
	if err != nil {
		return nil, err
	}

	conn, ok := c.(*net.UDPConn)
	if !ok {
		return nil, errors.Join(errors.ErrUnsupported, c.Close())
	}
	return &group{conn: conn, addr: at}, nil
}

func (grp *group) closeOnError(errs ...error) error {
	err := errors.Join(errs...)
	if err != nil {
		err = errors.Join(err, grp.conn.Close())
	}
	return err
}

// rescanInterfaces joins the groups on new interfaces, and reports whether there were any.
func (t *multicastTransport) rescanInterfaces() bool {
	all, err := net.Interfaces()
	if err != nil {
		t.log.Warn("listed no interfaces", "err", err)
		return false
	}
	if addrs, err := net.InterfaceAddrs(); err == nil && t.interfaces.canSkipScan(fmt.Sprint(all, addrs)) {
		return false
	}

	var usable []net.Interface
	var onlink []netip.Prefix
	for _, ifi := range all {
		if prefixes := t.lanPrefixes(ifi); len(prefixes) > 0 {
			usable = append(usable, ifi)
			onlink = append(onlink, prefixes...)
		}
	}

	t.mu.Lock()
	t.onlink = onlink
	t.mu.Unlock()

	joinedNew := false
	for _, grp := range t.groups {
		joinedNew = grp.syncMemberships(usable, t.log) || joinedNew
	}
	return joinedNew
}

// interfaceCache lets most rescans skip listing each interface's addresses. For each such call the
// system lists the addresses of all interfaces, which takes milliseconds on Windows.
type interfaceCache struct {
	last    string
	skipped int
}

// canSkipScan reports whether the description of the interfaces is unchanged. Every fourth call
// returns false anyway, so that a group that could not be joined is tried again.
func (c *interfaceCache) canSkipScan(current string) bool {
	if current == c.last && c.skipped < 3 {
		c.skipped++
		return true
	}

	*c = interfaceCache{last: current}
	return false
}

// lanPrefixes returns an interface's subnets if announcements should be sent on it. That excludes
// the overlay's device, and point-to-point interfaces, which lead to no LAN.
func (t *multicastTransport) lanPrefixes(ifi net.Interface) []netip.Prefix {
	const wanted, unwanted = net.FlagUp | net.FlagMulticast, net.FlagLoopback | net.FlagPointToPoint
	if ifi.Flags&wanted != wanted || ifi.Flags&unwanted != 0 {
		return nil
	}
	addrs, err := ifi.Addrs()
	if err != nil {
		return nil
	}

	var out []netip.Prefix
	for _, a := range addrs {
		p, err := netip.ParsePrefix(a.String())
		if err != nil {
			continue
		}
		if t.isOverlay(p.Addr()) {
			return nil
		}
		out = append(out, p.Masked())
	}
	return out
}

// syncMemberships joins the group on the usable interfaces and leaves it on all others. It reports
// whether it joined on a new interface.
func (grp *group) syncMemberships(usable []net.Interface, log *slog.Logger) bool {
	grp.joined = slices.DeleteFunc(grp.joined, func(old net.Interface) bool {
		gone := !slices.ContainsFunc(usable, func(current net.Interface) bool { return sameInterface(old, current) })
		if gone {
			// This fails if the interface itself is gone, but then the kernel has left the group.
			_ = grp.options.LeaveGroup(&old, grp.udpAddr())
		}
		return gone
	})

	joinedNew := false
	for _, ifi := range usable {
		if slices.ContainsFunc(grp.joined, func(old net.Interface) bool { return sameInterface(old, ifi) }) {
			continue
		}
		if err := grp.options.JoinGroup(&ifi, grp.udpAddr()); err != nil {
			log.Debug("did not join", "group", grp.addr, "interface", ifi.Name, "err", err)
			continue
		}
		grp.joined = append(grp.joined, ifi)
		joinedNew = true
	}
	return joinedNew
}

func sameInterface(a, b net.Interface) bool { return a.Index == b.Index && a.Name == b.Name }

func (grp *group) udpAddr() *net.UDPAddr { return net.UDPAddrFromAddrPort(grp.addr) }

// send multicasts a datagram to both groups on every joined interface.
func (t *multicastTransport) send(datagram []byte) {
	for _, grp := range t.groups {
		for _, ifi := range grp.joined {
			err := grp.options.SetMulticastInterface(&ifi)
			if err == nil {
				_ = grp.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
				_, err = grp.conn.WriteToUDPAddrPort(datagram, grp.addr)
			}
			if err != nil {
				t.log.Debug("did not call", "group", grp.addr, "interface", ifi.Name, "err", err)
			}
		}
	}
}

// sendTo sends a datagram to one machine, from the groups' port to the same port.
func (t *multicastTransport) sendTo(to netip.Addr, datagram []byte) {
	for _, grp := range t.groups {
		if grp.addr.Addr().Is4() != to.Is4() {
			continue
		}

		_ = grp.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
		if _, err := grp.conn.WriteToUDPAddrPort(datagram, netip.AddrPortFrom(to, Port)); err != nil {
			t.log.Debug("did not call", "err", err)
		}
	}
}

// receive passes datagrams from on-link sources to handle, until ctx ends.
func (t *multicastTransport) receive(ctx context.Context, handle func(netip.Addr, []byte)) error {
	var readers errgroup.Group
	for _, grp := range t.groups {
		readers.Go(func() error {
			defer grp.conn.Close()
			defer context.AfterFunc(ctx, func() { _ = grp.conn.SetReadDeadline(time.Now()) })()

			buf := make([]byte, 64<<10) // a truncated datagram is an error on some systems
			for {
				n, from, err := grp.conn.ReadFromUDPAddrPort(buf)
				switch {
				case ctx.Err() != nil:
					return nil
				case err != nil:
					// The system could not deliver one datagram, but the socket is still usable.
					t.log.Debug("read nothing", "group", grp.addr, "err", err)
					if !retry.Pause(ctx, 100*time.Millisecond) { // do not spin if the socket has failed for good
						return nil
					}
				case n <= MaxDatagram && t.isOnLink(from.Addr()):
					handle(from.Addr().Unmap().WithZone(""), buf[:n])
				}
			}
		})
	}
	return readers.Wait()
}

// isOnLink reports whether a source address is in one of this machine's subnets. A datagram from
// anywhere else cannot be a LAN announcement.
func (t *multicastTransport) isOnLink(a netip.Addr) bool {
	a = a.Unmap()
	if a.IsLinkLocalUnicast() {
		return true
	}

	a = a.WithZone("")
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.onlink, func(p netip.Prefix) bool { return p.Contains(a) })
}
