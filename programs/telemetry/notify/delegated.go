package notify

import (
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/receivers"
	"warren/mesh/identity"
)

// customerSettings reads a customer's own file, which its managers write. It has only mail receivers,
// because a webhook would leave from the controllers' network. They use the mesh's mail server, and
// every route is limited to the customer.
func (p *parser) customerSettings(root *yaml.Node) *settings {
	code := p.known.customer
	mesh := p.known.mesh
	f := p.fields(root, "receivers", "routes", "timezone")
	s := &settings{}
	if mesh != nil {
		s.server = mesh.server
		s.zone = mesh.zone
	}
	for _, n := range p.list(f["receivers"]) {
		if s.server == nil {
			p.fail(n.Line, `the mesh has no mail server; ask an admin to add "smtp" to its receivers file`)
			return s
		}
		p.fields(n, "name", "mail", "language", "tickets", receivers.TicketsSince)
	}
	p.receiversAndRoutes(f, s)

	isAnother := func(label string) bool {
		isItsName := p.known.places != nil && slices.Equal(p.known.places.Customers(label), []string{code})
		return !isItsName && !identity.SameCustomer(label, code)
	}
	for _, r := range s.receivers {
		r.name = receivers.CustomerName(code, r.name)
		r.customer = code
		for i, to := range r.routes {
			if slices.ContainsFunc(to.customers, isAnother) {
				p.fail(0, "a route in the file of %s cannot be for another customer", code)
			}
			r.routes[i].customers, r.routes[i].delegated = []string{code}, true
		}
	}
	return s
}

// withCustomers returns the mesh's settings with the receivers in these customers' files, in place of
// those that it had of customers. unused says by the customer's code why a file is left out.
func (s *settings) withCustomers(files []*fleetv1.Document) (_ *settings, unused map[string]string) {
	unused = map[string]string{}
	all := *s
	all.receivers = slices.DeleteFunc(slices.Clone(s.receivers), func(r *receiver) bool { return r.customer != "" })
	for _, file := range files {
		own, result := parse(file.GetBody(), vocabulary{customer: file.GetName(), mesh: s, stored: time.UnixMilli(file.GetTime())})
		if own == nil {
			unused[file.GetName()] = result.GetErrors()[0].GetMessage()
			continue
		}
		all.receivers = append(all.receivers, own.receivers...)
	}
	return &all, unused
}
