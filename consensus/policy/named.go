package policy

import "slices"

// Names reports whether the policy names a technician or machine in a group, in a grant's src, or
// among a customer's technicians. A nil p names nobody.
func (p *Policy) Names(name string) bool {
	if p == nil {
		return false
	}

	named := func(s Selector) bool { return s.Kind == Name && s.Name == name }
	inGroup := func(g Group) bool {
		return slices.ContainsFunc(g.Members, func(m Member) bool { return m.Name == name })
	}
	inGrant := func(g Grant) bool { return slices.ContainsFunc(g.Src, named) }
	inCustomer := func(c Customer) bool { return slices.ContainsFunc(c.Technicians, named) }

	return slices.ContainsFunc(p.Groups, inGroup) ||
		slices.ContainsFunc(p.Grants, inGrant) ||
		slices.ContainsFunc(p.Customers, inCustomer)
}

// NamesSite reports whether a grant selects a customer's site by its name. A nil p names none.
func (p *Policy) NamesSite(site, customer string) bool {
	return p != nil && slices.ContainsFunc(siteLabels(site, customer), func(label string) bool {
		return p.anyGrantUses(Selector{Kind: AtSite, Name: label})
	})
}
