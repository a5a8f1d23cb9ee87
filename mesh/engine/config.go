package engine

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"tailscale.com/tailcfg"

	"warren/mesh"
	"warren/mesh/filter"
	"warren/mesh/identity"
)

// This file sanitises a Config before the engine applies it. No peer may take another machine's key
// or its address in the overlay (the network inside the tunnels). And no endpoint, which is an
// address that encrypted packets are sent to, may itself lie in the overlay.

// Peer and Config are package mesh's own types.
type (
	Peer   = mesh.Peer
	Config = mesh.Config
)

// nodeNumber returns the 63-bit number by which the tunnel library knows a node. It uses the first
// eight bytes of the NodeID, which is already a hash. Zero would mean no node, so it becomes 1.
func nodeNumber(id identity.NodeID) tailcfg.NodeID {
	n := int64(binary.BigEndian.Uint64(id[:8]) &^ (1 << 63))
	return tailcfg.NodeID(max(n, 1))
}

func samePeer(p, o Peer) bool {
	sameIdentity := p.ID == o.ID && p.WireGuard == o.WireGuard && p.Disco == o.Disco
	sameSettings := p.Home == o.Home && p.Limited == o.Limited && p.InPool == o.InPool
	return sameIdentity && sameAddresses(p, o) && sameSettings
}

func sameAddresses(p, o Peer) bool {
	return slices.Equal(p.Addresses, o.Addresses) &&
		slices.Equal(p.AllowedIPs, o.AllowedIPs) &&
		slices.Equal(p.Endpoints, o.Endpoints)
}

// allowedIPs returns the prefixes that the peer may send from.
func allowedIPs(p Peer) []netip.Prefix {
	out := make([]netip.Prefix, 0, len(p.Addresses)+len(p.AllowedIPs))
	for _, a := range p.Addresses {
		out = append(out, netip.PrefixFrom(a, a.BitLen()))
	}
	for _, r := range p.AllowedIPs {
		if !slices.Contains(out[:len(p.Addresses)], r) {
			out = append(out, r)
		}
	}
	return out
}

// normaliseConfig returns c with its peers sorted, without invalid peers, and with only the
// endpoints that may be tried. The error explains which peers and prefixes were left out, and why.
// selfKey is this machine's WireGuard key. With loopback, all traffic must stay on this machine.
func normaliseConfig(c Config, selfKey [32]byte, loopback bool) (Config, error) {
	c.Addresses = slices.Clone(c.Addresses)
	c.Routes = slices.Clone(c.Routes)
	slices.SortFunc(c.Routes, comparePrefix)
	c.Routes = slices.Compact(c.Routes)
	if c.Filter == nil {
		c.Filter = &filter.Rules{}
	}
	peers := slices.Clone(c.Peers)
	slices.SortFunc(peers, func(a, b Peer) int { return slices.Compare(a.ID[:], b.ID[:]) })

	// Record which machine owns each node number, key and address, starting with this machine.
	var errs []error
	kept := peers[:0]
	numberOwners := make(map[tailcfg.NodeID]identity.NodeID, len(peers)+1)
	numberOwners[nodeNumber(c.Self)] = c.Self
	keyOwners := make(map[[32]byte]identity.NodeID, 2*len(peers)+1)
	keyOwners[selfKey] = c.Self
	addrOwners := make(map[netip.Addr]identity.NodeID, 2*len(peers)+len(c.Addresses))
	meshPrefix := c.Mesh.Prefix()
	for _, a := range c.Addresses {
		addrOwners[a.Addr()] = c.Self
	}

	// Keep the peers that clash with no earlier owner.
	for _, p := range peers {
		if err := checkPeer(p, c.Self, c.Mesh, numberOwners, keyOwners, addrOwners); err != nil {
			errs = append(errs, err)
			continue
		}
		numberOwners[nodeNumber(p.ID)] = p.ID
		keyOwners[p.WireGuard] = p.ID
		keyOwners[p.Disco] = p.ID
		for _, a := range p.Addresses {
			addrOwners[a] = p.ID
		}
		p.Endpoints = slices.Clone(p.Endpoints)
		kept = append(kept, p)
	}

	// Now that all overlay addresses are known, filter each peer's prefixes and endpoints.
	prefixes := map[netip.Prefix]identity.NodeID{}
	for i := range kept {
		var prefixErr error
		kept[i].AllowedIPs, prefixErr = validPrefixes(c, kept[i], prefixes, addrOwners)
		errs = append(errs, prefixErr)
		kept[i].Endpoints = slices.DeleteFunc(kept[i].Endpoints, func(ep netip.AddrPort) bool {
			_, overlay := addrOwners[ep.Addr()]
			if overlay || meshPrefix.Contains(ep.Addr()) || !isUsableEndpoint(ep) {
				return true
			}
			return loopback && !ep.Addr().IsLoopback()
		})
	}
	c.Peers = kept

	networks, prefixErr := validNetworks(c)
	c.Networks = networks
	errs = append(errs, prefixErr)
	c.Relays = usableRelays(c, addrOwners, loopback)
	return c, errors.Join(errs...)
}

