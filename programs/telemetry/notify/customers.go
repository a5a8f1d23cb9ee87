package notify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	"warren/fleet"
	"warren/mesh/identity"
)

// maxCustomerName limits a customer's name in a subject line, in bytes.
const maxCustomerName = 40

// customerNames maps the codes of customers to the names in their profiles.
type customerNames map[string]string

func customerNamesOf(roster *fleet.Roster) customerNames {
	names := customerNames{}
	for _, d := range roster.DocumentsOfKind(fleet.CustomerDocument) {
		var profile customerv1.Profile
		if proto.Unmarshal(d.GetBody(), &profile) == nil {
			names[d.GetName()] = profile.GetName()
		}
	}
	return names
}

// withName returns an alert's customer label, followed by the customer's name if that differs.
func (names customerNames) withName(label string) string {
	name := names[identity.CustomerCode(label)]
	if name == "" || name == label {
		return label
	}
	return label + " (" + name + ")"
}

// limitedToCustomers returns the sorted codes of the customers to whom the receiver's routes are
// limited. The result is empty if the receiver has no routes, or if any route is not limited to
// customers.
func (r *receiver) limitedToCustomers(roster *fleet.Roster) []string {
	var codes []string
	for _, rt := range r.routes {
		for _, label := range rt.customerLabels(roster) {
			codes = append(codes, identity.CustomerCode(label))
		}
	}
	// An empty code stands for the service provider, so that route is not limited to customers.
	if slices.Contains(codes, "") {
		return nil
	}

	slices.Sort(codes)
	return slices.Compact(codes)
}

// customerLabels returns the customers that the route names, either directly or through their
// sites. An empty label stands for the service provider, who may receive the alerts of all
// customers.
func (r route) customerLabels(roster *fleet.Roster) []string {
	switch {
	case len(r.customers) > 0:
		return r.customers
	case len(r.sites) == 0:
		return []string{""}
	}

	labels := map[string]bool{}
	for m := range roster.Devices() {
		if r.coversSite(m.GetSite(), m.GetCustomer()) {
			labels[m.GetCustomer()] = true
		}
	}

	// The sites have no machines yet, so take the customers from site names of the form
	// CUSTOMER/SITE.
	if len(labels) == 0 {
		for _, site := range r.sites {
			if code, _, ok := strings.Cut(site, "/"); ok {
				labels[code] = true
			}
		}
	}
	return slices.Collect(maps.Keys(labels))
}

// customerSuffix returns the end of the message's subject line, such as " at Acme Ltd". It is empty
// if no alert belongs to a customer.
func (m *message) customerSuffix() string {
	var names []string
	hasAlertWithoutCustomer := false
	for _, a := range m.alerts {
		label := a.Labels["customer"]
		if label == "" {
			hasAlertWithoutCustomer = true
			continue
		}
		names = append(names, oneLine(cmp.Or(m.customers[identity.CustomerCode(label)], label), maxCustomerName))
	}

	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) == 0 {
		return ""
	}

	text := strings.Join(names, ", ")
	if len(names) > 2 {
		text = fmt.Sprintf(m.language.translate("%d customers"), len(names))
	}
	if hasAlertWithoutCustomer {
		text += m.language.translate(" and elsewhere")
	}
	return m.language.translate(" at ") + text
}
