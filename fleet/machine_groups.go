package fleet

import (
	"slices"

	"warren/mesh/identity"
)

// Groups selects machines by tag, site and customer, as searches, the scopes of jobs and
// maintenance windows do.
type Groups struct{ Tags, Sites, Customers []string }

// Grouping is a protobuf message that names groups: a job's scope or a silence.
type Grouping interface {
	GetTags() []string
	GetSites() []string
	GetCustomers() []string
}

// GroupsOf returns the groups that m names.
func GroupsOf(m Grouping) Groups {
	return Groups{Tags: m.GetTags(), Sites: m.GetSites(), Customers: m.GetCustomers()}
}

// Match reports whether a machine with these tags, site and customer is in any of the groups. An
// empty site or customer in g matches the machines without a site or customer. g may name a site
// without its customer's code, and a customer by its code or by any label that has that code.
func (g Groups) Match(tags []string, site, customer string) bool {
	return slices.ContainsFunc(g.Sites, func(s string) bool { return s == site || s == identity.ShortSite(site, customer) }) ||
		slices.ContainsFunc(g.Customers, func(c string) bool { return identity.SameCustomer(c, customer) }) ||
		slices.ContainsFunc(g.Tags, func(tag string) bool { return slices.Contains(tags, tag) })
}
