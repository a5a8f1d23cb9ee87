package policy

import (
	"slices"

	"warren/mesh/identity"
)

// SessionGrant is what one technician may do on one device.
type SessionGrant struct {
	Grant      int // place in Policy.Grants
	Technician *Technician
	// Verbs are in the order of Verbs.
	Verbs []Verb
	// Users are as in the policy; empty where no verb takes one.
	Users []string
	// Consent and Clipboard are the grant's; where the machine belongs to its
	// user, that user is always asked.
	Consent   bool
	Clipboard Clipboard
	Record    Record
	// Forward are the ports of TCP and UDP to which that verb is limited.
	Forward []Ports
}

// Sessions gives what technicians may do on device, by technician as in the
// Directory, then by grant. What the ownership of the device forbids is left
// out already.
func (c *Compiled) Sessions(device identity.NodeID) []SessionGrant {
	d, ok := c.x.byID[device]
	if !ok {
		return nil
	}
	return c.sessions(d)
}

// HostSessions is Sessions for an adopted host of the site with that label.
func (c *Compiled) HostSessions(site, host string) []SessionGrant {
	d, ok := c.x.host(site, host)
	if !ok {
		return nil
	}
	return c.sessions(d)
}

// HostVerbs are the verbs of the technician of that name on an adopted host. Whoever
// has one may wake the host.
func (c *Compiled) HostVerbs(technician, site, host string) []Verb {
	t, known := c.x.technicians[technician]
	d, ok := c.x.host(site, host)
	if !known || !ok {
		return nil
	}
	var verbs verbSet
	for i := range c.grants {
		if g := &c.grants[i]; g.people.has(t) && g.targets.has(d) {
			verbs |= g.verbsOn(lan)
		}
	}
	return verbs.list()
}

func (c *Compiled) sessions(d int) []SessionGrant {
	var out []SessionGrant
	n := c.x.nature(d)
	for i := range c.grants {
		g := &c.grants[i]
		if !g.reached.has(d) {
			continue
		}
		list := g.verbsOn(n).list()
		users := g.Users
		if !slices.ContainsFunc(list, Verb.TakesUser) {
			users = nil
		}
		for t := range g.people.all() {
			out = append(out, SessionGrant{g.number, &c.x.dir.Technicians[t], list, users, g.Consent || n == byod, g.Clipboard, g.Record, g.forward})
		}
	}
	at := func(g SessionGrant) int { return c.x.technicians[g.Technician.Name] }
	slices.SortStableFunc(out, func(a, b SessionGrant) int { return at(a) - at(b) })
	return out
}

// Readable gives the machines whose reports a technician may read, in the order of the
// Directory: those on which they have any verb but ping. One that only reports its inventory
// is read by whoever could otherwise ask for its screen.
func (c *Compiled) Readable(technician string) []*Device {
	t, ok := c.x.technicians[technician]
	if !ok {
		return nil
	}
	out := c.x.setOf()
	for i := range c.grants {
		g := &c.grants[i]
		if !g.people.has(t) {
			continue
		}
		if g.verbsOn(managed)&^Ping.bit() != 0 {
			out.join(g.targets.both(c.x.byNature[managed]))
			out.join(g.targets.both(c.x.byNature[unconfirmed]))
		}
		if g.verbsOn(byod)&^Ping.bit() != 0 {
			out.join(g.targets.both(c.x.byNature[byod]))
			out.join(g.targets.both(c.x.byNature[inventory]))
		}
	}
	return c.x.parties(out).Devices
}

// Parties are senders or receivers of packets, in the order of the Directory.
type Parties struct {
	Devices   []*Device
	Resources []*Resource
}

func (x *index) parties(s set) (out Parties) {
	for i := range s.all() {
		if r := x.resource(i); r != nil {
			out.Resources = append(out.Resources, r)
		} else {
			out.Devices = append(out.Devices, &x.dir.Devices[i])
		}
	}
	return out
}

// PacketGrant lets all in From send to all in To. Neither is empty.
type PacketGrant struct {
	Grant    int // place in Policy.Grants
	From, To Parties
	IP       []Ports
}

// Packets gives what others may send to device, by grant.
func (c *Compiled) Packets(device identity.NodeID) []PacketGrant {
	d, ok := c.x.byID[device]
	if !ok {
		return nil
	}
	var out []PacketGrant
	self := c.x.setOf(d)
	for _, g := range c.grants {
		if g.receivers.has(d) {
			out = c.appendPackets(out, g.number, g.senders.without(self), self, g.IP)
		}
	}
	return out
}

// Forwarded gives what may be sent to the clients and resources behind a gateway, by
// grant, with the pings that follow from verbs.
func (c *Compiled) Forwarded(gateway identity.NodeID) []PacketGrant {
	d, ok := c.x.byID[gateway]
	if !ok || c.x.behind[d] == nil {
		return nil
	}
	var out []PacketGrant
	behind := c.x.setOf(c.x.behind[d]...)
	for _, g := range c.grants {
		if !g.receivers.meets(behind) && !g.reached.meets(behind) {
			continue
		}
		i, to := g.number, g.receivers.both(behind)
		out = c.appendPackets(out, i, g.senders, to.without(c.x.exits), g.IP)
		out = c.appendPackets(out, i, g.senders.both(c.x.exitUsers), to.both(c.x.exits), g.IP)
		out = c.appendPackets(out, i, g.nodes.without(g.senders), g.reached.both(behind).without(c.x.unrouted), []Ports{{Protocol: ICMP}})
	}
	return out
}

func (c *Compiled) appendPackets(list []PacketGrant, grant int, from, to set, ip []Ports) []PacketGrant {
	if from.empty() || to.empty() {
		return list
	}
	return append(list, PacketGrant{grant, c.x.parties(from), c.x.parties(to), ip})
}
