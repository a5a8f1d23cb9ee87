package policy

import (
	"slices"

	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Visibility says which customers a viewer may see. Anything that belongs to no customer is the
// provider's own, and is shown to everybody. The zero value shows no customer.
type Visibility struct {
	// All means that nothing is hidden.
	All bool
	// Customers has the sorted codes of the visible customers.
	Customers []string
	// peers has the peers of the viewer's machine, which are visible even in other customers.
	peers map[identity.NodeID]bool
}

// Customer reports whether things with a customer's label may be shown.
func (v Visibility) Customer(label string) bool {
	if v.All || label == "" {
		return true
	}
	_, found := slices.BinarySearch(v.Customers, identity.CustomerCode(label))
	return found
}

// Device reports whether a member may be shown.
func (v Visibility) Device(d trust.Device) bool { return v.Customer(d.Customer) || v.peers[d.ID] }

// VisibleOn returns what programs on a machine may see: the machine's own customer, and its peers.
// A controller sees everything, as does every machine if the policy does not separate customers
// (has no boundaries).
func (c *Compiled) VisibleOn(node identity.NodeID) Visibility {
	d, ok := c.index.byID[node]
	isController := ok && slices.Contains(c.index.dir.Devices[d].Roles, trust.RoleController)
	if !c.policy.hasBoundaries || isController {
		return Visibility{All: true}
	}
	if !ok {
		return Visibility{}
	}

	v := Visibility{peers: map[identity.NodeID]bool{}}
	if code := identity.CustomerCode(c.index.dir.Devices[d].Customer); code != "" {
		v.Customers = []string{code}
	}
	for i := range c.peersOf(d).all() {
		v.peers[c.index.dir.Devices[i].ID] = true
	}
	return v
}

// VisibleTo returns what a technician may see: everything that is visible on their machine, and
// each customer
//   - that they manage,
//   - whose rows they may read in the register (the inventory), or whose monitoring, or
//   - on which, or on any of whose machines, routes and hosts, they have a verb (a session right).
//
// Admins see everything. So does a technician who has a verb, the register or the monitoring
// on "*", unless the grant's "within" confines it to single customers.
func (c *Compiled) VisibleTo(technician string) Visibility {
	t, ok := c.index.technicians[technician]
	if !ok {
		return Visibility{All: !c.policy.hasBoundaries}
	}

	v := c.VisibleOn(c.index.dir.Technicians[t].Node)
	var readable Owners
	for _, a := range areas() {
		readable.add(c.policy.rightsIn(a, c.index.personAt(t), c.index.dir.Clock.surelyInPeriod).Read)
	}
	if v.All || readable.All { // admins read all rows
		return Visibility{All: true}
	}
	v.Customers = slices.Concat(v.Customers, readable.Codes, c.index.dir.Technicians[t].Manages)

	// Add the customers that the technician's grants name. g.customer is set if "within" confines
	// g.
	reached := c.index.setOf()
	for i := range c.grants {
		g := &c.grants[i]
		if !g.technicians.has(t) {
			continue
		}
		reached.addAll(g.targets)
		for _, s := range g.Dst {
			switch {
			case s.Kind == Everyone && g.customer == "":
				return Visibility{All: true}
			case s.Kind == Everyone:
				v.Customers = append(v.Customers, g.customer)
			case s.Kind == OfCustomer && (g.customer == "" || g.customer == s.Name):
				v.Customers = append(v.Customers, s.Name)
			}
		}
	}

	// Add the customers that own anything that those grants select.
	for code, positions := range c.index.customers {
		if positions.overlaps(reached) {
			v.Customers = append(v.Customers, code)
		}
	}

	slices.Sort(v.Customers)
	v.Customers = slices.Compact(v.Customers)
	return v
}
