package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Whoever reads a file or runs a program on a machine can use the keys that are there. So a
// technician who is no admin gets such access to a machine with another technician's or a
// controller's key only from a grant that has the machine's name in "dst". A grant that selects the
// machine in any other way is "withheld" there: it gives ping, the screen with consent, and the
// right to monitor. Its "record" still holds.

// Keys lists the keys on a machine that give more than the machine's own membership.
type Keys struct {
	// Technicians has the names of the people and service accounts who work from the machine. Only a
	// revocation takes a name off the list, because a key that this machine's clock calls invalid may
	// be valid elsewhere.
	Technicians []string
	// Controller is also set before the machine is added to the controllers, since it keeps its key.
	Controller bool
}

// Any reports whether the machine holds such a key.
func (k Keys) Any() bool { return k.Controller || len(k.Technicians) > 0 }

// except returns the keys without a technician's own.
func (k Keys) except(technician string) Keys {
	k.Technicians = slices.DeleteFunc(slices.Clone(k.Technicians), func(name string) bool { return name == technician })
	return k
}

// String describes the keys: "the key of ann and a controller's key".
func (k Keys) String() string {
	var parts []string
	for _, name := range k.Technicians {
		parts = append(parts, "the key of "+name)
	}
	if k.Controller {
		parts = append(parts, "a controller's key")
	}
	return strings.Join(parts, " and ")
}

// Keys returns the keys that the machine holds.
func (d *Device) Keys() Keys {
	return Keys{Technicians: d.Technicians, Controller: d.Candidate || slices.Contains(d.Roles, trust.RoleController)}
}

// HoldsKeys reports whether device is a member with a technician's or a controller's key.
func (c *Compiled) HoldsKeys(device identity.NodeID) bool {
	d, ok := c.index.byID[device]
	return ok && c.index.keyHolders.has(d)
}

// techniciansByNode returns the names of the technicians who are not revoked, by their machine.
func techniciansByNode(technicians []trust.Technician) map[identity.NodeID][]string {
	out := map[identity.NodeID][]string{}
	for _, t := range technicians {
		if !t.Revoked {
			out[t.Node] = append(out[t.Node], t.Name)
		}
	}
	return out
}

// KeyHolders is Members with only the machines that hold keys. It stays small in a large mesh.
func KeyHolders(log trust.Records, now time.Time) Directory {
	techniciansAt := techniciansByNode(log.Technicians())
	controllers := log.Controllers()
	dir, _ := filteredMembers(log, now, func(d trust.Device) bool {
		return techniciansAt[d.ID] != nil || slices.Contains(controllers, d.ID) || slices.Contains(d.Roles, trust.RoleController)
	})
	return dir
}

// needsName reports whether a withheld grant does not give the verb at all.
func (v Verb) needsName() bool { return verbsWithoutName()&v.bit() == 0 }

// verbsWithoutName returns the verbs that a withheld grant still gives. The screen needs consent.
func verbsWithoutName() verbSet { return Ping.bit() | View.bit() | Control.bit() }

// hasOthersKey reports whether a device holds a key that a technician is not entitled to.
func (x *index) hasOthersKey(device, technician int) bool {
	who := &x.dir.Technicians[technician]
	if who.Admin || !x.keyHolders.has(device) {
		return false
	}
	return x.dir.Devices[device].Keys().except(who.Name).Any()
}

// isWithheld reports whether a grant that selects a technician and a device is withheld there.
func (x *index) isWithheld(g *compiledGrant, technician, device int) bool {
	return !g.named.has(device) && x.hasOthersKey(device, technician)
}

// givesInFull reports whether a grant selects a technician and a device, and is not withheld there.
func (c *Compiled) givesInFull(g *compiledGrant, technician, device int) bool {
	return g.technicians.has(technician) && g.targets.has(device) && !c.index.isWithheld(g, technician, device)
}

// withheldTargets returns the targets on which a grant is withheld from a technician.
func (x *index) withheldTargets(g *compiledGrant, technician int) bitSet {
	out := x.setOf()
	for device := range g.targets.intersect(x.keyHolders).all() {
		if x.isWithheld(g, technician, device) {
			out.add(device)
		}
	}
	return out
}

// denyForKeys returns the decision about a verb that only a withheld grant has.
func (c *Compiled) denyForKeys(technician, device int, verb Verb, user string) Decision {
	who := c.index.dir.Technicians[technician].Name
	d := &c.index.dir.Devices[device]

	out := denyWithReason("%s holds %s, so only a grant that names it lets %s use %s there", d.Name, d.Keys().except(who), who, verb)
	out.Missing = Question{Src: Selector{Name: who}, Verb: verb, User: user}.missingGrant([]string{d.Name}, false)
	return out
}

// survivesWithholding reports whether a withheld grant still gives the right.
func (r right) survivesWithholding() bool {
	return !r.verb.needsName() && !r.unattended && !r.block && !r.withoutNotice
}

