package records

import (
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
)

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
				names = append(names, is.Site)
				moved = moved || is.Site != was.Site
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
// they were at another site or have a change of their own. With boundaries they follow
// it to its new customer alike.
func clientsFollowing(log *trust.Log, changes []*warrenv1.MemberChange, boundaries bool) []*warrenv1.MemberChange {
	byNode := map[identity.NodeID]*warrenv1.MemberChange{}
	for _, c := range changes {
		byNode[identity.NodeID(c.GetNode())] = c
	}
	var out []*warrenv1.MemberChange
	for d := range log.Devices() {
		if byNode[d.ID] != nil || d.Client == nil || d.Revoked || byNode[d.Client.Gateway] == nil {
			continue
		}
		gateway, _ := log.Device(d.Client.Gateway)
		change := &warrenv1.MemberChange{Node: d.ID[:]}
		if d.Site == gateway.Site {
			change.Site = byNode[gateway.ID].Site
		}
		if boundaries && identity.SameCustomer(d.Customer, gateway.Customer) {
			change.Customer = byNode[gateway.ID].Customer
		}
		if change.Site != nil || change.Customer != nil {
			out = append(out, change)
		}
	}
	return out
}

// CheckSpelling refuses a new name for a site whose label another name still has after
// the change. A mesh that has two such names already can go on using both.
func CheckSpelling(before, after trust.Records, name string) error {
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

func spellings(log trust.Records, name string) []string {
	var out []string
	if s, ok := log.Site(name); ok {
		out = append(out, s.Name)
	}
	for _, d := range MembersAt(log, trust.SiteLabel(name)) {
		out = append(out, d.Site)
	}
	return out
}

// MembersAt are the members of a site, gateways first.
func MembersAt(log trust.Records, label string) []trust.Device {
	out := log.Gateways(label)
	for d := range log.Devices() {
		if !d.Revoked && !d.IsGateway() && d.Site != "" && trust.SiteLabel(d.Site) == label {
			out = append(out, d)
		}
	}
	return out
}
