package plan

import (
	"bytes"
	"slices"
	"sort"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/gateway"
	"warren/mesh"
	"warren/mesh/identity"
)

// addGateway fills in the routes, exit and WireGuard clients that this machine serves, if it is a
// gateway.
func (b *builder) addGateway() {
	if !b.isCurrentMember || !b.self.IsGateway() {
		return
	}

	c := &b.plan.Mesh
	g := &b.plan.Gateway
	g.Overlay = c.Routes
	for _, site := range b.view.Log.Sites() {
		for _, r := range site.Routes {
			g.Virtual = append(g.Virtual, r.Virtual)
		}
	}

	b.site, _ = b.view.Log.Site(b.self.Site)
	for _, r := range b.site.Routes {
		route := gateway.Route{Prefix: r.Prefix, Virtual: r.Virtual, Probes: r.Probes}
		for _, h := range b.site.Hosts {
			if r.Prefix.Contains(h.Address) {
				route.Hosts = append(route.Hosts, h.Address)
			}
		}
		g.Routes = append(g.Routes, route)
		c.Forwarded = append(c.Forwarded, b.lans.Routed(r)...)
	}

	if b.site.Exit != nil {
		g.Exit = Internet(b.view.Log)
		c.Forwarded = append(c.Forwarded, g.Exit...)
	}

	for i := range b.dir.Devices {
		if d := &b.dir.Devices[i]; d.Client != nil && d.Client.Gateway == b.self.ID {
			g.Clients = append(g.Clients, gateway.Client{ID: d.ID, WireGuard: d.Client.WireGuard, Addresses: d.Addresses})
			c.Clients = append(c.Clients, d.Addresses...)
		}
	}
}

// addRemoteNetworks fills in the clients and networks behind other gateways.
func (b *builder) addRemoteNetworks() {
	remote := b.compiled.Remote(b.self.ID)
	for _, d := range remote.Devices {
		if p := b.findPeer(d.Client.Gateway); p != nil {
			p.AllowedIPs = append(p.AllowedIPs, hostPrefixes(d.Addresses)...)
		}
	}

	if b.wants.RefuseRoutes {
		return
	}
	done := map[*trust.Route]bool{}
	for _, r := range remote.Resources {
		if r.Route == nil || done[r.Route] {
			continue
		}
		done[r.Route] = true
		if gateways := b.peersAmong(r.Gateways); len(gateways) > 0 {
			b.plan.Mesh.Networks = append(b.plan.Mesh.Networks, mesh.Network{
				ID: r.Route.Virtual.String(), Prefixes: b.lans.Routed(*r.Route), Gateways: gateways,
			})
		}
	}
}

// addExit routes the internet through the chosen exit gateway. If that exit is gone or not granted,
// the network is added without gateways, so that no traffic leaves directly instead.
func (b *builder) addExit() {
	name := b.wants.Exit
	if name == "" || b.self.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD || b.site.Exit != nil {
		return
	}

	n := mesh.Network{ID: mesh.ExitNetwork, Prefixes: Internet(b.view.Log)}
	i := slices.IndexFunc(b.dir.Resources, func(r policy.Resource) bool { return r.Kind == policy.Exit && r.Name == name })
	if i >= 0 && b.compiled.MayExit(b.self.ID, name) {
		n.Gateways = b.peersAmong(b.dir.Resources[i].Gateways)
	}
	b.plan.Mesh.Networks = append(b.plan.Mesh.Networks, n)
}

func (b *builder) peersAmong(ids []identity.NodeID) []identity.NodeID {
	return slices.DeleteFunc(slices.Clone(ids), func(id identity.NodeID) bool { return b.findPeer(id) == nil })
}

func (b *builder) findPeer(id identity.NodeID) *mesh.Peer {
	peers := b.plan.Mesh.Peers
	if i, ok := sort.Find(len(peers), func(i int) int { return bytes.Compare(id[:], peers[i].ID[:]) }); ok {
		return &peers[i]
	}
	return nil
}
