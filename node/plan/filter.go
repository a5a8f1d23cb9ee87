package plan

import (
	"net/netip"
	"slices"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/gateway"
	"warren/mesh"
	"warren/mesh/filter"
)

// A grant of the policy lets some parties send packets to others. A party is a member, or a
// resource behind a gateway: a route (a site's LAN), one host in a LAN, or an exit to the internet.
// LANs of different sites may overlap, so each route also has a virtual prefix, an alias that is
// unique in the mesh.

// addFilter fills in the plan's packet filter, which decides what connections peers may open to or
// through this machine. The mesh's own ports are open to the whole overlay rather than to a list of
// peers. WireGuard accepts packets only from peers, each from its own addresses, and so the rules
// need not change as peers come and go.
func (b *builder) addFilter() {
	overlay := b.plan.Mesh.Routes
	ownPrefixes := b.plan.Mesh.Addresses
	rules := &filter.Rules{List: []filter.Rule{
		{Srcs: overlay, Dsts: ownPrefixes, Protocol: filter.TCP, Ports: filter.Port(mesh.PeerPort)},
		{Srcs: overlay, Dsts: ownPrefixes, Protocol: filter.UDP, Ports: filter.Port(mesh.SessionPort)},
		{Srcs: overlay, Dsts: ownPrefixes, Protocol: filter.TCP, Ports: filter.Port(mesh.GossipPort)},
		{Srcs: overlay, Dsts: ownPrefixes, Protocol: filter.UDP, Ports: filter.Port(mesh.GossipPort)},
		{Srcs: overlay, Dsts: ownPrefixes, Protocol: filter.ICMP, Ports: filter.AllPorts()},
	}}

	allow := func(from, to []netip.Prefix, ip []policy.Ports) {
		if len(from) == 0 || len(to) == 0 {
			return
		}
		for _, p := range ip {
			rules.List = append(rules.List, filter.Rule{Srcs: from, Dsts: to, Protocol: filterProtocol(p.Protocol), Ports: filterPorts(p)})
		}
	}

	// Allow the granted packets to this machine. A LAN host that begins a connection appears under
	// its virtual address.
	for _, g := range b.compiled.Packets(b.self.ID) {
		allow(devicePrefixes(g.From), ownPrefixes, g.IP)
		if from := b.resourcePrefixes(g.From, virtualPrefix); from != nil {
			allow(from, ownPrefixes, withoutMeshPorts(g.IP))
		}
	}

	// On a gateway, allow the granted packets to the resources and clients behind it.
	for _, g := range b.compiled.Forwarded(b.self.ID) {
		allow(slices.Concat(devicePrefixes(g.From), b.resourcePrefixes(g.From, virtualPrefix)),
			slices.Concat(devicePrefixes(g.To), b.resourcePrefixes(g.To, b.lans.Routed)), g.IP)
	}

	// A gateway may ping its own stock WireGuard clients.
	allow(ownPrefixes, hostPrefixes(b.plan.Mesh.Clients), []policy.Ports{{Protocol: policy.ICMP}})
	b.plan.Mesh.Filter = rules
}

func virtualPrefix(r trust.Route) []netip.Prefix { return []netip.Prefix{r.Virtual} }

func devicePrefixes(p policy.Parties) []netip.Prefix {
	out := make([]netip.Prefix, 0, 2*len(p.Devices))
	for _, d := range p.Devices {
		for _, a := range d.Addresses {
			out = append(out, netip.PrefixFrom(a, a.BitLen()))
		}
	}
	return out
}

// resourcePrefixes returns the prefixes of the exits, routes and hosts in p. routePrefixes returns
// the prefixes under which a route is reached.
func (b *builder) resourcePrefixes(p policy.Parties, routePrefixes func(trust.Route) []netip.Prefix) (out []netip.Prefix) {
	listedRoutes := map[*trust.Route]bool{}
	for _, r := range p.Resources {
		switch {
		case r.Kind == policy.Exit:
			out = append(out, b.plan.Gateway.Exit...)
		case r.Kind == policy.Route:
			out = append(out, routePrefixes(*r.Route)...)
			listedRoutes[r.Route] = true
		case !listedRoutes[r.Route]: // a single host, unless its whole route is listed already
			for _, prefix := range routePrefixes(*r.Route) {
				out = append(out, netip.PrefixFrom(gateway.Translate(r.Address, prefix), r.Address.BitLen()))
			}
		}
	}
	return out
}

// withoutMeshPorts removes the mesh's own ports from a grant, because only members may use them.
func withoutMeshPorts(ip []policy.Ports) []policy.Ports {
	const (
		first = min(mesh.PeerPort, mesh.SessionPort, mesh.GossipPort)
		last  = max(mesh.PeerPort, mesh.SessionPort, mesh.GossipPort)
	)
	if slices.Contains(ip, policy.Ports{Protocol: policy.Any}) {
		ip = []policy.Ports{{Protocol: policy.TCP, Last: 65535}, {Protocol: policy.UDP, Last: 65535}, {Protocol: policy.ICMP}}
	}

	var out []policy.Ports
	for _, p := range ip {
		if p.First < first {
			out = append(out, policy.Ports{Protocol: p.Protocol, First: p.First, Last: min(p.Last, first-1)})
		}
		if p.Last > last {
			out = append(out, policy.Ports{Protocol: p.Protocol, First: max(p.First, last+1), Last: p.Last})
		}
	}
	return out
}

func filterProtocol(p policy.Protocol) filter.Protocol {
	switch p {
	case policy.TCP:
		return filter.TCP
	case policy.UDP:
		return filter.UDP
	case policy.ICMP:
		return filter.ICMP
	default:
		return filter.Any
	}
}

func filterPorts(p policy.Ports) filter.Ports {
	if p.Protocol == policy.TCP || p.Protocol == policy.UDP {
		return filter.Ports{First: p.First, Last: p.Last}
	}
	return filter.AllPorts()
}
