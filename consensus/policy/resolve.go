package policy

import (
	"slices"

	"warren/mesh/identity"
)

// This file extracts from a compiled policy the rules that one machine has to enforce: the "verbs"
// (session rights such as shell) that technicians have on it, and the packets that it accepts. A
// gateway also enforces them for what is behind it: stock WireGuard clients, and its site's
// resources, which are routes, hosts (named LAN addresses) and internet exits.

// SessionGrant holds the rights that one grant gives one technician on one device.
type SessionGrant struct {
	Grant      int // index in Policy.Grants
	Technician *Technician
	// Verbs are in the order of the function Verbs.
	Verbs []Verb
	// Users are the grant's OS users; empty if no verb takes one.
	Users []string
	// Consent and Clipboard come from the grant. Consent is always set if the machine belongs to
	// its user, or if the grant is withheld there.
	Consent   bool
	Clipboard Clipboard
	Record    Record
	// Forward has the TCP and UDP ports to which the verb forward is limited.
	Forward []Ports
	// Block comes from the grant, and is set only for a managed machine.
	Block bool
	// NoticeOptional comes from the grant, and is set only for a managed machine.
	NoticeOptional bool
}

// Sessions returns the technicians' rights on device, ordered by technician as in the Directory,
// then by grant. Verbs that the device's ownership forbids are already left out.
func (c *Compiled) Sessions(device identity.NodeID) []SessionGrant {
	d, ok := c.index.byID[device]
	if !ok {
		return nil
	}
	return c.sessionsOn(d)
}

// HostSessions returns the technicians' rights on a host of the site with that label.
func (c *Compiled) HostSessions(site, host string) []SessionGrant {
	d, ok := c.index.findHost(site, host)
	if !ok {
		return nil
	}
	return c.sessionsOn(d)
}

// HostVerbs returns the named technician's verbs on a host. Any verb lets the technician wake it.
func (c *Compiled) HostVerbs(technician, site, host string) []Verb {
	t, known := c.index.technicians[technician]
	d, ok := c.index.findHost(site, host)
	if !known || !ok {
		return nil
	}

	var verbs verbSet
	for i := range c.grants {
		if g := &c.grants[i]; g.technicians.has(t) && g.targets.has(d) {
			verbs |= g.verbsOn(kindLAN)
		}
	}
	return verbs.list()
}

// Withheld returns the verbs that grants do not give on device, because it holds the key of another
// and they do not name it. The order is that of Sessions.
func (c *Compiled) Withheld(device identity.NodeID) []SessionGrant {
	if !c.HoldsKeys(device) {
		return nil
	}

	return c.sessionGrants(c.index.byID[device], func(verbs verbSet, isWithheld bool) verbSet {
		if !isWithheld {
			return 0
		}
		return verbs &^ verbsWithoutName()
	})
}

// sessionsOn returns the rights on the device or host with index d in the Directory.
func (c *Compiled) sessionsOn(d int) []SessionGrant {
	return c.sessionGrants(d, func(verbs verbSet, isWithheld bool) verbSet {
		if isWithheld {
			return verbs & verbsWithoutName()
		}
		return verbs
	})
}

// sessionGrants returns a SessionGrant for each grant on position d and each of its technicians, with
// the verbs that pick returns, if there are any.
func (c *Compiled) sessionGrants(d int, pick func(verbs verbSet, isWithheld bool) verbSet) []SessionGrant {
	var out []SessionGrant
	kind := c.index.kindAt(d)
	for i := range c.grants {
		g := &c.grants[i]
		if !g.verbTargets.has(d) {
			continue
		}

		for t := range g.technicians.all() {
			isWithheld := c.index.isWithheld(g, t, d)
			one := SessionGrant{
				Grant: g.number, Technician: &c.index.dir.Technicians[t], Verbs: pick(g.verbsOn(kind), isWithheld).list(),
				Consent: g.Consent || isWithheld || kind == kindBYOD, Clipboard: g.Clipboard, Record: g.Record, Forward: g.forward,
				Block: g.Block && kind.canBlock() && !isWithheld, NoticeOptional: g.NoticeOptional && kind.canSkipNotice() && !isWithheld,
			}
			if slices.ContainsFunc(one.Verbs, Verb.TakesUser) {
				one.Users = g.Users
			}
			if len(one.Verbs) > 0 {
				out = append(out, one)
			}
		}
	}

	at := func(g SessionGrant) int { return c.index.technicians[g.Technician.Name] }
	slices.SortStableFunc(out, func(a, b SessionGrant) int { return at(a) - at(b) })
	return out
}

