package policy

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strings"

	"warren/consensus/trust"
	"warren/mesh/identity"
)

// A comparison of two policies must also show what changes for members that have not joined yet. So
// it makes up "imagined" members, one for each selector in the grants: a machine named "tag:web"
// has just that tag. Since grants can depend on the customer, there are also imagined members such
// as "tag:web in customer:acme".

// imaginedIn joins the halves of such a name. anyCustomer and anotherCustomer are two imagined
// customers that no policy names.
const (
	imaginedIn      = " in "
	anyCustomer     = "any customer"
	anotherCustomer = "another customer"
)

// noCustomer is the customer of a member that belongs to none.
const noCustomer = ""

// imaginedDirectory returns one imagined member for each selector in either policy's grants. The
// member is named after the selector, and only that selector and "*" match it. The members that
// only "*" matches come first, and the technicians' machines last. Imagined members belong to no
// customer, and are repeated in each customer in which a grant could treat them differently.
func imaginedDirectory(before, after *Policy) Directory {
	m := &imaginedMembers{seen: map[string]bool{}}
	m.addDevice("*", noCustomer, Device{})
	for _, role := range destinationSide().roles {
		m.addDevice("role:"+role, noCustomer, Device{Roles: []string{role}})
	}
	m.addTechnician("*", noCustomer, Technician{})
	m.addTechnician("role:admin", noCustomer, Technician{Admin: true})

	restaffed := customersWithChangedStaff(before, after)
	for _, p := range []*Policy{before, after} {
		for _, g := range p.Groups {
			for _, one := range g.Members {
				m.addTechnician(one.Name, noCustomer, Technician{})
			}
		}
		for _, c := range p.Customers {
			m.addSources(p, c.Technicians, noCustomer)
		}
		for _, g := range p.Grants {
			m.addSources(p, g.Src, noCustomer)
			m.addDestinations(g.Dst, noCustomer)
			// Packets between two different customers may be affected.
			if g.IP != nil && (g.Across || before.hasBoundaries != after.hasBoundaries) {
				m.addSources(p, g.Src, anyCustomer)
				m.addDestinations(g.Dst, anotherCustomer)
			}

			// A grant with "within" applies inside each of its customers, and to that customer's
			// staff.
			codes := g.Within.Codes
			if g.Within.Each {
				codes = slices.AppendSeq([]string{anyCustomer}, maps.Keys(customersIn(slices.Concat(g.Src, g.Dst))))
				slices.Sort(codes[1:])
			}
			for _, code := range codes {
				m.addSources(p, g.Src, code)
				m.addDestinations(g.Dst, code)
			}
			if g.Within.Each {
				for _, code := range restaffed {
					m.addDestinations(g.Dst, code)
				}
			}
		}
	}

	return Directory{Devices: slices.Concat(m.devices, m.nodes), Technicians: m.technicians}
}

// customersWithChangedStaff returns the customers for which two policies list different
// technicians.
func customersWithChangedStaff(before, after *Policy) []string {
	names := func(p *Policy, code string) (out []string) {
		for _, s := range p.listedStaff(code) {
			if s.Kind == Name {
				out = append(out, s.Name)
				continue
			}
			for _, m := range p.groupMembers(s.Name) {
				out = append(out, m.Name)
			}
		}
		return out
	}

	return slices.DeleteFunc(slices.Concat(before.Codes(), after.Codes()), func(code string) bool {
		return slices.Equal(names(before, code), names(after, code))
	})
}

// inAnyCustomer maps the name of an imagined member of one customer to the name of the same member
// in anyCustomer. It returns "" for other names.
func inAnyCustomer(name string) string {
	if strings.HasPrefix(name, "customer:") {
		return "*" + imaginedIn + anyCustomer
	}
	if selector, _, ok := strings.Cut(name, imaginedIn+"customer:"); ok {
		return selector + imaginedIn + anyCustomer
	}
	return ""
}

