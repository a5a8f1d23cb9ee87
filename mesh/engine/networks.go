package engine

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"

	"warren/mesh"
	"warren/mesh/identity"
)

// network is a mesh.Network in one view.
type network struct {
	gateways []*peer // at least one
	*networkUse
}

// networkUse is handed on from view to view.
type networkUse struct {
	preferred atomic.Pointer[identity.NodeID]
	used      atomic.Bool
}

// gateway is where the network's packets go.
func (n *network) gateway() *peer {
	if id := n.preferred.Load(); id != nil {
		for _, p := range n.gateways {
			if p.ID == *id {
				return p
			}
		}
	}
	return n.gateways[0]
}

// keepNetworks leaves out prefixes that would let a gateway speak for members, and
// lets each gateway send from the others. c.Peers are sorted, and its own to change.
func keepNetworks(c Config) ([]mesh.Network, error) {
	var errs []error
	kept := slices.Clone(c.Networks)
	for i := range kept {
		n := &kept[i]
		n.Prefixes = slices.DeleteFunc(slices.Clone(n.Prefixes), func(r netip.Prefix) bool {
			overlay := r.Overlaps(c.Mesh.Prefix()) || slices.ContainsFunc(c.Routes, r.Overlaps)
			if overlay {
				errs = append(errs, fmt.Errorf("network %s: prefix %s holds addresses of the overlay", n.ID, r))
			}
			return overlay
		})
		for _, id := range n.Gateways {
			at, ok := slices.BinarySearchFunc(c.Peers, id, func(p Peer, id identity.NodeID) int { return slices.Compare(p.ID[:], id[:]) })
			if ok {
				c.Peers[at].AllowedIPs = append(c.Peers[at].AllowedIPs, n.Prefixes...)
			}
		}
	}
	return kept, errors.Join(errs...)
}

// addNetworks follows the peers.
func (v *view) addNetworks(was *view) {
	v.networks = make(map[string]*network, len(v.cfg.Networks))
	for _, want := range v.cfg.Networks {
		n := &network{networkUse: new(networkUse)}
		if old, ok := was.networks[want.ID]; ok {
			n.networkUse = old.networkUse
		}
		for _, id := range want.Gateways {
			if p, ok := v.byID[id]; ok {
				n.gateways = append(n.gateways, p)
			}
		}
		if n.gateways == nil {
			continue
		}
		v.networks[want.ID] = n
		for _, r := range want.Prefixes {
			v.networkAt.Insert(r, n)
		}
	}
}

// use notes a packet for n.
func (e *Engine) use(n *network) {
	if n.used.Load() {
		return
	}
	n.used.Store(true)
	select {
	case e.firstUse <- struct{}{}:
	default:
	}
}

// Prefer sends the packets for a Network to another of its gateways than the
// first, for as long as Apply lists both.
func (e *Engine) Prefer(network string, gateway identity.NodeID) {
	if n, ok := e.view.Load().networks[network]; ok {
		n.preferred.Store(&gateway)
	}
}

// Used gives the IDs of the Networks that were sent a packet since the last call.
func (e *Engine) Used() []string {
	var out []string
	for id, n := range e.view.Load().networks {
		if n.used.Swap(false) {
			out = append(out, id)
		}
	}
	return out
}

// FirstUse receives when Used has something to say. Under traffic that is right
// after each call of Used.
func (e *Engine) FirstUse() <-chan struct{} { return e.firstUse }

// Routed reports whether an address is for Dial, rather than for the system: in the
// overlay, in a Network, or in a LAN that this machine forwards to. An address of the mesh's
// IPv4 range is left to the system unless it is this machine's or has a peer's route.
func (e *Engine) Routed(a netip.Addr) bool {
	a = a.Unmap()
	v := e.view.Load()
	f := e.guard.transit.forwarder.Load()
	ofPeer := slices.ContainsFunc(v.peerRoutes, func(r netip.Prefix) bool { return r.Contains(a) })
	inOwnLAN := v.forwarded.Contains(a) && f != nil && f.InLAN(a)
	return v.isOverlay(a) || ofPeer || v.networkAt.Contains(a) || inOwnLAN
}
