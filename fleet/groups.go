package fleet

import "slices"

// Groups names machines by tag, site and customer, as searches, the scopes of jobs and
// maintenance windows do.
type Groups struct{ Tags, Sites, Customers []string }

// Grouping is a message that names groups: a job's scope or a silence.
type Grouping interface {
	GetTags() []string
	GetSites() []string
	GetCustomers() []string
}

// GroupsOf gives the groups that m names.
func GroupsOf(m Grouping) Groups {
	return Groups{Tags: m.GetTags(), Sites: m.GetSites(), Customers: m.GetCustomers()}
}

// Match tells whether a machine with these tags, site and customer is in any of the
// groups. Names are compared exactly, so an empty one matches machines that have none.
func (g Groups) Match(tags []string, site, customer string) bool {
	return slices.Contains(g.Sites, site) || slices.Contains(g.Customers, customer) ||
		slices.ContainsFunc(g.Tags, func(tag string) bool { return slices.Contains(tags, tag) })
}
