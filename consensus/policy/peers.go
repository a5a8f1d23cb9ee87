package policy

import (
	"iter"

	"warren/mesh/identity"
)

// This file derives from the grants which machines need WireGuard tunnels to each other. Only
// "agents", the machines that run warren, can be such peers. Stock WireGuard "clients" and a site's
// "resources" (routes, hosts and internet exits) sit behind gateways. Each of them has a
// "position", its index in the Directory of members. A grant connects positions in two ways: its
// senders may send packets to its receivers, and its technicians have "verbs" (session rights) on
// its targets.

// Peers yields the machines to which device may have a tunnel, in the order of the Directory. A
// controller is a peer of every machine. A technician's node is a peer of every machine on which
// the technician has a verb. Two machines are also peers if either may send to the other. A gateway
// stands in for its clients and its site's resources. The relation is symmetric.
func (c *Compiled) Peers(device identity.NodeID) iter.Seq[*Device] {
	return func(yield func(*Device) bool) {
		d, ok := c.index.byID[device]
		if !ok || c.index.clients.has(d) {
			return
		}
		for i := range c.peersOf(d).all() {
			if !yield(&c.index.dir.Devices[i]) {
				return
			}
		}
	}
}

// Remote returns the clients and resources of other gateways that device, or anything
// behind it, has a grant with, in either direction.
func (c *Compiled) Remote(device identity.NodeID) Parties {
	d, ok := c.index.byID[device]
	onlyAgents := c.index.clients.isEmpty() && len(c.index.dir.Resources) == 0
	if !ok || onlyAgents {
		return Parties{}
	}

	local := c.index.servedBy(d)
	return c.index.partiesOf(c.partnersOf(local).without(c.index.agents).without(local))
}

// MaySend reports whether device is a source of any "ip" grant.
func (c *Compiled) MaySend(device identity.NodeID) bool {
	d, ok := c.index.byID[device]
	for i := range c.grants {
		if ok && c.grants[i].senders.has(d) {
			return true
		}
	}
	return false
}

// MayExit reports whether device may send anything through the exit of that name.
func (c *Compiled) MayExit(device identity.NodeID, exit string) bool {
	d, ok := c.index.byID[device]
	return ok && c.index.selectByName(exit).intersect(c.index.exits).overlaps(c.destinationsOf(c.index.setOf(d)))
}

// peersOf implements Peers for a position in the Directory.
func (c *Compiled) peersOf(d int) bitSet {
	controllers := c.index.roles["controller"]
	out := c.index.setOf()
	if controllers != nil && controllers.has(d) {
		out.addAll(c.index.agents)
	} else {
		out.addAll(controllers)
		out.addAll(c.index.servingAgents(c.partnersOf(c.index.servedBy(d))))
	}
	out.remove(d)
	return out
}

// partnersOf returns the positions that share a grant with any position in local, in either
// direction.
func (c *Compiled) partnersOf(local bitSet) bitSet {
	out := c.destinationsOf(local)
	exits := local.intersect(c.index.exits)
	others := local.without(c.index.exits)

	for i := range c.grants {
		g := &c.grants[i]
		if g.receivers.overlaps(others) {
			out.addAll(g.senders)
		} else if g.receivers.overlaps(exits) {
			out.addAll(g.senders.intersect(c.index.exitUsers)) // only some senders can use an exit
		}
		if g.verbTargets.overlaps(local) {
			out.addAll(g.technicianNodes)
		}
	}
	return out
}

// destinationsOf returns the positions to which any machine in from may send, or on which that
// machine's technician has a verb.
func (c *Compiled) destinationsOf(from bitSet) bitSet {
	out := c.index.setOf()
	exitUsers := from.intersect(c.index.exitUsers)
	for i := range c.grants {
		g := &c.grants[i]
		if g.senders.overlaps(exitUsers) {
			out.addAll(g.receivers)
		} else if g.senders.overlaps(from) {
			out.addAll(g.receivers.without(c.index.exits))
		}
		if g.technicianNodes.overlaps(from) {
			out.addAll(g.verbTargets)
		}
	}
	return out
}

// pingTargets returns the positions that src may ping without a grant of ICMP: everything on which
// it has another right, and the machines that accept its overlay address from a tunnel. A gateway
// and its clients may ping each other.
func (c *Compiled) pingTargets(src int) bitSet {
	self := c.index.setOf(src)
	out := c.destinationsOf(self)
	switch {
	case c.index.agents.has(src):
		out.addAll(c.peersOf(src))
		out.addAll(c.index.servedBy(src).intersect(c.index.clients))
	case c.index.clients.has(src):
		out.addAll(c.index.servingAgents(c.partnersOf(self)))
		out.addAll(c.index.servingAgents(self))
	}

	out.remove(src)
	return out.without(c.index.unroutedHosts) // no packet reaches a host outside its site's routes
}

// servedBy returns machine d and the clients and resources behind it.
func (x *index) servedBy(d int) bitSet {
	out := x.setOf(x.behindGateway[d]...)
	out.add(d)
	return out
}

// servingAgents returns s with each client and resource replaced by its gateways.
func (x *index) servingAgents(s bitSet) bitSet {
	out := s.intersect(x.agents)
	for i := range s.without(x.agents).all() {
		for g := range x.gatewaysOf(i) {
			out.add(g)
		}
	}
	return out
}

// gatewaysOf yields the gateways of a client or resource.
func (x *index) gatewaysOf(i int) iter.Seq[int] {
	return func(yield func(int) bool) {
		var ids []identity.NodeID
		if r := x.resourceAt(i); r != nil {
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
