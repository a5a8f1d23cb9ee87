package engine

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"

	"github.com/jsimonetti/rtnetlink"
	"golang.org/x/sys/unix"
	"tailscale.com/wgengine/router"
)

const (
	// routeMetric lets any route that the system has for the same prefix
	// win: a branch's 192.168.1.0/24 must not take away the LAN one sits in.
	routeMetric = 4180
	// routeProtocol marks our routes in "ip route" (proto 141). Numbers from
	// 4 to 254 are free for routing programs (rtnetlink(7)).
	routeProtocol = 141
)

// linkRouter gives the TUN device its addresses and routes by netlink. It
// never touches a default route, marks, the firewall or name resolution, and so
// does not collide with an installed Tailscale or WireGuard.
//
// Other programs take away what it has set: they switch IPv6 off and on, or
// the device. restore gives it back.
type linkRouter struct {
	name  string
	index uint32

	mu     sync.Mutex // guards the following
	nl     *rtnetlink.Conn
	addrs  []netip.Prefix // what the device is to have
	routes []tableRoute
	// remote is what lies behind gateways; the rest is what became of it.
	remote  remote
	routed  []tableRoute
	rules   []rule
	hidden  []netip.Prefix
	refused error
}

func newLinkRouter(device string) (*linkRouter, error) {
	ifc, err := net.InterfaceByName(device)
	if err != nil {
		return nil, fmt.Errorf("find device %s: %w", device, err)
	}
	nl, err := rtnetlink.Dial(nil)
	if err != nil {
		return nil, fmt.Errorf("open netlink: %w", err)
	}
	return &linkRouter{name: device, index: uint32(ifc.Index), nl: nl}, nil
}

// try finds out whether the device takes an IPv6 address, without which no
// peer reaches this machine. The one it tries leads nowhere (RFC 6666).
func (r *linkRouter) try() error {
	p := netip.MustParsePrefix("100::1/128")
	if err := r.addAddr(p); err != nil {
		return r.explain(err)
	}
	return r.delAddr(p)
}

// explain says why the device takes no address.
func (r *linkRouter) explain(err error) error {
	if _, missing := os.Stat("/proc/sys/net/ipv6"); missing != nil || errors.Is(err, unix.EACCES) {
		return fmt.Errorf("IPv6 is switched off for the network device %s (sysctl net.ipv6.conf.all.disable_ipv6)", r.name)
	}
	return fmt.Errorf("the network device %s takes no IPv6 address: %w", r.name, err)
}

// Up raises the device; CreateTUN has set its MTU.
func (r *linkRouter) Up() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sweepRules()
	return r.up()
}

func (r *linkRouter) up() error {
	err := r.nl.Link.Set(&rtnetlink.LinkMessage{Index: r.index, Flags: unix.IFF_UP, Change: unix.IFF_UP})
	if err != nil {
		return fmt.Errorf("raise device %s: %w", r.name, err)
	}
	return nil
}

