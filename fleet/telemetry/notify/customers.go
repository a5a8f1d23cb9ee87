package notify

import (
	"cmp"
	"fmt"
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
