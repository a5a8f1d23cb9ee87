package view

import (
	"slices"

	"warren/consensus/trust"
	"warren/mesh"
	"warren/mesh/identity"
)

// Want limits the facts that are kept to those of some machines, which are sorted; nil is all.
// The facts of machines with another role than device are always kept: any of them may become
// a peer while no controller can be asked.
func (c *Cache) Want(machines []identity.NodeID) {
	if was := c.wanted.Swap(&machines); machines != nil && (was == nil || !slices.Equal(*was, machines)) {
		c.facts.Prune()
	}
}

func (c *Cache) keepsFacts(id identity.NodeID) bool {
	wanted := c.wanted.Load()
	if wanted == nil || *wanted == nil || mesh.Among(*wanted, id) {
		return c.known(id)
	}
	d, ok := c.Now().Log.Device(id)
	return ok && !d.Revoked && slices.ContainsFunc(d.Roles, func(role string) bool { return role != trust.RoleDevice })
}
