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

// addFilter fills in the plan's packet filter, which decides what connections peers may open to or
// through this machine. The mesh's own ports are open to the whole overlay rather than to a list of
// peers. WireGuard accepts packets only from peers, each from its own addresses, and so the rules
// need not change as peers come and go.
func (b *builder) addFilter() {
	overlay := b.plan.Mesh.Routes
	own := b.plan.Mesh.Addresses
	rules := &filter.Rules{List: []filter.Rule{
		{Srcs: overlay, Dsts: own, Protocol: filter.TCP, Ports: filter.Port(mesh.PeerPort)},
		{Srcs: overlay, Dsts: own, Protocol: filter.UDP, Ports: filter.Port(mesh.SessionPort)},
		{Srcs: overlay, Dsts: own, Protocol: filter.TCP, Ports: filter.Port(mesh.GossipPort)},
		{Srcs: overlay, Dsts: own, Protocol: filter.UDP, Ports: filter.Port(mesh.GossipPort)},
		{Srcs: overlay, Dsts: own, Protocol: filter.ICMP, Ports: filter.AllPorts()},
	}}

	allow := func(from, to []netip.Prefix, ip []policy.Ports) {
		if len(from) == 0 || len(to) == 0 {
			return
		}
		for _, p := range ip {
			rules.List = append(rules.List, filter.Rule{Srcs: from, Dsts: to, Protocol: filterProtocol(p.Protocol), Ports: filterPorts(p)})
		}
	}

	// A LAN host that begins a connection appears under its virtual address.
	virtual := func(r trust.Route) []netip.Prefix { return []netip.Prefix{r.Virtual} }
	for _, g := range b.compiled.Packets(b.self.ID) {
		allow(devicePrefixes(g.From), own, g.IP)
		if from := b.resourcePrefixes(g.From, virtual); from != nil {
			allow(from, own, withoutMeshPorts(g.IP))
		}
	}

	for _, g := range b.compiled.Forwarded(b.self.ID) {
		allow(slices.Concat(devicePrefixes(g.From), b.resourcePrefixes(g.From, virtual)),
			slices.Concat(devicePrefixes(g.To), b.resourcePrefixes(g.To, b.lans.Routed)), g.IP)
	}

	allow(own, hostPrefixes(b.plan.Mesh.Clients), []policy.Ports{{Protocol: policy.ICMP}})
	b.plan.Mesh.Filter = rules
}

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
	whole := map[*trust.Route]bool{}
	for _, r := range p.Resources {
		switch {
		case r.Kind == policy.Exit:
			out = append(out, b.plan.Gateway.Exit...)
		case r.Kind == policy.Route:
			out = append(out, routePrefixes(*r.Route)...)
			whole[r.Route] = true
		case !whole[r.Route]:
			for _, in := range routePrefixes(*r.Route) {
				out = append(out, netip.PrefixFrom(gateway.Translate(r.Address, in), r.Address.BitLen()))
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
	case policy.Any:
	}
	return filter.Any
}

func filterPorts(p policy.Ports) filter.Ports {
	if p.Protocol == policy.TCP || p.Protocol == policy.UDP {
		return filter.Ports{First: p.First, Last: p.Last}
	}
	return filter.AllPorts()
}
