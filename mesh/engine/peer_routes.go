package engine

import (
	"net/netip"
	"slices"
)

// maxPeerRoutes bounds the routes that are set again whenever a peer comes or goes.
const maxPeerRoutes = 1024

func isIPv4(p netip.Prefix) bool { return p.Addr().Is4() }

// peerRoutes returns the routes to the IPv4 addresses of peers and clients, which leaves the unused
// addresses of the mesh's range to the machine's own networks. Beyond maxPeerRoutes it returns the
// whole range. Earlier routes are kept up to that limit, because a program that keeps calling a
// former peer would otherwise send its data to the default route, unencrypted.
func peerRoutes(cfg Config, earlier []netip.Prefix) (routes []netip.Prefix) {
	i := slices.IndexFunc(cfg.Routes, isIPv4)
	if i < 0 {
		return nil
	}

	meshRange := cfg.Routes[i]
	added := map[netip.Prefix]bool{}
	add := func(prefixes ...netip.Prefix) {
		for _, p := range prefixes {
			if p != meshRange && meshRange.Contains(p.Addr()) && !added[p] {
				added[p] = true
				routes = append(routes, p)
			}
		}
	}

	for _, client := range cfg.Clients {
		add(netip.PrefixFrom(client, client.BitLen()))
	}
	for _, peer := range cfg.Peers {
		if !peer.Limited { // only the node talks to limited peers, and by IPv6
			add(allowedIPs(peer)...)
		}
		if len(routes) > maxPeerRoutes {
			return []netip.Prefix{meshRange}
		}
	}

	add(earlier...)
	return routes[:min(len(routes), maxPeerRoutes)]
}
