package policy

import (
	"slices"
	"time"

	"warren/consensus/trust"
)

// A grant with the key "monitor" lets technicians read what the managed machines and the sources of
// the customers in its "dst" report. It is no verb, since a verb connects machines. "write" adds
// tickets, acknowledgements and short silences.

// MonitorRights says what "monitor" gives a technician, and where they therefore may only watch. The
// zero value is that of a person without such a grant, whom it does not restrict.
type MonitorRights struct {
	// Read includes Write.
	Read, Write Owners
	// Works has the customers that they manage, or on whose machines they have a verb other than ping.
	Works Owners
	// Observer marks a service account, and a person who has "monitor" but works nowhere.
	Observer bool
}

// Applies reports whether the rights give or restrict anything.
func (r MonitorRights) Applies() bool { return r.Observer || !r.Read.None() }

// OnlyWatches reports whether the technician may change nothing of a customer beyond what Write and
// the register allow.
func (r MonitorRights) OnlyWatches(code string) bool {
	return r.Observer || r.Read.Has(code) && !r.Works.Has(code)
}

// Monitored returns the customers whose monitoring a grant lets a technician read at now. Unlike
// Compiled.MonitorRights, it costs nothing for each device.
func (p *Policy) Monitored(log trust.Records, t trust.Technician, now time.Time) Owners {
	if p == nil || !p.monitoring || !Admits(log, t, now) {
		return Owners{}
	}
	return p.rightsIn(monitorArea, personOf(log, t), activeIn(log, now)).Read
}

// MonitorRights returns the rights of the named technician.
func (c *Compiled) MonitorRights(technician string) MonitorRights {
	t, ok := c.index.technicians[technician]
	if !ok {
		return MonitorRights{}
	}

	who := c.index.dir.Technicians[t]
	granted := c.policy.rightsIn(monitorArea, c.index.personAt(t), c.index.dir.Clock.surelyInPeriod)
	rights := MonitorRights{Read: granted.Read, Write: granted.Write, Observer: who.ServiceAccount}
	if who.ServiceAccount || rights.Read.None() {
		return rights
	}

	rights.Works.add(Owners{All: who.Admin, Codes: who.Manages})
	rights.Observer = rights.Works.None()
	for i := range c.grants {
		if g := &c.grants[i]; g.technicians.has(t) && g.verbs&^Ping.bit() != 0 {
			rights.Works.add(c.customersReachedBy(g))
			rights.Observer = false
		}
	}
	return rights
}

// customersReachedBy returns the customers that a grant names, or whose machines it selects.
func (c *Compiled) customersReachedBy(g *compiledGrant) Owners {
	if g.Everywhere() {
		return Owners{All: true}
	}
	return Owners{Codes: c.affectedCustomers(g, slices.Concat([]string{""}, c.codesWithin(Within{Each: true})), nil)}
}

func serviceAccountReason(name string) string {
	return name + " is a service account, which has no verb under any policy"
}
