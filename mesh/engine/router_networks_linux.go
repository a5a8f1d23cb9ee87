package engine

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"

	"go4.org/netipx"
	"golang.org/x/sys/unix"
)

const (
	// sharedTable has the LANs that the underlay may lead into as well, exitTable the
	// internet. Rules keep the tunnel's own packets out of both.
	sharedTable, exitTable = 4180, 4181
	// defaultBits is the longest prefix that counts as a default route: VPNs set
	// 0.0.0.0/1 or 2000::/3 for one.
	defaultBits = 7
)

// tableRoute leads a prefix into the device.
type tableRoute struct {
	to    netip.Prefix
	table uint32
}

func (t tableRoute) String() string { return t.to.String() }

func (r *linkRouter) setRemote(want remote) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refused == nil && reflect.DeepEqual(r.remote, want) {
		return nil
	}
	r.remote = want
	return r.routeRemote()
}

func (r *linkRouter) unrouted() ([]netip.Prefix, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.hidden, r.refused
}

// hasRemote tells that the system's other routes and rules matter.
func (r *linkRouter) hasRemote() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.remote.peers)+len(r.remote.lans)+len(r.remote.exit) > 0
}

// routeRemote sets the routes and rules that r.remote needs where the machine is now.
// It adds before it removes, so that no packet slips past in between.
func (r *linkRouter) routeRemote() (err error) {
	defer func() { r.refused = err }()
	routes, err := r.remoteRoutes()
	if err != nil {
		return err
	}
	rules := rulesFor(routes, r.addrs, r.remote)
	_, noRule := addAll("rule", rules, r.addRule)
	if noRule != nil {
		// With only some of the rules the tunnel could be led into itself.
		routes = slices.DeleteFunc(routes, func(t tableRoute) bool {
			return t.table != unix.RT_TABLE_MAIN && !slices.Contains(r.routed, t)
		})
	}
	_, noRoute := addAll("route", routes, r.addRoute)
	err = errors.Join(noRule, noRoute, dropOthers("route", r.routed, routes, r.delRoute), dropOthers("rule", r.rules, rules, r.delRule))
	r.routed = routes
	r.rules = rules
	return err
}

func (r *linkRouter) remoteRoutes() ([]tableRoute, error) {
	routes, err := r.routesToPeers()
	if err != nil {
		return nil, err
	}
	for _, p := range r.remote.exit {
		routes = append(routes, tableRoute{p, exitTable})
	}
	r.hidden = nil
	if len(r.remote.lans) == 0 {
		return routes, nil
	}
	home, err := r.home(defaultBits + 1)
	if err != nil {
		return nil, err
	}
	for _, p := range r.remote.lans {
		switch {
		case home.OverlapsPrefix(p):
			r.hidden = append(r.hidden, p)
		case r.remote.shared[p]:
			routes = append(routes, tableRoute{p, sharedTable})
		default:
			routes = append(routes, tableRoute{p, unix.RT_TABLE_MAIN})
		}
	}
	return routes, nil
}

// routesToPeers leaves out the peers in a network of the machine that is no wider than the mesh's range.
func (r *linkRouter) routesToPeers() (routes []tableRoute, _ error) {
	if len(r.remote.peers) == 0 {
		return nil, nil
	}
	home, err := r.home(r.remote.rangeBits)
	if err != nil {
		return nil, err
	}
	for _, p := range r.remote.peers {
		if !home.ContainsPrefix(p) {
			routes = append(routes, tableRoute{p, unix.RT_TABLE_MAIN})
		}
	}
	return routes, nil
}

// home is what the machine reaches without the tunnel, by routes of at least minBits. Its own
// addresses are among that, by the local table.
func (r *linkRouter) home(minBits int) (*netipx.IPSet, error) {
	all, err := r.nl.Route.List()
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	var home netipx.IPSetBuilder
	for _, route := range all {
		to, ok := netip.AddrFromSlice(route.Attributes.Dst)
		leads := route.Type == unix.RTN_UNICAST || route.Type == unix.RTN_LOCAL
		if ok && leads && int(route.DstLength) >= minBits && route.Attributes.OutIface != r.index {
			home.AddPrefix(netip.PrefixFrom(to, int(route.DstLength)))
		}
	}
	return home.IPSet()
}
