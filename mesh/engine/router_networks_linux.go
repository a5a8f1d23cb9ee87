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

// This file routes three kinds of remote destination into the TUN device: peers, other sites' LANs,
// and the internet behind an exit gateway. A route that may cover underlay addresses, to which the
// encrypted packets themselves go, would cause a loop. Such routes go in separate tables, and
// policy rules ("ip rule") keep the tunnel's own packets out of those.

const (
	// sharedTable has the remote LANs that may also contain underlay addresses.
	sharedTable = 4180
	// exitTable has the internet behind an exit.
	exitTable = 4181
	// defaultBits is the longest prefix that counts as a default route: VPNs set
	// 0.0.0.0/1 or 2000::/3 in place of a default route.
	defaultBits = 7
)

// tableRoute is a route into the TUN device, in a given routing table.
type tableRoute struct {
	to    netip.Prefix
	table uint32
}

func (t tableRoute) String() string { return t.to.String() }

// setRemote routes the given peers and networks behind gateways into the TUN device.
func (r *linkRouter) setRemote(want remoteConfig) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.remoteErr == nil && reflect.DeepEqual(r.remote, want) {
		return nil
	}

	r.remote = want
	return r.routeRemote()
}

// unroutedNetworks returns the remote LANs that a local network hides, and the last routing error.
func (r *linkRouter) unroutedNetworks() ([]netip.Prefix, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.hidden, r.remoteErr
}

// hasRemote reports whether any peer or remote network is to be routed. Only then do the system's
// other routes and rules matter.
func (r *linkRouter) hasRemote() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.remote.peers)+len(r.remote.lans)+len(r.remote.exit) > 0
}

// routeRemote sets the routes and rules that r.remote needs in the machine's current networks.
// It adds before it removes, so that no packet slips past in between.
func (r *linkRouter) routeRemote() (err error) {
	defer func() { r.remoteErr = err }()
	routes, err := r.remoteRoutes()
	if err != nil {
		return err
	}

	rules := rulesFor(routes, r.addrs, r.remote)
	_, ruleErr := addAll("rule", rules, r.addRule)
	if ruleErr != nil {
		// With only some of the rules, new routes could send the tunnel's packets into the tunnel.
		// So add no new route to the separate tables.
		routes = slices.DeleteFunc(routes, func(t tableRoute) bool {
			return t.table != unix.RT_TABLE_MAIN && !slices.Contains(r.routed, t)
		})
	}

	_, routeErr := addAll("route", routes, r.addRoute)
	err = errors.Join(ruleErr, routeErr, removeUnwanted("route", r.routed, routes, r.delRoute), removeUnwanted("rule", r.rules, rules, r.delRule))
	r.routed = routes
	r.rules = rules
	return err
}

// remoteRoutes returns the routes for r.remote. A LAN that overlaps a local network gets no route,
// and is listed in r.hidden instead.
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

	local, err := r.localNetworks(defaultBits + 1)
	if err != nil {
		return nil, err
	}
	for _, p := range r.remote.lans {
		switch {
		case local.OverlapsPrefix(p):
			r.hidden = append(r.hidden, p)
		case r.remote.mayHoldUnderlay[p]:
			routes = append(routes, tableRoute{p, sharedTable})
		default:
			routes = append(routes, tableRoute{p, unix.RT_TABLE_MAIN})
		}
	}
	return routes, nil
}

// routesToPeers returns the IPv4 routes to peers. It skips a peer whose address lies in a local
// network that is no wider than the mesh's range.
func (r *linkRouter) routesToPeers() (routes []tableRoute, _ error) {
	if len(r.remote.peers) == 0 {
		return nil, nil
	}

	local, err := r.localNetworks(r.remote.rangeBits)
	if err != nil {
		return nil, err
	}
	for _, p := range r.remote.peers {
		if !local.ContainsPrefix(p) {
			routes = append(routes, tableRoute{p, unix.RT_TABLE_MAIN})
		}
	}
	return routes, nil
}

// localNetworks returns the addresses that the machine reaches without the tunnel, by routes whose
// prefix has at least minBits. The local table adds the machine's own addresses.
func (r *linkRouter) localNetworks(minBits int) (*netipx.IPSet, error) {
	all, err := r.nl.Route.List()
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}

	var local netipx.IPSetBuilder
	for _, route := range all {
		to, ok := netip.AddrFromSlice(route.Attributes.Dst)
		delivers := route.Type == unix.RTN_UNICAST || route.Type == unix.RTN_LOCAL
		isOutsideTunnel := delivers && route.Attributes.OutIface != r.index
		if ok && isOutsideTunnel && int(route.DstLength) >= minBits {
			local.AddPrefix(netip.PrefixFrom(to, int(route.DstLength)))
		}
	}
	return local.IPSet()
}