// withImaginedRoutes adds an imagined route for each name, tag, site and customer in the grants,
// except for the names of members. Routes need stand-ins of their own, because "*" does not select
// them.
func (d Directory) withImaginedRoutes(members *index, grants []Grant) Directory {
	seen := map[string]bool{}
	for _, g := range grants {
		for _, s := range slices.Concat(g.Src, g.Dst) {
			r := Resource{Kind: Route, Name: s.String(), Route: &trust.Route{}}
			_, device := members.byName[s.Name]
			if s.Kind == WithTag {
				r.Tags = []string{s.Name}
			} else if s.Kind == AtSite {
				r.Site = s.Name
			} else if s.Kind == OfCustomer {
				r.Gateways = []identity.NodeID{imaginedID("device " + s.String())} // a route has its gateway's customer
			} else if s.Kind != Name || device || members.isTechnician(s.Name) {
				continue
			}

			if !seen[r.Name] {
				seen[r.Name] = true
				d.Resources = append(d.Resources, r)
			}
		}
	}
	return d
}

// imaginedMembers collects imagined members without duplicates. nodes are the technicians'
// machines.
type imaginedMembers struct {
	seen           map[string]bool
	devices, nodes []Device
	technicians    []Technician
}

func (m *imaginedMembers) addSources(p *Policy, list []Selector, customer string) {
	for _, s := range list {
		switch s.Kind {
		case Name:
			// The name may also be a machine's. Such a machine sends the same packets as the
			// machine of a technician with that name.
			m.addTechnician(s.Name, customer, Technician{})
		case InGroup:
			for _, one := range p.groupMembers(s.Name) {
				m.addTechnician(one.Name, customer, Technician{})
			}
		case InRole:
			m.addTechnician(s.String(), customer, Technician{Admin: true})
		case Everyone:
			m.addTechnician("*", customer, Technician{})
			m.addDevice("*", customer, Device{})
		case OfCustomer:
			m.addTechnician("*", s.Name, Technician{})
			m.addDevice("*", s.Name, Device{})
		case WithTag, AtSite:
			m.addDestinations([]Selector{s}, customer)
		}
	}
}

func (m *imaginedMembers) addDestinations(list []Selector, customer string) {
	for _, s := range list {
		switch s.Kind {
		case Name, Everyone:
			m.addDevice(s.String(), customer, Device{})
		case InRole:
			m.addDevice(s.String(), customer, Device{Roles: []string{s.Name}})
		case WithTag:
			m.addDevice(s.String(), customer, Device{Tags: []string{s.Name}})
		case AtSite:
			m.addDevice(s.String(), customer, Device{Site: s.Name})
		case OfCustomer:
			m.addDevice("*", s.Name, Device{})
		case InGroup: // a group is never a destination
		}
	}
}

// imaginedName returns the name and the customer label of the imagined member for a selector.
func imaginedName(selector, customer string) (name, label string) {
	switch {
	case customer == noCustomer:
		return selector, ""
	case customer == anyCustomer || customer == anotherCustomer:
		return selector + imaginedIn + customer, imaginedID(customer).String()
	case selector == "*":
		return "customer:" + customer, customer
	}
	return selector + imaginedIn + "customer:" + customer, customer
}

func (m *imaginedMembers) addDevice(selector, customer string, d Device) {
	d.Name, d.Customer = imaginedName(selector, customer)
	if m.seen["device "+d.Name] {
		return
	}

	m.seen["device "+d.Name] = true
	d.ID = imaginedID("device " + d.Name)
	m.devices = append(m.devices, d)
}

func (m *imaginedMembers) addTechnician(selector, customer string, t Technician) {
	name, label := imaginedName(selector, customer)
	if m.seen["technician "+name] {
		return
	}

	m.seen["technician "+name] = true
	t.Name = name
	t.Node = imaginedID("node of " + name)
	m.technicians = append(m.technicians, t)
	// No selector contains a space, so none can match this machine by its name.
	m.nodes = append(m.nodes, Device{ID: t.Node, Name: "node of " + name, Roles: []string{"technician"}, Customer: label})
}

func imaginedID(what string) identity.NodeID {
	sum := sha256.Sum256([]byte("imagined " + what))
	return identity.NodeID(sum[:16])
}
