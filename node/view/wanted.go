package view

import (
	"slices"

	"warren/consensus/trust"
	"warren/mesh"
	"warren/mesh/identity"
)

// Want limits the cached facts (signed keys and endpoints) to the given machines, which must be
// sorted; nil means all. The facts of machines with a role other than device are always kept, since
// any of them may become a peer while no controller is reachable.
func (c *Cache) Want(machines []identity.NodeID) {
	if previous := c.wanted.Swap(&machines); machines != nil && (previous == nil || !slices.Equal(*previous, machines)) {
		c.facts.Prune()
	}
}

// keepsFacts reports whether the facts of a machine belong in the cache.
func (c *Cache) keepsFacts(id identity.NodeID) bool {
	wanted := c.wanted.Load()
	if wanted == nil || *wanted == nil || mesh.Among(*wanted, id) {
		return c.isMemberNode(id)
	}

	d, ok := c.Now().Log.Device(id)
	return ok && !d.Revoked && slices.ContainsFunc(d.Roles, func(role string) bool { return role != trust.RoleDevice })
}
