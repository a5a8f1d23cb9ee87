package engine

import (
	"net/netip"
	"slices"

	"github.com/gaissmai/bart"
	"go4.org/mem"
	"tailscale.com/tailcfg"
	"tailscale.com/types/key"
	"tailscale.com/wgengine"

	"warren/mesh/identity"
)

// view is an immutable snapshot of the configuration, indexed for look-ups in the packet path.
// Apply replaces it. The tailcfg types describe machines to Tailscale's tunnel library, and a
// bart.Table finds the longest prefix that contains an address.
type view struct {
	cfg    Config
	self   tailcfg.NodeView
	byID   map[identity.NodeID]*peer
	byKey  map[key.NodePublic]*peer // by WireGuard key
	byAddr map[netip.Addr]*peer     // by address inside the tunnel
	routes *bart.Table[*peer]       // by WireGuard's AllowedIPs
	// peerRoutes are the parts of the mesh's IPv4 range that lead into the tunnel.
	peerRoutes []netip.Prefix
	// limited has the addresses of the peers that may reach only the node's API and gossip ports.
	// It is mostly empty.
	limited map[netip.Addr]bool

	networks  map[string]*network  // remote LANs or the internet, behind gateways; by ID
	networkAt bart.Table[*network] // the same networks, by prefix
	forwarded bart.Table[struct{}] // the destinations for which this machine is the gateway
	clients   map[netip.Addr]bool  // stock WireGuard clients that connect to this machine

	// regions has the numbers by which the library knows the relays ("DERP regions").
	regions regionTable
	detours []*detour
}

// peer is a Peer together with its representation in the tunnel library.
type peer struct {
	Peer
	key     key.NodePublic
	node    tailcfg.NodeView
	allowed []netip.Prefix // the source addresses that the peer may use
}

// newView builds the view of cfg. It reuses the unchanged peers of the previous view.
func newView(cfg Config, self key.NodePublic, prev *view, detours []*detour) *view {
	v := &view{
		cfg:    cfg,
		byID:   make(map[identity.NodeID]*peer, len(cfg.Peers)),
		byKey:  make(map[key.NodePublic]*peer, len(cfg.Peers)),
		byAddr: make(map[netip.Addr]*peer, len(cfg.Peers)),
		routes: new(bart.Table[*peer]),

		limited: map[netip.Addr]bool{},
		detours: detours,
	}
	v.regions = prev.regions.forConfig(cfg)
	v.self = (&tailcfg.Node{
		ID:         nodeNumber(cfg.Self),
		Key:        self,
		Addresses:  cfg.Addresses,
		AllowedIPs: cfg.Addresses,
		Cap:        tailcfg.CurrentCapabilityVersion,
		HomeDERP:   v.regions.numberByID[cfg.Self],
	}).View()

	for _, p := range cfg.Peers {
		p = v.withDetours(p)
		pr, ok := prev.byID[p.ID]
		if !ok || !samePeer(pr.Peer, p) {
			pr = newPeer(p, v.regions.numberByID[p.Home])
		}
		v.byID[p.ID] = pr
		v.byKey[pr.key] = pr
		for _, a := range p.Addresses {
			v.byAddr[a] = pr
			if p.Limited {
				v.limited[a] = true
			}
		}
		for _, r := range p.AllowedIPs {
			v.routes.Insert(r, pr)
		}
	}

	v.peerRoutes = peerRoutes(cfg, prev.peerRoutes)
	v.addNetworks(prev)
	for _, r := range cfg.Forwarded {
		v.forwarded.Insert(r, struct{}{})
	}
	v.clients = make(map[netip.Addr]bool, len(cfg.Clients))
	for _, a := range cfg.Clients {
		v.clients[a] = true
	}
	return v
}

// newPeer converts p for the library. homeRegion is the relay at which p can be reached, or 0.
func newPeer(p Peer, homeRegion int) *peer {
	pr := &peer{
		Peer:    p,
		key:     key.NodePublicFromRaw32(mem.B(p.WireGuard[:])),
		allowed: allowedIPs(p),
	}
	hosts := make([]netip.Prefix, 0, len(p.Addresses))
	for _, a := range p.Addresses {
		hosts = append(hosts, netip.PrefixFrom(a, a.BitLen()))
	}

	pr.node = (&tailcfg.Node{
		ID:         nodeNumber(p.ID),
		Name:       p.ID.Short() + ".", // magicsock.Ping panics on a node without a name
		Key:        pr.key,
		DiscoKey:   key.DiscoPublicFromRaw32(mem.B(p.Disco[:])),
		Addresses:  hosts,
		AllowedIPs: pr.allowed,
		Endpoints:  p.Endpoints,
		HomeDERP:   homeRegion,
		// The library assumes that a node with an older version cannot relay.
		Cap: tailcfg.CurrentCapabilityVersion,
	}).View()
	return pr
}

// peerFor returns the peer that is sent the packets for an address, and the network that contains
// the address. Each is nil if there is none.
func (v *view) peerFor(a netip.Addr) (*peer, *network) {
	if p, ok := v.byAddr[a]; ok {
		return p, nil
	}
	if n, ok := v.networkAt.Lookup(a); ok {
		return n.activeGateway(), n
	}
	p, _ := v.routes.Lookup(a)
	return p, nil
}

// isLocal reports whether this machine handles packets for a, as their destination or their
// gateway.
func (v *view) isLocal(a netip.Addr) bool { return v.isSelf(a) || v.forwarded.Contains(a) }

// localDestinations returns all destinations for which the packet rules may admit packets.
func (v *view) localDestinations() []netip.Prefix {
	out := slices.Concat(v.cfg.Addresses, v.cfg.Forwarded)
	for _, a := range v.cfg.Clients {
		out = append(out, netip.PrefixFrom(a, a.BitLen()))
	}
	return out
}

func (v *view) isSelf(a netip.Addr) bool {
	for _, p := range v.cfg.Addresses {
		if p.Addr() == a {
			return true
		}
	}
	return false
}

// isOverlay reports whether a leads into the tunnel, as far as is known here.
func (v *view) isOverlay(a netip.Addr) bool {
	_, isPeer := v.byAddr[a]
	return isPeer || v.isSelf(a) || v.cfg.Mesh.Prefix().Contains(a)
}

// The library calls the three look-ups below in the packet path, on any goroutine.

// peerByIP returns the key of the peer that gets a packet for dst. If that is a gateway, it also
// records that the network behind it is in use.
func (e *Engine) peerByIP(dst netip.Addr) (key.NodePublic, bool) {
	p, n := e.view.Load().peerFor(dst)
	if p == nil {
		return key.NodePublic{}, false
	}
	if n != nil {
		e.markUsed(n)
	}
	return p.key, true
}

// peerConfig returns the source addresses that the peer with key k may use.
func (e *Engine) peerConfig(k key.NodePublic) ([]netip.Prefix, bool) {
	p, ok := e.view.Load().byKey[k]
	if !ok {
		return nil, false
	}
	return p.allowed, true
}

// peerNode returns the node, possibly this machine, that handles an address.
func (e *Engine) peerNode(a netip.Addr) (wgengine.PeerForIP, bool) {
	v := e.view.Load()
	if v.isSelf(a) {
		return wgengine.PeerForIP{Node: v.self, IsSelf: true, Route: netip.PrefixFrom(a, a.BitLen())}, true
	}
	p, _ := v.peerFor(a)
	if p == nil {
		return wgengine.PeerForIP{}, false
	}
	return wgengine.PeerForIP{Node: p.node, Route: netip.PrefixFrom(a, a.BitLen())}, true
}
