package engine

import (
	"net"
	"net/netip"
	"slices"
	"strconv"

	"tailscale.com/tailcfg"

	"warren/mesh"
)

// remote is what a router needs to know of peers and of the networks behind gateways.
type remote struct {
	// peers are the parts of the mesh's IPv4 range that are in use here, and rangeBits is the length of that range.
	peers     []netip.Prefix
	rangeBits int

	lans, exit []netip.Prefix
	// shared are the lans that the underlay may lead into too: every LAN's own prefix, and
	// a virtual one in which a peer, a relay or a controller has an address.
	shared map[netip.Prefix]bool
	// port is the tunnel's; servers are the TCP addresses of controllers and relays.
	port    uint16
	servers []netip.AddrPort
}

// networkRouter is the router of ModeKernel.
type networkRouter interface {
	setRemote(remote) error
	unrouted() ([]netip.Prefix, error)
}

func (e *Engine) routeNetworks(v *view) error {
	r, ok := e.router.(networkRouter)
	if !ok {
		return nil
	}

	var want remote
	if len(v.cfg.Networks) > 0 {
		var servers []netip.AddrPort
		if e.opts.Controllers != nil {
			servers = e.opts.Controllers()
		}
		want = remoteOf(v.cfg, e.opts.Port, servers)
	}
	if i := slices.IndexFunc(v.cfg.Routes, isIPv4); i >= 0 {
		want.peers = v.peerRoutes
		want.rangeBits = v.cfg.Routes[i].Bits()
	}
	return r.setRemote(want)
}

// Unrouted tells what of the Networks the system does not route into the tunnel: the
// prefixes that overlap a network that it reaches by itself, and why it refused others.
func (e *Engine) Unrouted() (hidden []netip.Prefix, refused error) {
	if r, ok := e.router.(networkRouter); ok {
		return r.unrouted()
	}
	return nil, nil
}

func remoteOf(cfg Config, port uint16, servers []netip.AddrPort) remote {
	for _, r := range cfg.Relays {
		for _, address := range r.TLS {
			host, digits, _ := net.SplitHostPort(address) // Apply has looked at it
			port, _ := strconv.ParseUint(digits, 10, 16)
			for _, a := range relayAddresses(cfg, r, host) {
				servers = append(servers, netip.AddrPortFrom(a, uint16(port)))
			}
		}
	}
	slices.SortFunc(servers, netip.AddrPort.Compare)
	out := remote{port: port, servers: slices.Compact(servers), shared: map[netip.Prefix]bool{}}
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
		for at, p := range n.Prefixes {
			out.lans = append(out.lans, p)
			i, _ := slices.BinarySearchFunc(underlay, netip.AddrPortFrom(p.Addr(), 0), netip.AddrPort.Compare)
			if own := at > 0; own || i < len(underlay) && p.Contains(underlay[i].Addr()) {
				out.shared[p] = true
			}
		}
	}
	return out
}

// relayAddresses are those that one of a relay's hosts may stand for. A relay looks
// up its own names, and states what it finds among its endpoints.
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

// withoutDNS lets a machine that uses an exit reach a relay that is known by name:
// its name server may lie behind the exit, and the exit behind the relay.
func withoutDNS(cfg Config, r mesh.Relay, region *tailcfg.DERPRegion) {
	if !slices.ContainsFunc(cfg.Networks, func(n mesh.Network) bool { return n.ID == mesh.ExitNetwork }) {
		return
	}
	var known []*tailcfg.DERPNode
	for _, named := range region.Nodes {
		if named.IPv4 != "" {
			continue
		}
		for _, a := range relayAddresses(cfg, r, named.HostName) {
			if a.IsPrivate() {
				continue
			}
			n := *named
			n.Name = n.Name + "-" + a.String()
			n.IPv4 = a.String()
			n.IPv6 = "none"
			if a.Is6() {
				n.IPv4, n.IPv6 = n.IPv6, n.IPv4
			}
			known = append(known, &n)
		}
	}
	region.Nodes = append(known, region.Nodes...)
}
