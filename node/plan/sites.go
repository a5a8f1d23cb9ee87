package plan

import (
	"bytes"
	"net/netip"
	"slices"
	"sort"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/gateway"
	"warren/mesh"
	"warren/mesh/identity"
)

// A gateway connects its site to the mesh. It serves routes (the site's LANs), stock WireGuard
// clients such as phones, and perhaps an exit, through which members reach the internet. LANs of
// different sites may overlap, so each route also has a virtual prefix, an alias that is unique in
// the mesh. This file plans both sides: being a gateway, and using other gateways.

// addGateway fills in the routes, exit and WireGuard clients that this machine serves, if it is a
// gateway.
func (b *builder) addGateway() {
	if !b.isCurrentMember || !b.self.IsGateway() {
		return
	}

	meshConfig := &b.plan.Mesh
	gatewayPlan := &b.plan.Gateway
	gatewayPlan.Overlay = meshConfig.Routes

	// The gateway needs all sites' virtual prefixes, because no LAN host may send from them.
	for _, site := range b.view.Log.Sites() {
		for _, r := range site.Routes {
			gatewayPlan.Virtual = append(gatewayPlan.Virtual, r.Virtual)
		}
	}

	// Forward to the LANs of this gateway's own site.
	b.site, _ = b.view.Log.Site(b.self.Site)
	for _, r := range b.site.Routes {
		route := gateway.Route{Prefix: r.Prefix, Virtual: r.Virtual, Probes: r.Probes}
		for _, h := range b.site.Hosts {
			if r.Prefix.Contains(h.Address) {
				route.Hosts = append(route.Hosts, h.Address)
			}
		}
		gatewayPlan.Routes = append(gatewayPlan.Routes, route)
		meshConfig.Forwarded = append(meshConfig.Forwarded, b.lans.Routed(r)...)
	}

	if b.site.Exit != nil {
		gatewayPlan.Exit = Internet(b.view.Log)
		meshConfig.Forwarded = append(meshConfig.Forwarded, gatewayPlan.Exit...)
	}

	for i := range b.dir.Devices {
		if d := &b.dir.Devices[i]; d.Client != nil && d.Client.Gateway == b.self.ID {
			gatewayPlan.Clients = append(gatewayPlan.Clients, gateway.Client{ID: d.ID, WireGuard: d.Client.WireGuard, Addresses: d.Addresses})
			meshConfig.Clients = append(meshConfig.Clients, d.Addresses...)
		}
	}
}

// addRemoteNetworks fills in the clients and networks behind other gateways, as far as the policy
// connects them with this machine.
func (b *builder) addRemoteNetworks() {
	remote := b.compiled.Remote(b.self.ID)
	for _, d := range remote.Devices {
		if p := b.findPeer(d.Client.Gateway); p != nil {
			p.AllowedIPs = append(p.AllowedIPs, hostPrefixes(d.Addresses)...)
		}
	}

	if b.settings.RefuseRoutes {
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
				ID: r.Route.Virtual.String(), Prefixes: b.routedPrefixes(r.Route, remote), Gateways: gateways,
			})
		}
	}
}

// routedPrefixes returns what this machine sends to a route's gateways. A private machine sends
// only to the virtual addresses of what is granted, because its owner's own networks may use the
// LAN's real addresses, and that traffic must not reach the gateway.
func (b *builder) routedPrefixes(route *trust.Route, granted policy.Parties) []netip.Prefix {
	if b.self.Ownership != warrenv1.Ownership_OWNERSHIP_BYOD {
		return b.lans.Routed(*route)
	}

	inRoute := slices.DeleteFunc(slices.Clone(granted.Resources), func(r *policy.Resource) bool { return r.Route != route })
	prefixes := b.resourcePrefixes(policy.Parties{Resources: inRoute}, virtualPrefix)
	slices.SortFunc(prefixes, netip.Prefix.Compare)
	return slices.Compact(prefixes) // hosts may share an address
}

// addExit routes the internet through the chosen exit gateway. If that exit is gone or not granted,
// the network is added without gateways, so that no traffic leaves directly instead. A privately
// owned machine uses no exit, and neither does a gateway that is an exit itself.
func (b *builder) addExit() {
	name := b.settings.Exit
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

// peersAmong returns the machines in ids to which the plan has a tunnel.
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
