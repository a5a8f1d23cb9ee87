package plan

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"warren/consensus/policy"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/problem"
)

// addNetwork fills in this machine's WireGuard configuration: its overlay addresses, routes, peers
// and relays. Each member announces its own tunnel keys and endpoints in signed statements, and
// can become a peer only once its keys are known.
func (b *builder) addNetwork() {
	meshConfig := &b.plan.Mesh
	meshConfig.Addresses = hostPrefixes(b.ownAddresses())
	meshConfig.Routes = []netip.Prefix{b.view.Log.Mesh().Prefix(), b.view.Log.IPv4Range()}

	candidates := b.peerCandidates()
	owner := b.newKeyOwners(len(candidates))
	// Sorting pointers is several times faster than sorting peers.
	accepted := make([]*keyedMember, 0, len(candidates))
	for i := range candidates {
		if !b.detectKeyClash(owner, candidates[i]) {
			accepted = append(accepted, &candidates[i])
		}
	}
	slices.SortFunc(accepted, func(a, b *keyedMember) int { return bytes.Compare(a.ID[:], b.ID[:]) })

	meshConfig.Peers = make([]mesh.Peer, len(accepted))
	for i, m := range accepted {
		meshConfig.Peers[i] = b.newPeer(*m)
	}
	b.addRelays()
}

// keyedMember is a member with the tunnel keys that it has announced.
type keyedMember struct {
	*policy.Device
	wireguard [32]byte
	disco     [32]byte // for the discovery of network paths
}

// peerCandidates returns the members that this machine may connect to and whose keys are known, in
// the order in which they joined. It adds the members without known keys to Plan.Silent.
func (b *builder) peerCandidates() []keyedMember {
	if b.view.Keys == nil {
		return nil
	}

	var all []*policy.Device
	if b.isCurrentMember {
		all = b.reachableMembers()
	} else {
		// A machine whose membership has expired reaches only the controllers, which can renew it.
		for i := range b.dir.Devices {
			if d := &b.dir.Devices[i]; b.view.Log.IsController(d.ID) {
				all = append(all, d)
			}
		}
	}
	slices.SortFunc(all, func(a, b *policy.Device) int {
		if a.Sequence != b.Sequence {
			return cmp.Compare(a.Sequence, b.Sequence)
		}
		return bytes.Compare(a.ID[:], b.ID[:])
	})

	out := make([]keyedMember, 0, len(all))
	for _, d := range all {
		if k, ok := b.view.Keys(d.ID); ok {
			out = append(out, keyedMember{d, k.WireGuard, k.Disco})
		} else {
			b.plan.Silent = append(b.plan.Silent, d.ID)
		}
	}
	slices.SortFunc(b.plan.Silent, func(a, b identity.NodeID) int { return bytes.Compare(a[:], b[:]) })
	return out
}

// newKeyOwners returns a map from tunnel keys to their owners' names. It holds this machine's keys,
// and has capacity for the keys of that many peers.
func (b *builder) newKeyOwners(peers int) map[[32]byte]string {
	owner := make(map[[32]byte]string, 2*(peers+1))
	if b.view.Keys != nil {
		if k, ok := b.view.Keys(b.self.ID); ok {
			owner[k.WireGuard] = b.self.Name
			owner[k.Disco] = b.self.Name
		}
	}
	return owner
}

// detectKeyClash reports whether a member announces a key that an earlier member has, and otherwise
// records its keys in owner. A key statement proves that its node holds the private keys, so only
// members that share them can clash. WireGuard identifies peers by key, and can accept only one of
// the two.
func (b *builder) detectKeyClash(owner map[[32]byte]string, m keyedMember) bool {
	for _, k := range [][32]byte{m.wireguard, m.disco} {
		if other, taken := owner[k]; taken {
			b.addProblem(problem.Problem{
				Code: problem.SameKey, Severity: problem.Warning, Target: m.Name, Args: []string{m.Name, other},
				Summary: fmt.Sprintf("device %s uses a key of %s and is ignored", m.Name, other),
				Hint:    "warren revoke " + m.Name + ", then join it again with a state folder of its own",
			})
			return true
		}
	}

	owner[m.wireguard] = m.Name
	owner[m.disco] = m.Name
	return false
}

func (b *builder) newPeer(m keyedMember) mesh.Peer {
	p := mesh.Peer{ID: m.ID, WireGuard: m.wireguard, Disco: m.disco, Addresses: m.Addresses, AllowedIPs: hostPrefixes(m.Addresses)}
	if b.view.Endpoints == nil {
		return p
	}

	announced, _ := b.view.Endpoints(m.ID)
	for _, e := range announced.Addresses {
		if !b.isOverlayAddress(e.Addr()) { // a tunnel cannot run through itself
			p.Endpoints = append(p.Endpoints, e)
		}
	}
	p.Home = announced.Home // the relay at which the peer can be reached
	return p
}

// isOverlayAddress reports whether a is inside the overlay. Unused addresses of the IPv4 range do
// not count, since a local network may use them.
func (b *builder) isOverlayAddress(a netip.Addr) bool {
	if !slices.ContainsFunc(b.plan.Mesh.Routes, func(r netip.Prefix) bool { return r.Contains(a) }) {
		return false
	}
	_, used := b.view.Log.DeviceByAddress(a)
	return used || a.Is6()
}

// ownAddresses returns this machine's overlay addresses, IPv6 first.
func (b *builder) ownAddresses() []netip.Addr {
	out := []netip.Addr{b.view.Log.Mesh().Address(b.self.ID)}
	if b.self.IPv4.IsValid() {
		out = append(out, b.self.IPv4)
	}
	return out
}

func hostPrefixes(addrs []netip.Addr) []netip.Prefix {
	out := make([]netip.Prefix, len(addrs))
	for i, a := range addrs {
		out[i] = netip.PrefixFrom(a, a.BitLen())
	}
	return out
}
