package plan

import (
	"bytes"
	"slices"

	"warren/mesh"
	"warren/mesh/identity"
)

// addLimitedPeers fills in the limited peers: members that get a tunnel although the policy grants
// them no access. Either this machine asks for them, or they are in its pool, the small group with
// which it gossips in a large mesh. A limited peer never displaces a full peer whose key it
// announces.
func (b *builder) addLimitedPeers() {
	var poolMembers []identity.NodeID
	if b.plan.Pool != nil {
		poolMembers = slices.DeleteFunc(slices.Clone(b.plan.Pool.Members), func(id identity.NodeID) bool { return b.findPeer(id) != nil })
	}
	if len(b.settings.Limited)+len(poolMembers) == 0 || !b.isCurrentMember || b.view.Keys == nil {
		return
	}

	// Reserve the tunnel keys of the full peers.
	owner := b.newKeyOwners(len(b.plan.Mesh.Peers))
	for _, p := range b.plan.Mesh.Peers {
		d, _ := b.view.Log.Device(p.ID)
		owner[p.WireGuard] = d.Name
		owner[p.Disco] = d.Name
	}

	for i := range b.dir.Devices {
		d := &b.dir.Devices[i]
		inPool := mesh.Among(poolMembers, d.ID)
		if !inPool && !slices.Contains(b.settings.Limited, d.ID) {
			continue
		}
		isStockClient := d.Client != nil
		if d.ID == b.self.ID || isStockClient || b.findPeer(d.ID) != nil {
			continue
		}

		k, ok := b.view.Keys(d.ID)
		if m := (keyedMember{d, k.WireGuard, k.Disco}); ok && !b.detectKeyClash(owner, m) {
			p := b.newPeer(m)
			p.Limited = true
			p.InPool = inPool
			b.plan.Limited = append(b.plan.Limited, p)
		}
	}
	slices.SortFunc(b.plan.Limited, byID)
}

func byID(a, b mesh.Peer) int { return bytes.Compare(a.ID[:], b.ID[:]) }

// Tunnels returns the configuration for the tunnel engine: p.Mesh with the limited peers added.
func (p Plan) Tunnels() mesh.Config {
	c := p.Mesh
	if len(p.Limited) > 0 {
		c.Peers = slices.Concat(c.Peers, p.Limited)
		slices.SortFunc(c.Peers, byID)
	}
	return c
}

// IsLimited reports whether a member is a limited peer.
func (p Plan) IsLimited(id identity.NodeID) bool {
	return slices.ContainsFunc(p.Limited, func(l mesh.Peer) bool { return l.ID == id })
}
