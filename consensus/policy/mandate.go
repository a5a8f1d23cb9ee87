package policy

import (
	"fmt"
	"slices"
	"strings"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// A mandate lets a technician, the "manager", give one customer's machines certain names, tags and
// sites. Grants select machines by these, so a manager can open access without editing the policy.
// This file shows that effect to the admin who signs a mandate or a grant.

// Opens describes the access that a mandate lets a customer's manager open. It returns a line for
// each right that arises when a machine gets one of the mandate's tags or sites, and for each name
// in the policy that the manager could give to a machine. p may be nil.
func (p *Policy) Opens(m trust.Mandate, dir Directory) (lines []string) {
	if p == nil {
		return nil
	}

	// Compare a made-up machine of the customer with and without each tag or site.
	withMachine := func(tags []string, site string) Directory {
		out := dir
		out.Devices = append(slices.Clip(dir.Devices), Device{
			Name: "the machine", Roles: []string{trust.RoleDevice}, Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED,
			Customer: m.Customer, Tags: tags, Site: site,
		})
		return out
	}
	add := func(selector string, after Directory) {
		for _, c := range CompareMembers(p, withMachine(nil, ""), after).Allowed {
			lines = append(lines, fmt.Sprintf("%s lets %s use %s on %s", selector, firstFew(c.Who), c.Right(), firstFew(c.On)))
		}
	}

	for _, tag := range m.Tags {
		add("tag:"+tag, withMachine([]string{tag}, ""))
	}
	for _, site := range m.Sites {
		add("site:"+identity.Label(site), withMachine(nil, site))
	}

	for _, g := range p.Grants {
		for _, s := range slices.Concat(g.Src, g.Dst) {
			if s.Kind == Name && canAssign(m, s) {
				lines = append(lines, fmt.Sprintf("the grant in line %d names %s, which the manager can call a machine while the name is free", g.Line, s.Name))
			}
		}
	}
	return lines
}

func firstFew(names []string) string {
	const limit = 5
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
}

// Assignable returns a warning for each selector of the grant that one of the technicians, as a
// manager, could make a machine match.
func (g *Grant) Assignable(technicians []trust.Technician) (warnings []string) {
	for _, s := range slices.Concat(g.Src, g.Dst) {
		var managers []string
		for _, t := range technicians {
			if slices.ContainsFunc(t.Mandates, func(m trust.Mandate) bool { return canAssign(m, s) }) {
				managers = append(managers, t.Name)
			}
		}
		if len(managers) > 0 {
			warnings = append(warnings, fmt.Sprintf("%d:%d: the new grant names %s, which these managers can assign: %s", s.Line, s.Column, s, firstFew(managers)))
		}
	}
	return warnings
}

func canAssign(m trust.Mandate, s Selector) bool {
	switch s.Kind {
	case Name:
		return m.CheckName(s.Name) == nil
	case WithTag:
		return slices.Contains(m.Tags, s.Name)
	case AtSite:
		return slices.ContainsFunc(m.Sites, func(site string) bool { return slices.Contains(siteLabels(site, m.Customer), s.Name) })
	case Everyone, InGroup, InRole, OfCustomer: // a manager cannot assign these
	}
	return false
}