// Readable returns the machines whose reports a technician may read, in the order of the Directory.
// Any verb except ping allows that. For a machine that only reports its inventory, it takes a grant
// that would otherwise let the technician request its screen.
func (c *Compiled) Readable(technician string) []*Device {
	t, ok := c.index.technicians[technician]
	if !ok {
		return nil
	}

	out := c.index.setOf()
	for i := range c.grants {
		g := &c.grants[i]
		if !g.technicians.has(t) {
			continue
		}
		if g.verbsOn(kindManaged)&^Ping.bit() != 0 {
			out.addAll(g.targets.intersect(c.index.byKind[kindManaged]))
			out.addAll(g.targets.intersect(c.index.byKind[kindUnconfirmed]))
		}
		if g.verbsOn(kindBYOD)&^Ping.bit() != 0 {
			out.addAll(g.targets.intersect(c.index.byKind[kindBYOD]))
			out.addAll(g.targets.intersect(c.index.byKind[kindInventory]))
		}
	}
	return c.index.partiesOf(out).Devices
}

// Parties are senders or receivers of packets, in the order of the Directory.
type Parties struct {
	Devices   []*Device
	Resources []*Resource
}

func (x *index) partiesOf(s bitSet) (out Parties) {
	for i := range s.all() {
		if r := x.resourceAt(i); r != nil {
			out.Resources = append(out.Resources, r)
		} else {
			out.Devices = append(out.Devices, &x.dir.Devices[i])
		}
	}
	return out
}

// PacketGrant lets every party in From send to every party in To. Neither is empty.
type PacketGrant struct {
	Grant    int // index in Policy.Grants
	From, To Parties
	IP       []Ports
}

// Packets returns the packets that others may send to device, by grant.
func (c *Compiled) Packets(device identity.NodeID) []PacketGrant {
	d, ok := c.index.byID[device]
	if !ok {
		return nil
	}

	var out []PacketGrant
	self := c.index.setOf(d)
	for _, g := range c.grants {
		if g.receivers.has(d) {
			out = c.appendPackets(out, g.number, g.senders.without(self), self, g.IP)
		}
	}
	return out
}

// Forwarded returns the packets that may be sent to the clients and resources behind a gateway, by
// grant. It includes the pings that verbs imply.
func (c *Compiled) Forwarded(gateway identity.NodeID) []PacketGrant {
	d, ok := c.index.byID[gateway]
	if !ok || c.index.behindGateway[d] == nil {
		return nil
	}

	var out []PacketGrant
	behind := c.index.setOf(c.index.behindGateway[d]...)
	for _, g := range c.grants {
		if !g.receivers.overlaps(behind) && !g.verbTargets.overlaps(behind) {
			continue
		}

		i := g.number
		to := g.receivers.intersect(behind)
		out = c.appendPackets(out, i, g.senders, to.without(c.index.exits), g.IP)
		// Only some senders can use an exit.
		out = c.appendPackets(out, i, g.senders.intersect(c.index.exitUsers), to.intersect(c.index.exits), g.IP)
		// A technician with a verb may ping the target, unless it is a host outside every route.
		out = c.appendPackets(out, i, g.technicianNodes.without(g.senders), g.verbTargets.intersect(behind).without(c.index.unroutedHosts), []Ports{{Protocol: ICMP}})
	}
	return out
}

func (c *Compiled) appendPackets(list []PacketGrant, grant int, from, to bitSet, ip []Ports) []PacketGrant {
	if from.isEmpty() || to.isEmpty() {
		return list
	}
	return append(list, PacketGrant{grant, c.index.partiesOf(from), c.index.partiesOf(to), ip})
}
