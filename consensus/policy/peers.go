package policy

import (
	"iter"

	"warren/mesh/identity"
)

// Peers gives the machines that device may meet at all, in the order of the
// Directory: a controller meets everyone, a technician's node every machine on
// which the technician has a verb, and two machines meet where either may send
// to the other. A gateway meets in place of its clients and its site's resources.
// It is symmetric.
func (c *Compiled) Peers(device identity.NodeID) iter.Seq[*Device] {
	return func(yield func(*Device) bool) {
		d, ok := c.x.byID[device]
		if !ok || c.x.clients.has(d) {
			return
		}
		for i := range c.peers(d).all() {
			if !yield(&c.x.dir.Devices[i]) {
				return
			}
		}
	}
}

// Remote gives the clients and resources of other gateways that device, or anything
// behind it, has a grant with, in either direction.
func (c *Compiled) Remote(device identity.NodeID) Parties {
	d, ok := c.x.byID[device]
	if !ok || c.x.clients.empty() && len(c.x.dir.Resources) == 0 {
		return Parties{}
	}
	here := c.x.servedBy(d)
	return c.x.parties(c.partners(here).without(c.x.agents).without(here))
}

// MaySend reports whether device is a source of any "ip" grant.
func (c *Compiled) MaySend(device identity.NodeID) bool {
	d, ok := c.x.byID[device]
	for i := range c.grants {
		if ok && c.grants[i].senders.has(d) {
			return true
		}
	}
	return false
}

// MayExit reports whether device may send anything through the exit of that name.
func (c *Compiled) MayExit(device identity.NodeID, exit string) bool {
	d, ok := c.x.byID[device]
	return ok && c.x.named(exit).both(c.x.exits).meets(c.destinations(c.x.setOf(d)))
}

func (c *Compiled) peers(d int) set {
	controllers := c.x.roles["controller"]
	out := c.x.setOf()
	if controllers != nil && controllers.has(d) {
		out.join(c.x.agents)
	} else {
		out.join(controllers)
		out.join(c.x.serving(c.partners(c.x.servedBy(d))))
	}
	out.remove(d)
	return out
}

// partners are those that any of here has a grant with, in either direction.
func (c *Compiled) partners(here set) set {
	out := c.destinations(here)
	exits, others := here.both(c.x.exits), here.without(c.x.exits)
	for i := range c.grants {
		g := &c.grants[i]
		if g.receivers.meets(others) {
			out.join(g.senders)
		} else if g.receivers.meets(exits) {
			out.join(g.senders.both(c.x.exitUsers))
		}
		if g.reached.meets(here) {
			out.join(g.nodes)
		}
	}
	return out
}

// destinations are those to which any of from may send, or on which its technician
// has a verb.
func (c *Compiled) destinations(from set) set {
	out := c.x.setOf()
	exitUsers := from.both(c.x.exitUsers)
	for i := range c.grants {
		g := &c.grants[i]
		if g.senders.meets(exitUsers) {
			out.join(g.receivers)
		} else if g.senders.meets(from) {
			out.join(g.receivers.without(c.x.exits))
		}
		if g.nodes.meets(from) {
			out.join(g.reached)
		}
	}
	return out
}

// pings are those that s may ping without a grant of ICMP: what it has any other
// right on, and the machines that take its overlay address from a tunnel. A gateway
// and its clients ping each other.
func (c *Compiled) pings(s int) set {
	self := c.x.setOf(s)
	out := c.destinations(self)
	switch {
	case c.x.agents.has(s):
		out.join(c.peers(s))
		out.join(c.x.servedBy(s).both(c.x.clients))
	case c.x.clients.has(s):
		out.join(c.x.serving(c.partners(self)))
		out.join(c.x.serving(self))
	}
	out.remove(s)
	return out.without(c.x.unrouted)
}

// servedBy is machine d with the clients and resources behind it.
func (x *index) servedBy(d int) set {
	out := x.setOf(x.behind[d]...)
	out.add(d)
	return out
}

// serving is s with gateways in place of clients and resources.
func (x *index) serving(s set) set {
	out := s.both(x.agents)
	for i := range s.without(x.agents).all() {
		for g := range x.gateways(i) {
			out.add(g)
		}
	}
	return out
}

// gateways yields those of a client or resource.
func (x *index) gateways(i int) iter.Seq[int] {
	return func(yield func(int) bool) {
		var ids []identity.NodeID
		if r := x.resource(i); r != nil {
			ids = r.Gateways
		} else {
			ids = []identity.NodeID{x.dir.Devices[i].Client.Gateway}
		}
		for _, id := range ids {
			if g, ok := x.byID[id]; ok && !yield(g) {
				return
			}
		}
	}
}
