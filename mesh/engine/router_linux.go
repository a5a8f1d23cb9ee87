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
	// routeMetric is high, so that any route that the system has for the same prefix wins. A
	// branch's 192.168.1.0/24 must not hide the machine's own LAN.
	routeMetric = 4180
	// routeProtocol marks our routes in "ip route" (proto 141). Numbers from
	// 4 to 254 are free for routing programs (rtnetlink(7)).
	routeProtocol = 141
)

// linkRouter gives the TUN device its addresses and routes by netlink. It
// never touches a default route, marks, the firewall or name resolution, and so
// does not collide with an installed Tailscale or WireGuard.
//
// Other programs can remove these settings, by switching IPv6 or the device off and on.
// restoreDevice sets them again.
type linkRouter struct {
	name  string
	index uint32

	mu     sync.Mutex // guards the following
	nl     *rtnetlink.Conn
	addrs  []netip.Prefix // the desired addresses of the device
	routes []tableRoute
	// remote lists the desired routes to peers and to networks behind gateways. The fields after it
	// hold the outcome of applying it, which routeRemote does.
	remote    remoteConfig
	routed    []tableRoute   // the routes that were set for remote
	rules     []rule         // the policy routing rules ("ip rule") for those routes
	hidden    []netip.Prefix // not routed, because they overlap a local network
	remoteErr error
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

// checkIPv6 checks that the device accepts an IPv6 address, without which no peer can reach this
// machine. It uses an address from the discard prefix (RFC 6666).
func (r *linkRouter) checkIPv6() error {
	p := netip.MustParsePrefix("100::1/128")
	if err := r.addAddr(p); err != nil {
		return r.explainIPv6Error(err)
	}
	return r.delAddr(p)
}

// explainIPv6Error returns an error that says why the device accepts no IPv6 address.
func (r *linkRouter) explainIPv6Error(err error) error {
	if _, statErr := os.Stat("/proc/sys/net/ipv6"); statErr != nil || errors.Is(err, unix.EACCES) {
		return fmt.Errorf("IPv6 is switched off for the network device %s (sysctl net.ipv6.conf.all.disable_ipv6)", r.name)
	}
	return fmt.Errorf("the network device %s takes no IPv6 address: %w", r.name, err)
}

// Up brings the device up; CreateTUN has set its MTU.
func (r *linkRouter) Up() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.removeStaleRules()
	return r.setLinkUp()
}

func (r *linkRouter) setLinkUp() error {
	err := r.nl.Link.Set(&rtnetlink.LinkMessage{Index: r.index, Flags: unix.IFF_UP, Change: unix.IFF_UP})
	if err != nil {
		return fmt.Errorf("raise device %s: %w", r.name, err)
	}
	return nil
}

// Set gives the device exactly the addresses and routes of cfg; nil means none. Failures are
// returned, and restoreDevice retries them.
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

	// Routes depend on the addresses, so they are removed first.
	err := errors.Join(
		removeUnwanted("route", r.routes, routes, r.delRoute),
		removeUnwanted("address", r.addrs, cfg.LocalAddrs, r.delAddr),
	)

	r.addrs = slices.Clone(cfg.LocalAddrs)
	r.routes = routes
	_, addErr := r.addMissing()
	return errors.Join(err, addErr)
}

// Close removes all addresses, routes and rules. The device itself goes when the tunnel closes it.
func (r *linkRouter) Close() error {
	return errors.Join(r.setRemote(remoteConfig{}), r.Set(nil), r.nl.Close())
}

// restoreDevice brings the device up and adds its missing addresses and routes. It returns how many
// it added, and an error if any is still missing.
func (r *linkRouter) restoreDevice() (added int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if err := r.setLinkUp(); err != nil {
		return 0, err
	}
	if added, err = r.addMissing(); !errors.Is(err, unix.EACCES) {
		return added, err
	}

	// EACCES means that IPv6 was switched off for all devices. Enable it for this device, which
	// carries only the mesh's packets, because otherwise no technician can reach the machine.
	if r.enableIPv6() != nil {
		return added, r.explainIPv6Error(err)
	}
	more, err := r.addMissing()
	return added + more, err
}

