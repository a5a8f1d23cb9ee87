package engine

import (
	"net"
	"net/netip"
	"slices"
	"strconv"

	"tailscale.com/tailcfg"

	"warren/mesh"
)

// This file works out what the operating system must route into the tunnel: peers, other sites'
// LANs, and the internet if this machine uses an exit gateway. A LAN has a virtual prefix, unique
// in the mesh, and possibly its real prefix too. Such routes may also cover underlay addresses, to
// which the encrypted packets themselves go, and that traffic must stay out of the tunnel.

// remoteConfig describes the peers and the networks behind gateways that the operating system must
// route into the tunnel.
type remoteConfig struct {
	peers     []netip.Prefix // the parts of the mesh's IPv4 range that are in use here
	rangeBits int            // the prefix length of that range

	lans []netip.Prefix // the prefixes of remote LANs
	exit []netip.Prefix // the prefixes of the internet behind an exit
	// mayHoldUnderlay marks the lans that may contain underlay addresses: every LAN's real prefix,
	// and any virtual prefix in which a peer, a relay or a controller has an address.
	mayHoldUnderlay map[netip.Prefix]bool

	// Traffic from this port and to these servers is exempt from the routes.
	port    uint16           // the tunnel's UDP port
	servers []netip.AddrPort // the TCP addresses of controllers and relays
}

// networkRouter sets the operating system's routes. Only an engine with a TUN device has one.
type networkRouter interface {
	setRemote(remoteConfig) error
	unroutedNetworks() ([]netip.Prefix, error)
}

// routeNetworks installs the routes that the configuration snapshot v needs.
func (e *Engine) routeNetworks(v *view) error {
	r, ok := e.router.(networkRouter)
	if !ok {
		return nil
	}

	var want remoteConfig
	if len(v.cfg.Networks) > 0 {
		var servers []netip.AddrPort
		if e.opts.Controllers != nil {
			servers = e.opts.Controllers()
		}
		want = newRemoteConfig(v.cfg, e.opts.Port, servers)
	}
	if i := slices.IndexFunc(v.cfg.Routes, isIPv4); i >= 0 {
		want.peers = v.peerRoutes
		want.rangeBits = v.cfg.Routes[i].Bits()
	}
	return r.setRemote(want)
}

// Unrouted reports which parts of the Networks the system does not route into the tunnel. hidden
// lists the prefixes that overlap a network that the machine reaches by itself. refused is the
// error with which the system rejected other routes.
func (e *Engine) Unrouted() (hidden []netip.Prefix, refused error) {
	if r, ok := e.router.(networkRouter); ok {
		return r.unroutedNetworks()
	}
	return nil, nil
}

// newRemoteConfig describes the networks of cfg. servers has the controllers' addresses, to which
// it adds the relays'.
func newRemoteConfig(cfg Config, port uint16, servers []netip.AddrPort) remoteConfig {
	for _, r := range cfg.Relays {
		for _, address := range r.TLS {
			host, digits, _ := net.SplitHostPort(address) // Apply has validated the address
			port, _ := strconv.ParseUint(digits, 10, 16)
			for _, a := range relayAddresses(cfg, r, host) {
				servers = append(servers, netip.AddrPortFrom(a, uint16(port)))
			}
		}
	}

	slices.SortFunc(servers, netip.AddrPort.Compare)
	out := remoteConfig{port: port, servers: slices.Compact(servers), mayHoldUnderlay: map[netip.Prefix]bool{}}

	underlay := slices.Clone(out.servers)
	for _, p := range cfg.Peers {
		underlay = append(underlay, p.Endpoints...)
	}
	slices.SortFunc(underlay, netip.AddrPort.Compare)

	for _, n := range cfg.Networks {
		if n.ID == mesh.ExitNetwork {
			out.exit = n.Prefixes
			continue
		}
		for _, p := range n.Prefixes {
			out.lans = append(out.lans, p)
			// If any underlay address lies in p, the first one at or after the start of p does.
			i, _ := slices.BinarySearchFunc(underlay, netip.AddrPortFrom(p.Addr(), 0), netip.AddrPort.Compare)
			containsUnderlay := i < len(underlay) && p.Contains(underlay[i].Addr())
			if !n.IsVirtual(p) || containsUnderlay {
				out.mayHoldUnderlay[p] = true
			}
		}
	}
	return out
}

// relayAddresses returns the IP addresses that one of a relay's hosts may resolve to. It needs no
// DNS, because a relay resolves its own names and publishes the results among its endpoints.
func relayAddresses(cfg Config, r mesh.Relay, host string) []netip.Addr {
	if a, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{a.Unmap()}
	}

	var out []netip.Addr
	if i := slices.IndexFunc(cfg.Peers, func(p Peer) bool { return p.ID == r.ID }); i >= 0 {
		for _, e := range cfg.Peers[i].Endpoints {
			if !slices.Contains(out, e.Addr()) {
				out = append(out, e.Addr())
			}
		}
	}
	return out
}

// addResolvedNodes lets a machine that uses an exit reach a relay without DNS. Its name server may
// lie behind the exit, and the exit behind the relay. region is the tunnel library's list of the
// relay's addresses ("nodes"). For each host name in it, the public IP addresses are put in front.
func addResolvedNodes(cfg Config, r mesh.Relay, region *tailcfg.DERPRegion) {
	if !slices.ContainsFunc(cfg.Networks, func(n mesh.Network) bool { return n.ID == mesh.ExitNetwork }) {
		return
	}

	var resolved []*tailcfg.DERPNode
	for _, named := range region.Nodes {
		if named.IPv4 != "" { // an IP address already
			continue
		}
		for _, a := range relayAddresses(cfg, r, named.HostName) {
			if a.IsPrivate() {
				continue
			}

			n := *named
			n.Name = n.Name + "-" + a.String()
			n.IPv4 = a.String()
			n.IPv6 = "none" // turns this IP family off
			if a.Is6() {
				n.IPv4, n.IPv6 = n.IPv6, n.IPv4
			}
			resolved = append(resolved, &n)
		}
	}

	region.Nodes = append(resolved, region.Nodes...)
}
