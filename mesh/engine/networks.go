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

// network is a range of addresses that this machine reaches through gateways: another site's LAN,
// or the internet behind an exit gateway. It belongs to a view, the immutable snapshot of the
// configuration that each Engine.Apply builds.
type network struct {
	gateways []*peer // at least one
	*networkUse
}

// networkUse is the state of a network that is carried over from one view to the next.
type networkUse struct {
	preferred atomic.Pointer[identity.NodeID] // the gateway that Prefer has chosen, if any
	used      atomic.Bool                     // a packet was sent since the last call of Used
}

// activeGateway returns the peer to which the network's packets are sent.
func (n *network) activeGateway() *peer {
	if id := n.preferred.Load(); id != nil {
		for _, p := range n.gateways {
			if p.ID == *id {
				return p
			}
		}
	}
	return n.gateways[0]
}

// validNetworks returns the networks without the prefixes that overlap the overlay (the members'
// own addresses), which would let a gateway impersonate members. It also adds the remaining
// prefixes to each gateway's AllowedIPs, so it modifies c.Peers, which must be sorted.
func validNetworks(c Config) ([]mesh.Network, error) {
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

// addNetworks indexes the configured networks. The view's peers must already have been added.
func (v *view) addNetworks(prev *view) {
	v.networks = make(map[string]*network, len(v.cfg.Networks))
	for _, want := range v.cfg.Networks {
		n := &network{networkUse: new(networkUse)}
		if old, ok := prev.networks[want.ID]; ok {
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

// markUsed records that a packet was sent to n, and signals FirstUse unless n was marked already.
func (e *Engine) markUsed(n *network) {
	if n.used.Load() {
		return
	}

	n.used.Store(true)
	select {
	case e.firstUse <- struct{}{}:
	default:
	}
}

// Prefer sends the packets for a Network to the given gateway instead of its first one, for as long
// as the applied configuration lists both the network and the gateway.
func (e *Engine) Prefer(network string, gateway identity.NodeID) {
	if n, ok := e.view.Load().networks[network]; ok {
		n.preferred.Store(&gateway)
	}
}

// Used returns the IDs of the Networks that were sent a packet since the last call.
func (e *Engine) Used() []string {
	var out []string
	for id, n := range e.view.Load().networks {
		if n.used.Swap(false) {
			out = append(out, id)
		}
	}
	return out
}

// FirstUse returns a channel that receives a value when Used has a network to report. Under steady
// traffic that happens right after each call of Used.
func (e *Engine) FirstUse() <-chan struct{} { return e.firstUse }

// Routed reports whether an address should be reached by Engine.Dial rather than by the system's
// sockets. That is so in the overlay, in a remote network, and in a LAN whose gateway this machine
// is. Of the mesh's IPv4 range, only the parts that are in use count as the overlay.
func (e *Engine) Routed(a netip.Addr) bool {
	a = a.Unmap()
	v := e.view.Load()
	forwarder := e.guard.transit.forwarder.Load()

	hasPeerRoute := slices.ContainsFunc(v.peerRoutes, func(r netip.Prefix) bool { return r.Contains(a) })
	inOwnLAN := v.forwarded.Contains(a) && forwarder != nil && forwarder.InLAN(a)
	inOverlay := v.isOverlay(a) || hasPeerRoute
	return inOverlay || v.networkAt.Contains(a) || inOwnLAN
}
