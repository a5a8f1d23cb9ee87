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

// maxCustomerName bounds a customer's name in a subject, in bytes.
const maxCustomerName = 40

// customerNames maps the codes of customers to the names in their profiles.
type customerNames map[string]string

func customerNamesOf(roster *fleet.Roster) customerNames {
	names := customerNames{}
	for _, d := range roster.OfKind(fleet.CustomerDocument) {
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

// onlyCustomers returns the codes of the customers to whom all routes to r are limited, in order. It
// is empty if r has no route, or one that is also for others.
func (r *receiver) onlyCustomers(roster *fleet.Roster) []string {
	var codes []string
	for _, to := range r.routes {
		for _, label := range to.customerLabels(roster) {
			codes = append(codes, identity.CustomerCode(label))
		}
	}
	if slices.Contains(codes, "") {
		return nil
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

// customerLabels returns the customers that the route names, or whose sites it names. An empty label
// stands for the provider, who may be told of everybody.
func (r route) customerLabels(roster *fleet.Roster) []string {
	switch {
	case len(r.customers) > 0:
		return r.customers
	case len(r.sites) == 0:
		return []string{""}
	}

	labels := map[string]bool{}
	for m := range roster.Devices() {
		if r.covers(m.GetSite(), m.GetCustomer()) {
			labels[m.GetCustomer()] = true
		}
	}
	if len(labels) == 0 { // the sites have no machines yet
		for _, site := range r.sites {
			if code, _, ok := strings.Cut(site, "/"); ok {
				labels[code] = true
			}
		}
	}
	return slices.Collect(maps.Keys(labels))
}

// subjectCustomers returns the end of the message's subject, such as " at Acme Ltd". It is
// empty if no alert belongs to a customer.
func (m *message) subjectCustomers() string {
	var names []string
	hasOthers := false
	for _, a := range m.alerts {
		label := a.Labels["customer"]
		if label == "" {
			hasOthers = true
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
		text = fmt.Sprintf(m.language.word("%d customers"), len(names))
	}
	if hasOthers {
		text += m.language.word(" and elsewhere")
	}
	return m.language.word(" at ") + text
}