// usableRelays returns the relays without their unusable TLS addresses, and omits relays that have
// none left. An address must not lead into the tunnel, and must be a loopback address if and only
// if the engine is in loopback mode.
func usableRelays(c Config, overlay map[netip.Addr]identity.NodeID, loopback bool) []mesh.Relay {
	var kept []mesh.Relay
	for _, r := range c.Relays {
		r.TLS = slices.DeleteFunc(slices.Clone(r.TLS), func(address string) bool {
			host, _, err := net.SplitHostPort(address)
			if err != nil || host == "" {
				return true
			}
			a, err := netip.ParseAddr(host)
			if err != nil { // a host name
				return loopback
			}

			_, inside := overlay[a]
			leadsIntoTunnel := inside || c.Mesh.Prefix().Contains(a)
			return leadsIntoTunnel || a.IsUnspecified() || a.IsLoopback() != loopback
		})
		if len(r.TLS) > 0 {
			kept = append(kept, r)
		}
	}

	slices.SortFunc(kept, func(a, b mesh.Relay) int { return slices.Compare(a.ID[:], b.ID[:]) })
	return kept
}

// checkPeer returns an error if p is invalid, or has a node number, key or address that the given
// maps already assign to another machine.
func checkPeer(p Peer, self identity.NodeID, mesh identity.MeshID, numberOwners map[tailcfg.NodeID]identity.NodeID,
	keyOwners map[[32]byte]identity.NodeID, addrOwners map[netip.Addr]identity.NodeID,
) error {
	if p.ID == self {
		return fmt.Errorf("peer %s: is this machine", p.ID.Short())
	}
	if other, ok := numberOwners[nodeNumber(p.ID)]; ok {
		return fmt.Errorf("peer %s: named like %s", p.ID, other)
	}

	for _, k := range [][32]byte{p.WireGuard, p.Disco} { // the keys for the tunnel and for path discovery
		if k == [32]byte{} {
			return fmt.Errorf("peer %s: a key is missing", p.ID.Short())
		}
		if other, ok := keyOwners[k]; ok {
			return fmt.Errorf("peer %s: has a key of %s", p.ID.Short(), other.Short())
		}
	}

	derivedAddr := mesh.Address(p.ID)
	for _, a := range p.Addresses {
		if a != derivedAddr && a.Is6() && mesh.Prefix().Contains(a) {
			return fmt.Errorf("peer %s: address %s does not follow from its id", p.ID.Short(), a)
		}
		if other, ok := addrOwners[a]; ok {
			return fmt.Errorf("peer %s: has address %s of %s", p.ID.Short(), a, other.Short())
		}
	}
	return nil
}

// validPrefixes returns a peer's AllowedIPs without the prefixes that would let it impersonate
// other machines, and records the rest in taken. WireGuard's own table does not prevent this,
// because it holds only the peers with which packets have been exchanged.
func validPrefixes(c Config, p Peer, taken map[netip.Prefix]identity.NodeID,
	addrOwners map[netip.Addr]identity.NodeID,
) ([]netip.Prefix, error) {
	var kept []netip.Prefix
	var errs []error
	for _, prefix := range p.AllowedIPs {
		if prefix.IsSingleIP() && slices.Contains(p.Addresses, prefix.Addr()) {
			kept = append(kept, prefix)
			continue
		}

		// A single address passes unless a machine owns it, because a gateway lists the overlay
		// addresses of its stock WireGuard clients here. A wider prefix must avoid the overlay.
		_, claimsOverlay := addrOwners[prefix.Addr()]
		if !prefix.IsSingleIP() {
			claimsOverlay = prefix.Overlaps(c.Mesh.Prefix())
			for a := range addrOwners {
				claimsOverlay = claimsOverlay || prefix.Contains(a)
			}
		}

		other, isTaken := taken[prefix]
		switch {
		case !prefix.IsValid() || prefix != prefix.Masked():
			errs = append(errs, fmt.Errorf("peer %s: %s is no prefix", p.ID.Short(), prefix))
		case claimsOverlay:
			errs = append(errs, fmt.Errorf("peer %s: prefix %s holds addresses of the overlay", p.ID.Short(), prefix))
		case isTaken:
			errs = append(errs, fmt.Errorf("peer %s: has prefix %s of %s", p.ID.Short(), prefix, other.Short()))
		default:
			taken[prefix] = p.ID
			kept = append(kept, prefix)
		}
	}
	return kept, errors.Join(errs...)
}

func isUsableEndpoint(ep netip.AddrPort) bool {
	a := ep.Addr()
	isUnicast := !a.IsUnspecified() && !a.IsMulticast()
	return ep.IsValid() && ep.Port() != 0 && isUnicast
}

func comparePrefix(a, b netip.Prefix) int {
	return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
}
