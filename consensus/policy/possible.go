package policy

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strings"

	"warren/consensus/trust"
	"warren/mesh/identity"
)

// An imagined member of a customer is called "tag:web in customer:acme". The two customers that
// no policy names have these labels.
const (
	imaginedIn      = " in "
	anyCustomer     = "any customer"
	anotherCustomer = "another customer"
)

// possible is one imagined member for each selector of either policy's grants,
// named by it: a member that nothing but that selector and "*" picks. Those that
// "*" alone picks come first, the machines of the technicians last. They belong to no
// customer, and are imagined once more in each customer where a grant could treat them otherwise.
func possible(before, after *Policy) Directory {
	m := &imaginary{seen: map[string]bool{}}
	m.device("*", "", Device{})
	for _, role := range destination().roles {
		m.device("role:"+role, "", Device{Roles: []string{role}})
	}
	m.technician("*", "", Technician{})
	m.technician("role:admin", "", Technician{Admin: true})
	restaffed := restaffed(before, after)
	for _, p := range []*Policy{before, after} {
		for _, g := range p.Groups {
			for _, one := range g.Members {
				m.technician(one.Name, "", Technician{})
			}
		}
		for _, c := range p.Customers {
			m.sources(p, c.Technicians, "")
		}
		for _, g := range p.Grants {
			m.sources(p, g.Src, "")
			m.destinations(g.Dst, "")
			if g.IP != nil && (g.Across || before.boundaries != after.boundaries) {
				m.sources(p, g.Src, anyCustomer)
				m.destinations(g.Dst, anotherCustomer)
			}
			codes := g.Within.Codes
			if g.Within.Each {
				codes = slices.AppendSeq([]string{anyCustomer}, maps.Keys(customersIn(slices.Concat(g.Src, g.Dst))))
				slices.Sort(codes[1:])
			}
			for _, code := range codes {
				m.sources(p, g.Src, code)
				m.destinations(g.Dst, code)
			}
			if g.Within.Each {
				for _, code := range restaffed {
					m.destinations(g.Dst, code)
				}
			}
		}
	}
	return Directory{Devices: slices.Concat(m.devices, m.nodes), Technicians: m.technicians}
}

// restaffed are the customers for which two policies list different technicians.
func restaffed(before, after *Policy) []string {
	names := func(p *Policy, code string) (out []string) {
		for _, s := range p.listed(code) {
			if s.Kind == Name {
				out = append(out, s.Name)
				continue
			}
			for _, m := range p.members(s.Name) {
				out = append(out, m.Name)
			}
		}
		return out
	}
	return slices.DeleteFunc(slices.Concat(before.Codes(), after.Codes()), func(code string) bool {
		return slices.Equal(names(before, code), names(after, code))
	})
}

// inAnyCustomer gives for the name of an imagined member of one customer that of its like in
// any customer. It is empty for other names.
func inAnyCustomer(name string) string {
	if strings.HasPrefix(name, "customer:") {
		return "*" + imaginedIn + anyCustomer
	}
	if word, _, ok := strings.Cut(name, imaginedIn+"customer:"); ok {
		return word + imaginedIn + anyCustomer
	}
	return ""
}

// withRoutes adds an imagined route for each name, tag, site and customer in the grants, but for the
// names of members. It matters because "*" does not pick it.
func (d Directory) withRoutes(members *index, grants []Grant) Directory {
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
				r.Gateways = []identity.NodeID{imagined("device " + s.String())}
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

type imaginary struct {
	seen           map[string]bool
	devices, nodes []Device
	technicians    []Technician
}

func (m *imaginary) sources(p *Policy, list []Selector, customer string) {
	for _, s := range list {
		switch s.Kind {
		case Name:
			// It may be a machine as well as a person. It sends the same packets then as
			// that person's machine.
			m.technician(s.Name, customer, Technician{})
		case InGroup:
			for _, one := range p.members(s.Name) {
				m.technician(one.Name, customer, Technician{})
			}
		case InRole:
			m.technician(s.String(), customer, Technician{Admin: true})
		case Everyone:
			m.technician("*", customer, Technician{})
			m.device("*", customer, Device{})
		case OfCustomer:
			m.technician("*", s.Name, Technician{})
			m.device("*", s.Name, Device{})
		case WithTag, AtSite:
			m.destinations([]Selector{s}, customer)
		}
	}
}

func (m *imaginary) destinations(list []Selector, customer string) {
	for _, s := range list {
		switch s.Kind {
		case Name, Everyone:
			m.device(s.String(), customer, Device{})
		case InRole:
			m.device(s.String(), customer, Device{Roles: []string{s.Name}})
		case WithTag:
			m.device(s.String(), customer, Device{Tags: []string{s.Name}})
		case AtSite:
			m.device(s.String(), customer, Device{Site: s.Name})
		case OfCustomer:
			m.device("*", s.Name, Device{})
		case InGroup:
		}
	}
}

// imaginedName is what the member that word picks is called in a customer, and its label there.
func imaginedName(word, customer string) (name, label string) {
	switch {
	case customer == "":
		return word, ""
	case customer == anyCustomer || customer == anotherCustomer:
		return word + imaginedIn + customer, imagined(customer).String()
	case word == "*":
		return "customer:" + customer, customer
	}
	return word + imaginedIn + "customer:" + customer, customer
}

func (m *imaginary) device(word, customer string, d Device) {
	d.Name, d.Customer = imaginedName(word, customer)
	if m.seen["device "+d.Name] {
		return
	}
	m.seen["device "+d.Name] = true
	d.ID = imagined("device " + d.Name)
	m.devices = append(m.devices, d)
}

func (m *imaginary) technician(word, customer string, t Technician) {
	name, label := imaginedName(word, customer)
	if m.seen["technician "+name] {
		return
	}
	m.seen["technician "+name] = true
	t.Name, t.Node = name, imagined("node of "+name)
	m.technicians = append(m.technicians, t)
	// No selector has a space in it: none picks this machine by its name.
	m.nodes = append(m.nodes, Device{ID: t.Node, Name: "node of " + name, Roles: []string{"technician"}, Customer: label})
}

func imagined(what string) identity.NodeID {
	sum := sha256.Sum256([]byte("imagined " + what))
	return identity.NodeID(sum[:16])
}