// enableIPv6 switches IPv6 on for this device. /proc/sys is read-only for the service, which
// therefore uses the host's mount of it. Either mount shows the network namespace of the writer.
func (r *linkRouter) enableIPv6() error {
	setting := "/proc/sys/net/ipv6/conf/" + r.name + "/disable_ipv6"
	err := os.WriteFile(setting, []byte("0"), 0)
	if errors.Is(err, unix.EROFS) {
		return os.WriteFile("/proc/1/root"+setting, []byte("0"), 0)
	}
	return err
}

// addMissing adds the addresses and routes that the device lacks.
func (r *linkRouter) addMissing() (added int, err error) {
	addrs, addrErr := addAll("address", r.addrs, r.addAddr)
	routes, routeErr := addAll("route", r.routes, r.addRoute)
	return addrs + routes, errors.Join(addrErr, routeErr, r.routeRemote())
}

// addAll adds each wanted item. It returns how many did not exist yet, and the first failure.
func addAll[T any](kind string, want []T, add func(T) error) (added int, firstErr error) {
	for _, item := range want {
		switch err := add(item); {
		case err == nil:
			added++
		case firstErr == nil && !errors.Is(err, unix.EEXIST):
			firstErr = fmt.Errorf("add %s %v: %w", kind, item, err)
		}
	}
	return added, firstErr
}

// removeUnwanted removes the items of have that are not in want, and returns the first failure.
func removeUnwanted[T comparable](kind string, have, want []T, drop func(T) error) (firstErr error) {
	keep := make(map[T]bool, len(want))
	for _, item := range want {
		keep[item] = true
	}

	for _, item := range have {
		if keep[item] {
			continue
		}
		err := drop(item)
		if firstErr == nil && err != nil && !isAlreadyGone(err) {
			firstErr = fmt.Errorf("remove %s %v: %w", kind, item, err)
		}
	}
	return firstErr
}

// isAlreadyGone reports whether a removal failed because the item or its device no longer exists.
func isAlreadyGone(err error) bool {
	noRouteOrRule := errors.Is(err, unix.ESRCH) || errors.Is(err, unix.ENOENT)
	return noRouteOrRule || errors.Is(err, unix.EADDRNOTAVAIL) || errors.Is(err, unix.ENODEV)
}

func (r *linkRouter) addAddr(p netip.Prefix) error { return r.nl.Address.New(r.addressMessage(p)) }
func (r *linkRouter) delAddr(p netip.Prefix) error { return r.nl.Address.Delete(r.addressMessage(p)) }

func (r *linkRouter) addRoute(t tableRoute) error {
	if t.to.Bits() == 0 {
		return errors.New("a default route is never set")
	}
	return r.nl.Route.Add(r.routeMessage(t))
}
func (r *linkRouter) delRoute(t tableRoute) error { return r.nl.Route.Delete(r.routeMessage(t)) }

func (r *linkRouter) addressMessage(p netip.Prefix) *rtnetlink.AddressMessage {
	m := &rtnetlink.AddressMessage{
		Family:       familyOf(p.Addr()),
		PrefixLength: uint8(p.Bits()),
		Index:        r.index,
		Attributes:   &rtnetlink.AddressAttributes{Address: p.Addr().AsSlice()},
	}
	if p.Addr().Is4() {
		m.Attributes.Local = p.Addr().AsSlice()
	} else {
		// Skip duplicate address detection. No other machine can have the address, and nothing
		// could listen on it until the detection had finished.
		m.Attributes.Flags = unix.IFA_F_NODAD
	}
	return m
}

func (r *linkRouter) routeMessage(t tableRoute) *rtnetlink.RouteMessage {
	p := t.to
	// The route does not have link scope, or the kernel would look for a new network's router in
	// the tunnel.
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
