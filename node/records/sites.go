package records

import (
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
)

// A machine's record names its site as free text; the label is that name normalised for DNS. A site
// can also have a record of its own, with the LANs (routes) that its gateways serve. This file
// keeps the two consistent when machines are edited. before and after are the trust log without and
// with the edit.

// followGateways renames a site if all its gateways move to the same new site name, which has no
// record yet. The site's LANs then keep their addresses in the mesh, and connections survive.
func followGateways(before, after *trust.Log) ([]*warrenv1.SiteChange, error) {
	var out []*warrenv1.SiteChange
	renamedFrom := map[string]string{}
	for _, site := range before.Sites() {
		// Collect the site names that this site's gateways have after the edit.
		var newNames []string
		moved := false
		for _, old := range before.Gateways(site.Label) {
			if updated, _ := after.Device(old.ID); updated.IsGateway() {
				newNames = append(newNames, updated.Site)
				moved = moved || updated.Site != old.Site
			}
		}

		newNames = slices.Compact(newNames)
		movedTogether := moved && len(newNames) == 1
		if !movedTogether || newNames[0] == "" || newNames[0] == site.Name {
			continue
		}

		label := trust.SiteLabel(newNames[0])
		if _, taken := before.Site(label); taken && label != site.Label {
			continue // the gateways join an existing site
		}
		if other, merged := renamedFrom[label]; merged {
			return nil, fault.New(fault.Conflict, "the sites %q and %q cannot both become %q", other, site.Name, newNames[0]).Try("one site at a time")
		}

		renamedFrom[label] = site.Name
		out = append(out, &warrenv1.SiteChange{Site: site.Name, Rename: &newNames[0]})
	}
	return out, nil
}

// clientsFollowing returns the changes that move WireGuard clients to the new site of their
// gateway, unless they were at another site or have a change of their own. If the mesh has
// customers, the clients follow their gateway to its new customer in the same way.
func clientsFollowing(log *trust.Log, changes []*warrenv1.MemberChange, hasCustomers bool) []*warrenv1.MemberChange {
	byNode := map[identity.NodeID]*warrenv1.MemberChange{}
	for _, c := range changes {
		byNode[identity.NodeID(c.GetNode())] = c
	}

	var out []*warrenv1.MemberChange
	for d := range log.Devices() {
		isClient := d.Client != nil && !d.Revoked
		if !isClient || byNode[d.ID] != nil || byNode[d.Client.Gateway] == nil {
			continue
		}

		// A field of a change is nil if it stays as it is.
		gateway, _ := log.Device(d.Client.Gateway)
		change := &warrenv1.MemberChange{Node: d.ID[:]}
		if d.Site == gateway.Site {
			change.Site = byNode[gateway.ID].Site
		}
		if hasCustomers && identity.SameCustomer(d.Customer, gateway.Customer) {
			change.Customer = byNode[gateway.ID].Customer
		}
		if change.Site != nil || change.Customer != nil {
			out = append(out, change)
		}
	}
	return out
}

// CheckSpelling rejects a new site name if, after the change, a differently spelt name has the same
// label (the normalised form). A mesh that already has two such names can go on using both.
func CheckSpelling(before, after trust.Records, name string) error {
	if name == "" || slices.Contains(siteSpellings(before, name), name) {
		return nil
	}

	for _, other := range siteSpellings(after, name) {
		if other != name {
			return fault.New(fault.Conflict, "there is already a site %q, and %q would have the same label, %s", other, name, trust.SiteLabel(name)).
				Try("--site %q", other).Says(fault.SiteAlike, other)
		}
	}
	return nil
}

func checkSpellings(before, after *trust.Log, changes []*warrenv1.MemberChange) error {
	checked := map[string]bool{}
	for _, c := range changes {
		if name := c.GetSite(); !checked[name] {
			checked[name] = true
			if err := CheckSpelling(before, after, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// siteSpellings returns the site names in use that have the same label as name.
func siteSpellings(log trust.Records, name string) []string {
	var out []string
	if s, ok := log.Site(name); ok {
		out = append(out, s.Name)
	}
	for _, d := range MembersAt(log, trust.SiteLabel(name)) {
		out = append(out, d.Site)
	}
	return out
}

// MembersAt returns the members of a site, gateways first.
func MembersAt(log trust.Records, label string) []trust.Device {
	out := log.Gateways(label)
	for d := range log.Devices() {
		if d.Revoked || d.IsGateway() {
			continue
		}
		if d.Site != "" && trust.SiteLabel(d.Site) == label {
			out = append(out, d)
		}
	}
	return out
}
