package sites

import (
	"cmp"
	"slices"
	"strings"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/records"
)

// siteCalled finds a site by any spelling: its record, or else the name that its
// members have, gateways first. A site that nothing has is given as a new one.
func siteCalled(log *trust.Log, word string) (s trust.Site, found bool) {
	word = strings.TrimSpace(word)
	if s, ok := log.Site(word); ok {
		return s, true
	}
	s = trust.Site{Name: word, Label: trust.SiteLabel(word)}
	if members := records.MembersAt(log, s.Label); len(members) > 0 {
		s.Name = members[0].Site
		found = true
	}
	return s, found
}

// chooseToAdd finds the site that gets something: the one asked for, else the only one
// that fits, else the only one with a gateway.
func (e *siteEdit) chooseToAdd(fits func(trust.Site) bool) error {
	if e.req.GetGateway() != "" {
		return e.chooseNamedGateway()
	}
	sites := e.sitesThat(fits)
	if word := e.req.GetSite(); word != "" {
		s, found := siteCalled(e.log, word)
		if !found {
			return e.noSuchSite(word)
		}
		sites = []trust.Site{s}
	}
	if len(sites) == 0 {
		return e.chooseOnlyServed()
	}
	if err := e.chooseOnly(sites); err != nil {
		return err
	}
	if len(e.log.Gateways(e.site.Label)) == 0 {
		return fault.New(fault.NotFound, "site %.130q has no gateway", e.site.Name).
			Try("warren device set DEVICE --gateway --site %.130q; warren gateway sites lists the sites", e.site.Name)
	}
	return nil
}

// noSuchSite names the sites that there are.
func (e *siteEdit) noSuchSite(word string) error {
	var labels []string
	for _, s := range e.log.Sites() {
		labels = append(labels, s.Label)
	}
	for d := range e.log.Devices() {
		if !d.Revoked && d.Site != "" {
			labels = append(labels, trust.SiteLabel(d.Site))
		}
	}
	f := fault.New(fault.NotFound, "no site %.130q in this mesh", word)
	if len(labels) == 0 {
		return f.Try("warren device set DEVICE --gateway --site %.130q", word)
	}
	slices.Sort(labels)
	return f.Try("--site with one of %s", fault.FirstNames(slices.Compact(labels)))
}

// chooseToRemove finds the site that has what is to go, with or without a gateway.
func (e *siteEdit) chooseToRemove(what string, has func(trust.Site) bool) error {
	switch {
	case e.req.GetGateway() != "":
		err := e.chooseNamedGateway()
		e.members = nil
		return err
	case e.req.GetSite() != "":
		return e.chooseCalled(e.req.GetSite())
	}
	sites := e.sitesThat(has)
	if len(sites) == 0 {
		return fault.New(fault.NotFound, "no site has %s", what).Try("warren gateway sites")
	}
	return e.chooseOnly(sites)
}

func (e *siteEdit) chooseCalled(word string) error {
	var found bool
	if e.site, found = siteCalled(e.log, word); !found {
		return fault.New(fault.NotFound, "no site %.130q in this mesh", word).Try("warren gateway sites")
	}
	return nil
}

func (e *siteEdit) sitesThat(fit func(trust.Site) bool) []trust.Site {
	return slices.DeleteFunc(e.log.Sites(), func(s trust.Site) bool { return fit == nil || !fit(s) })
}

func (e *siteEdit) chooseOnly(sites []trust.Site) error {
	var labels []string
	for _, s := range sites {
		labels = append(labels, s.Label)
	}
	if len(labels) > 1 {
		return severalSites(labels)
	}
	e.site = sites[0]
	return nil
}

func severalSites(labels []string) error {
	return fault.New(fault.Invalid, "more than one site fits: %s", fault.FirstNames(labels)).Try("again with --site %s, or another", labels[0])
}

func (e *siteEdit) chooseOnlyServed() error {
	var labels []string
	var unplaced []trust.Device
	for d := range e.log.Devices() {
		switch {
		case d.Revoked || !d.IsGateway():
		case d.Site == "":
			unplaced = append(unplaced, d)
		default:
			labels = append(labels, trust.SiteLabel(d.Site))
		}
	}
	slices.Sort(labels)
	switch labels = slices.Compact(labels); {
	case len(labels) > 1:
		return severalSites(labels)
	case len(labels)+len(unplaced) > 1:
		return fault.New(fault.Invalid, "this mesh has more than one gateway").Try("again with --gateway %s, or another", unplaced[0].Name)
	case len(labels) == 1:
		return e.chooseCalled(labels[0])
	case len(unplaced) == 1:
		return e.chooseGateway(unplaced[0])
	}
	return fault.New(fault.NotFound, "this mesh has no gateway").Try("warren device set DEVICE --gateway --site SITE")
}

func (e *siteEdit) chooseNamedGateway() error {
	d, err := directory.Find(e.log.Unfiltered(), e.req.GetGateway())
	switch {
	case err != nil:
		return err
	case d.Revoked:
		return fault.New(fault.NotFound, "%s was revoked", d.Name).Try("warren gateway sites")
	case !d.IsGateway():
		return fault.New(fault.Invalid, "%s is not a gateway", d.Name).Try("warren device set %s --gateway", d.Name)
	}
	return e.chooseGateway(d)
}

// chooseGateway takes a gateway's site. One without a site joins the site asked for,
// or else one that is named after it.
func (e *siteEdit) chooseGateway(d trust.Device) error {
	asked := strings.TrimSpace(e.req.GetSite())
	if code := identity.CustomerCode(d.Customer); e.sites != nil && code != "" && d.Site == "" {
		if e.sites[trust.SiteLabel(asked)].Customer != code {
			asked = identity.CustomerSite(code, cmp.Or(asked, d.Name))
		}
	}
	e.site, _ = siteCalled(e.log, cmp.Or(d.Site, asked, d.Name))
	if asked != "" && trust.SiteLabel(asked) != e.site.Label {
		return fault.New(fault.Invalid, "%s is a gateway of site %q, not of %.130q", d.Name, d.Site, asked).Try("either --site or --gateway")
	}
	if d.Site == "" {
		e.members = append(e.members, &warrenv1.MemberChange{Node: d.ID[:], Site: new(e.site.Name)})
	}
	return nil
}

// siteMeant is the request's site as records have it. The gateway's customer tells apart sites of
// one name.
func siteMeant(log *trust.Log, req *gatewayv1.EditSiteRequest) (string, error) {
	if req.GetGateway() == "" {
		return records.FindSite(log.Unfiltered(), req.GetSite())
	}
	d, _ := directory.Find(log.Unfiltered(), req.GetGateway()) // chooseNamedGateway refuses an unknown one
	if req.GetSite() != "" && trust.SiteLabel(identity.ShortSite(d.Site, d.Customer)) == trust.SiteLabel(req.GetSite()) {
		return d.Site, nil
	}
	return req.GetSite(), nil
}
