package policy

import (
	"slices"

	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Visibility is whose things somebody may be shown. What belongs to no customer is the
// provider's own, and is shown to everybody. The zero value shows no customer.
type Visibility struct {
	// All says that nothing is hidden.
	All bool
	// Customers are the codes of those that are shown, sorted.
	Customers []string
	// peers are the machines of other customers that the policy lets the machine meet.
	peers map[identity.NodeID]bool
}

// Customer tells whether what bears a customer's label may be shown.
func (v Visibility) Customer(label string) bool {
	if v.All || label == "" {
		return true
	}
	_, found := slices.BinarySearch(v.Customers, identity.CustomerCode(label))
	return found
}

// Device tells whether a member may be shown.
func (v Visibility) Device(d trust.Device) bool { return v.Customer(d.Customer) || v.peers[d.ID] }

// VisibleOn is what programs on a machine are shown: its own customer, and the machines that it
// may meet. A controller is shown everything.
func (c *Compiled) VisibleOn(node identity.NodeID) Visibility {
	d, ok := c.x.byID[node]
	if !c.policy.boundaries || ok && slices.Contains(c.x.dir.Devices[d].Roles, trust.RoleController) {
		return Visibility{All: true}
	}
	if !ok {
		return Visibility{}
	}
	v := Visibility{peers: map[identity.NodeID]bool{}}
	if code := identity.CustomerCode(c.x.dir.Devices[d].Customer); code != "" {
		v.Customers = []string{code}
	}
	for i := range c.peers(d).all() {
		v.peers[c.x.dir.Devices[i].ID] = true
	}
	return v
}

// VisibleTo is what a technician is shown: what their machine is, and every customer on which,
// or on one of whose things, they have a verb, whose register they may read, or that they manage.
// Admins are shown everything, and so is whoever has a verb or the register on "*" by a grant
// without "within".
func (c *Compiled) VisibleTo(technician string) Visibility {
	t, ok := c.x.technicians[technician]
	if !ok {
		return Visibility{All: !c.policy.boundaries}
	}
	v := c.VisibleOn(c.x.dir.Technicians[t].Node)
	rows := c.policy.registerRights(c.x.person(t), c.x.dir.Clock.admits).Read
	if v.All || rows.All { // admins read all rows
		return Visibility{All: true}
	}
	v.Customers = slices.Concat(v.Customers, rows.Codes, c.x.dir.Technicians[t].Manages)
	reached := c.x.setOf()
	for i := range c.grants {
		g := &c.grants[i]
		if !g.people.has(t) {
			continue
		}
		reached.join(g.targets)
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
	for code, things := range c.x.customers {
		if things.meets(reached) {
			v.Customers = append(v.Customers, code)
		}
	}
	slices.Sort(v.Customers)
	v.Customers = slices.Compact(v.Customers)
	return v
}
