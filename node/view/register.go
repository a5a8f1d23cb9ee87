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

// MonitorRights returns what "monitor" gives a technician now, and where they may only watch.
func (c *Cache) MonitorRights(t trust.Technician) policy.MonitorRights {
	snapshot := c.Now()
	if snapshot.Policy.Monitored(snapshot.Log, t, time.Now()).None() {
		return policy.MonitorRights{Observer: t.ServiceAccount}
	}

	members, _ := snapshot.Policy.Members(snapshot.Log, time.Now())
	return policy.Compile(snapshot.Policy, members).MonitorRights(t.Name)
}
