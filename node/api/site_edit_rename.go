package api

import (
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
)

// rename moves a site's record and all its members. The gateways come first, so that
// they are in the same change as the record however many members there are.
func (e *siteEdit) rename(name string) error {
	if name == "" {
		return fault.New(fault.Invalid, "the site's new name is empty").Try("a name like Paris")
	}
	if err := e.chooseCalled(e.req.GetSite()); err != nil {
		return err
	}
	if other, taken := siteCalled(e.log, name); taken && other.Label != e.site.Label {
		return fault.New(fault.Conflict, "there is already a site %q with the label %s", other.Name, other.Label).Try("another name")
	}
	for _, d := range membersAt(e.log, e.site.Label) {
		if d.Site != name {
			e.members = append(e.members, &warrenv1.MemberChange{Node: d.ID[:], Site: &name})
		}
	}
	if _, recorded := e.log.Site(e.site.Label); recorded && e.site.Name != name {
		e.change = &warrenv1.SiteChange{Rename: &name}
	}
	return nil
}

// followGateways renames each site whose gateways all move to one name that has no
// record, so that its routes keep their virtual prefixes and connections go on.
func followGateways(before, after *trust.Log) ([]*warrenv1.SiteChange, error) {
	var out []*warrenv1.SiteChange
	from := map[string]string{}
	for _, s := range before.Sites() {
		var names []string
		moved := false
		for _, was := range before.Gateways(s.Label) {
			if is, _ := after.Device(was.ID); is.IsGateway() {
				names, moved = append(names, is.Site), moved || is.Site != was.Site
			}
		}
		if names = slices.Compact(names); !moved || len(names) != 1 || names[0] == "" || names[0] == s.Name {
			continue
		}
		label := trust.SiteLabel(names[0])
		if _, taken := before.Site(label); taken && label != s.Label {
			continue
		}
		if other, merged := from[label]; merged {
			return nil, fault.New(fault.Conflict, "the sites %q and %q cannot both become %q", other, s.Name, names[0]).Try("one site at a time")
		}
		from[label] = s.Name
		out = append(out, &warrenv1.SiteChange{Site: s.Name, Rename: &names[0]})
	}
	return out, nil
}

// clientsFollowing moves WireGuard clients to the new site of their gateway, unless
// they were at another site or have a change of their own.
func clientsFollowing(log *trust.Log, changes []*warrenv1.MemberChange) []*warrenv1.MemberChange {
	newSite := map[identity.NodeID]*string{}
	for _, c := range changes {
		newSite[identity.NodeID(c.GetNode())] = c.Site
	}
	var out []*warrenv1.MemberChange
	for d := range log.Devices() {
		if _, changed := newSite[d.ID]; changed || d.Client == nil || d.Revoked {
			continue
		}
		gateway, _ := log.Device(d.Client.Gateway)
		if site := newSite[gateway.ID]; site != nil && d.Site == gateway.Site {
			out = append(out, &warrenv1.MemberChange{Node: d.ID[:], Site: site})
		}
	}
	return out
}

// checkSpelling refuses a new name for a site whose label another name still has after
// the change. A mesh that has two such names already can go on using both.
func checkSpelling(before, after *trust.Log, name string) error {
	if name == "" || slices.Contains(spellings(before, name), name) {
		return nil
	}
	for _, other := range spellings(after, name) {
		if other != name {
			return fault.New(fault.Conflict, "there is already a site %q, and %q would have the same label, %s", other, name, trust.SiteLabel(name)).
				Try("--site %q", other)
		}
	}
	return nil
}

func spellings(log *trust.Log, name string) []string {
	var out []string
	if s, ok := log.Site(name); ok {
		out = append(out, s.Name)
	}
	for _, d := range membersAt(log, trust.SiteLabel(name)) {
		out = append(out, d.Site)
	}
	return out
}