// Set makes the device have just these addresses and routes; nil is none.
// What fails is reported, and tried again by restore.
func (r *linkRouter) Set(cfg *router.Config) error {
	if cfg == nil {
		cfg = &router.Config{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var routes []tableRoute
	for _, p := range cfg.Routes {
		routes = append(routes, tableRoute{p, unix.RT_TABLE_MAIN})
	}
	// Routes need the addresses to go by, and are the first to go.
	err := errors.Join(
		dropOthers("route", r.routes, routes, r.delRoute),
		dropOthers("address", r.addrs, cfg.LocalAddrs, r.delAddr),
	)
	r.addrs = slices.Clone(cfg.LocalAddrs)
	r.routes = routes
	_, missing := r.add()
	return errors.Join(err, missing)
}

// Close takes all back; the device itself goes when the tunnel closes it.
func (r *linkRouter) Close() error {
	return errors.Join(r.setRemote(remote{}), r.Set(nil), r.nl.Close())
}

// restore raises the device and adds what it lacks. It tells how much that
// was, and why something is missing still.
func (r *linkRouter) restore() (added int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.up(); err != nil {
		return 0, err
	}
	if added, err = r.add(); !errors.Is(err, unix.EACCES) {
		return added, err
	}
	// IPv6 was switched off for all devices. Through this one go packets of the
	// mesh alone, and without it nobody gets in to help.
	if r.enableIPv6() != nil {
		return added, r.explain(err)
	}
	more, err := r.add()
	return added + more, err
}

// enableIPv6 switches IPv6 on for this device. /proc/sys is read-only for the service, which therefore
// uses the host's mount of it. Either mount shows the network namespace of the writer.
func (r *linkRouter) enableIPv6() error {
	setting := "/proc/sys/net/ipv6/conf/" + r.name + "/disable_ipv6"
	err := os.WriteFile(setting, []byte("0"), 0)
	if errors.Is(err, unix.EROFS) {
		return os.WriteFile("/proc/1/root"+setting, []byte("0"), 0)
	}
	return err
}

// add gives the device what it does not have.
func (r *linkRouter) add() (added int, err error) {
	addrs, noAddr := addAll("address", r.addrs, r.addAddr)
	routes, noRoute := addAll("route", r.routes, r.addRoute)
	return addrs + routes, errors.Join(noAddr, noRoute, r.routeRemote())
}

// addAll counts what was missing, and reports the first that still is.
func addAll[T any](what string, want []T, add func(T) error) (added int, first error) {
	for _, one := range want {
		switch err := add(one); {
		case err == nil:
			added++
		case first == nil && !errors.Is(err, unix.EEXIST):
			first = fmt.Errorf("add %s %v: %w", what, one, err)
		}
	}
	return added, first
}

func dropOthers[T comparable](what string, have, want []T, drop func(T) error) (first error) {
	keep := make(map[T]bool, len(want))
	for _, one := range want {
		keep[one] = true
	}
	for _, one := range have {
		if keep[one] {
			continue
		}
		err := drop(one)
		gone := errors.Is(err, unix.ESRCH) || errors.Is(err, unix.EADDRNOTAVAIL) || errors.Is(err, unix.ENODEV) || errors.Is(err, unix.ENOENT)
		if first == nil && err != nil && !gone {
			first = fmt.Errorf("remove %s %v: %w", what, one, err)
		}
	}
	return first
}

func (r *linkRouter) addAddr(p netip.Prefix) error { return r.nl.Address.New(r.address(p)) }
func (r *linkRouter) delAddr(p netip.Prefix) error { return r.nl.Address.Delete(r.address(p)) }
func (r *linkRouter) addRoute(t tableRoute) error {
	if t.to.Bits() == 0 {
		return errors.New("a default route is never set")
	}
	return r.nl.Route.Add(r.route(t))
}
func (r *linkRouter) delRoute(t tableRoute) error { return r.nl.Route.Delete(r.route(t)) }

func (r *linkRouter) address(p netip.Prefix) *rtnetlink.AddressMessage {
	m := &rtnetlink.AddressMessage{
		Family:       familyOf(p.Addr()),
		PrefixLength: uint8(p.Bits()),
		Index:        r.index,
		Attributes:   &rtnetlink.AddressAttributes{Address: p.Addr().AsSlice()},
	}
	if p.Addr().Is4() {
		m.Attributes.Local = p.Addr().AsSlice()
	} else {
		// Nobody else can have it, and until the kernel has made sure of
		// that nothing can listen on it.
		m.Attributes.Flags = unix.IFA_F_NODAD
	}
	return m
}

func (r *linkRouter) route(t tableRoute) *rtnetlink.RouteMessage {
	p := t.to
	// Not of scope link: the kernel would look for a new network's router in the tunnel.
	return &rtnetlink.RouteMessage{
		Family:    familyOf(p.Addr()),
		DstLength: uint8(p.Bits()),
		Protocol:  routeProtocol,
		Type:      unix.RTN_UNICAST,
		Attributes: rtnetlink.RouteAttributes{
			Dst: p.Masked().Addr().AsSlice(), OutIface: r.index, Priority: routeMetric, Table: t.table,
		},
	}
}

func familyOf(a netip.Addr) uint8 {
	if a.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}