// leadsToKeys reports whether the grant gives more on a machine that it names than where it is
// withheld.
func (g *compiledGrant) leadsToKeys(k targetKind) bool {
	verbs := g.verbsOn(k)
	isUnattended := verbs&(View.bit()|Control.bit()) != 0 && !g.Consent && k != kindBYOD
	return verbs&^verbsWithoutName() != 0 || isUnattended
}

// isForAdmins reports whether the grant's sources include the role admin.
func (g *Grant) isForAdmins() bool {
	return slices.ContainsFunc(g.Src, func(s Selector) bool { return s.Kind == InRole })
}

// KeyAccess says that a grant selects a machine that holds keys of others.
type KeyAccess struct {
	// Who has the technicians that the grant is for.
	Who     []string
	Machine *Device
	Keys    Keys
}

// Warning describes the access as one that a grant hands over.
func (a KeyAccess) Warning() string {
	return fmt.Sprintf("this hands %s to %s, who can use it on %s", a.Keys, firstFew(a.Who), a.Machine.Name)
}

// KeysHandedOver lists the keys that technicians get at by the grants of after, now or later, and
// did not get at in the same way by those of before. before may be nil.
func KeysHandedOver(before, after *Policy, dir Directory) []KeyAccess {
	x := newIndex(dir.withNamedTechnicians(after))
	type way struct {
		technician, device int
		rights             string
	}
	wayOf := func(g *compiledGrant, technician, device int) way {
		return way{technician, device, fmt.Sprint(g.verbs, g.Users, g.forward, g.Consent, g.Period)}
	}

	known := map[way]bool{}
	if before != nil {
		compileOn(before, x).keyAccess(func(g *compiledGrant, technician, device int) bool {
			if g.named.has(device) {
				known[wayOf(g, technician, device)] = true
			}
			return false
		})
	}
	return compileOn(after, x).keyAccess(func(g *compiledGrant, technician, device int) bool {
		return g.named.has(device) && !known[wayOf(g, technician, device)]
	})
}

// KeysReachedOn says who would get at the keys on a machine, because a grant names it. The machine
// takes the place of its record in dir, if there is one. p may be nil.
func (p *Policy) KeysReachedOn(machine Device, dir Directory) []KeyAccess {
	if p == nil || !machine.Keys().Any() {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(dir.Devices), func(d Device) bool { return d.ID == machine.ID })
	dir.Devices = append(others, machine)
	return slices.DeleteFunc(KeysHandedOver(nil, p, dir), func(a KeyAccess) bool { return a.Machine.ID != machine.ID })
}

// KeysWithheld lists the machines on which the rule about keys takes something from a grant that has
// not ended. p may be nil.
func (p *Policy) KeysWithheld(dir Directory) []KeyAccess {
	if p == nil {
		return nil
	}
	return compileOn(p, newIndex(dir)).keyAccess(func(g *compiledGrant, _, device int) bool { return !g.named.has(device) })
}

// keyAccess lists, by machine, the technicians that a grant would lead to keys of others, whether or
// not it is withheld. It keeps those for which keep returns true.
func (c *Compiled) keyAccess(keep func(g *compiledGrant, technician, device int) bool) (out []KeyAccess) {
	x := c.index
	for device := range x.keyHolders.all() {
		access := KeyAccess{Machine: &x.dir.Devices[device]}
		for i := range c.grants {
			g := &c.grants[i]
			if !g.targets.has(device) || !g.leadsToKeys(x.kindAt(device)) || x.dir.Clock.Ended(g.Until) {
				continue
			}
			for technician := range g.technicians.all() {
				if x.hasOthersKey(device, technician) && keep(g, technician, device) {
					access.Who = append(access.Who, x.dir.Technicians[technician].Name)
				}
			}
		}

		slices.Sort(access.Who)
		access.Who = slices.Compact(access.Who)
		access.Keys = access.Machine.Keys()
		if len(access.Who) == 1 {
			access.Keys = access.Keys.except(access.Who[0])
		}
		if len(access.Who) > 0 {
			out = append(out, access)
		}
	}
	return out
}

// withNamedTechnicians returns d with a made-up technician for each name that p gives verbs, and that
// nobody has yet.
func (d Directory) withNamedTechnicians(p *Policy) Directory {
	x := newIndex(d)
	d.Devices = slices.Clone(d.Devices)
	d.Technicians = slices.Clone(d.Technicians)

	for _, g := range p.Grants {
		for _, s := range g.Src {
			if s.Kind == Name && g.Verbs != nil && x.selectByName(s.Name) == nil {
				d.imagineTechnician(s.Name)
			}
		}
	}
	for _, g := range p.Groups {
		for _, m := range g.Members {
			d.imagineTechnician(m.Name)
		}
	}
	return d
}
