package view

import (
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
)

// RegisterRights returns a technician's current rights to the component register. Admins have all
// rights, even while the policy cannot be read.
func (c *Cache) RegisterRights(t trust.Technician) policy.RegisterRights {
	snapshot := c.Now()
	return snapshot.Policy.RegisterRights(snapshot.Log, t, time.Now())
}
