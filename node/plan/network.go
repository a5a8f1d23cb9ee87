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

// network fills in addresses, routes and peers.
func (b *builder) network() {
	c := &b.plan.Mesh
	c.Addresses = prefixes(b.addresses())
	c.Routes = []netip.Prefix{b.view.Log.Mesh().Prefix(), b.view.Log.IPv4Range()}
	met := b.met()
	owner := b.ownKeys(len(met))
	// Sorting pointers is several times faster than sorting peers.
	taken := make([]*stated, 0, len(met))
	for i := range met {
		if !b.claims(owner, met[i]) {
			taken = append(taken, &met[i])
		}
	}
	slices.SortFunc(taken, func(a, b *stated) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	c.Peers = make([]mesh.Peer, len(taken))
	for i, m := range taken {
		c.Peers[i] = b.peer(*m)
	}
	b.relays()
}

// stated is a member with the keys it stated.
type stated struct {
	*policy.Device
	wireguard, disco [32]byte
}

// met are the members this machine may meet and whose keys are known, in the
// order they joined.
func (b *builder) met() []stated {
	if b.view.Keys == nil {
		return nil
	}
	var all []*policy.Device
	if b.inForce {
		all = b.reachable()
	} else {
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
	out := make([]stated, 0, len(all))
	for _, d := range all {
		if k, ok := b.view.Keys(d.ID); ok {
			out = append(out, stated{d, k.WireGuard, k.Disco})
		} else {
			b.plan.Silent = append(b.plan.Silent, d.ID)
		}
	}
	slices.SortFunc(b.plan.Silent, func(a, b identity.NodeID) int { return bytes.Compare(a[:], b[:]) })
	return out
}

// ownKeys gives the owners of keys so far, with room for those of peers.
func (b *builder) ownKeys(peers int) map[[32]byte]string {
	owner := make(map[[32]byte]string, 2*(peers+1))
	if b.view.Keys != nil {
		if k, ok := b.view.Keys(b.self.ID); ok {
			owner[k.WireGuard], owner[k.Disco] = b.self.Name, b.self.Name
		}
	}
	return owner
}

// claims reports whether a member states a key that an earlier one has, and
// notes its keys otherwise. A key statement proves that its node holds the
// private halves, so that only two who share them get here; WireGuard knows
// peers by key and can take one of them.
func (b *builder) claims(owner map[[32]byte]string, m stated) bool {
	for _, k := range [][32]byte{m.wireguard, m.disco} {
		if other, taken := owner[k]; taken {
			b.report(problem.Problem{
				Code: problem.SameKey, Severity: problem.Warning, Target: m.Name, Args: []string{m.Name, other},
				Summary: fmt.Sprintf("device %s uses a key of %s and is ignored", m.Name, other),
				Hint:    "warren revoke " + m.Name + ", then join it again with a state folder of its own",
			})
			return true
		}
	}
	owner[m.wireguard], owner[m.disco] = m.Name, m.Name
	return false
}

func (b *builder) peer(m stated) mesh.Peer {
	p := mesh.Peer{ID: m.ID, WireGuard: m.wireguard, Disco: m.disco, Addresses: m.Addresses, AllowedIPs: prefixes(m.Addresses)}
	if b.view.Endpoints == nil {
		return p
	}
	stated, _ := b.view.Endpoints(m.ID)
	for _, e := range stated.Addresses {
		if !b.overlay(e.Addr()) { // a tunnel is no path to itself
			p.Endpoints = append(p.Endpoints, e)
		}
	}
	p.Home = stated.Home
	return p
}

// overlay leaves out the unused addresses of the IPv4 range, which a local network may have.
func (b *builder) overlay(a netip.Addr) bool {
	if !slices.ContainsFunc(b.plan.Mesh.Routes, func(r netip.Prefix) bool { return r.Contains(a) }) {
		return false
	}
	_, used := b.view.Log.DeviceByAddress(a)
	return used || a.Is6()
}

// addresses are this machine's overlay addresses, IPv6 first.
func (b *builder) addresses() []netip.Addr {
	out := []netip.Addr{b.view.Log.Mesh().Address(b.self.ID)}
	if b.self.IPv4.IsValid() {
		out = append(out, b.self.IPv4)
	}
	return out
}

func prefixes(addrs []netip.Addr) []netip.Prefix {
	out := make([]netip.Prefix, len(addrs))
	for i, a := range addrs {
		out[i] = netip.PrefixFrom(a, a.BitLen())
	}
	return out
}
