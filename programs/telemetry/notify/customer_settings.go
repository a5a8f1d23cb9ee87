package notify

import (
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/receivers"
	"warren/mesh/identity"
)

// parseCustomerSettings parses a customer's own receivers file, which the customer's managers
// write. The file may have only mail receivers, because a webhook's requests would come from the
// controllers' network. Its receivers use the mesh's mail server, and every route is limited to the
// customer.
func (p *parser) parseCustomerSettings(root *yaml.Node) *settings {
	code := p.env.customer
	mesh := p.env.meshSettings
	f := p.parseMapping(root, "receivers", "routes", "timezone")
	s := &settings{}
	if mesh != nil {
		s.server = mesh.server
		s.zone = mesh.zone
	}

	for _, n := range p.parseList(f["receivers"]) {
		if s.server == nil {
			p.addError(n.Line, `the mesh has no mail server; ask an admin to add "smtp" to its receivers file`)
			return s
		}
		// Report any other key as an error.
		p.parseMapping(n, "name", "mail", "language", "tickets", receivers.TicketsSince)
	}
	p.parseReceiversAndRoutes(f, s)

	// A route may name the file's own customer, by code or by name, but no other customer.
	isOtherCustomer := func(label string) bool {
		isOwnName := p.env.places != nil && slices.Equal(p.env.places.Customers(label), []string{code})
		return !isOwnName && !identity.SameCustomer(label, code)
	}

	for _, r := range s.receivers {
		r.name = receivers.CustomerName(code, r.name)
		r.customer = code
		for i, rt := range r.routes {
			if slices.ContainsFunc(rt.customers, isOtherCustomer) {
				p.addError(0, "a route in the file of %s cannot be for another customer", code)
			}
			r.routes[i].customers, r.routes[i].byManager = []string{code}, true
		}
	}
	return s
}

// withCustomerFiles returns a copy of the mesh's settings in which the receivers from the given
// customers' files replace all earlier receivers of customers. A file that cannot be parsed is left
// out, and fileErrors maps its customer's code to the reason.
func (s *settings) withCustomerFiles(files []*fleetv1.Document) (_ *settings, fileErrors map[string]string) {
	fileErrors = map[string]string{}
	merged := *s
	merged.receivers = slices.DeleteFunc(slices.Clone(s.receivers), func(r *receiver) bool { return r.customer != "" })

	for _, file := range files {
		parsed, result := parseFile(file.GetBody(), parserEnv{customer: file.GetName(), meshSettings: s, storedAt: time.UnixMilli(file.GetTime())})
		if parsed == nil {
			fileErrors[file.GetName()] = result.GetErrors()[0].GetMessage()
			continue
		}
		merged.receivers = append(merged.receivers, parsed.receivers...)
	}
	return &merged, fileErrors
}
