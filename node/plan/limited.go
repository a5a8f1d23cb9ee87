package plan

import (
	"bytes"
	"slices"

	"warren/mesh"
	"warren/mesh/identity"
)

// limited fills in the limited peers. None displaces a peer whose key it states.
func (b *builder) limited() {
	var mates []identity.NodeID
	if b.plan.Pool != nil {
		mates = slices.DeleteFunc(slices.Clone(b.plan.Pool.Members), func(id identity.NodeID) bool { return b.findPeer(id) != nil })
	}
	if len(b.wants.Limited)+len(mates) == 0 || !b.inForce || b.view.Keys == nil {
		return
	}
	owner := b.ownKeys(len(b.plan.Mesh.Peers))
	for _, p := range b.plan.Mesh.Peers {
		d, _ := b.view.Log.Device(p.ID)
		owner[p.WireGuard], owner[p.Disco] = d.Name, d.Name
	}
	for i := range b.dir.Devices {
		d := &b.dir.Devices[i]
		inPool := mesh.Among(mates, d.ID)
		if !inPool && !slices.Contains(b.wants.Limited, d.ID) || d.ID == b.self.ID || d.Client != nil || b.findPeer(d.ID) != nil {
			continue
		}
		k, ok := b.view.Keys(d.ID)
		if m := (stated{d, k.WireGuard, k.Disco}); ok && !b.claims(owner, m) {
			p := b.peer(m)
			p.Limited = true
			p.InPool = inPool
			b.plan.Limited = append(b.plan.Limited, p)
		}
	}
	slices.SortFunc(b.plan.Limited, byID)
}

func byID(a, b mesh.Peer) int { return bytes.Compare(a.ID[:], b.ID[:]) }

// Tunnels is Mesh with the limited peers among the others, for the engine.
func (p Plan) Tunnels() mesh.Config {
	c := p.Mesh
	if len(p.Limited) > 0 {
		c.Peers = slices.Concat(c.Peers, p.Limited)
		slices.SortFunc(c.Peers, byID)
	}
	return c
}

// IsLimited tells whether a member is a limited peer.
func (p Plan) IsLimited(id identity.NodeID) bool {
	return slices.ContainsFunc(p.Limited, func(l mesh.Peer) bool { return l.ID == id })
}
