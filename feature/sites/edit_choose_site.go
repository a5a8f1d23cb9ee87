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

// lookUpSite finds a site by any spelling of its name. It returns the site's record if there is
// one. Otherwise it takes the spelling from the site's members, preferring gateways. If the site
// has neither a record nor members, it returns a new site of that name and false.
func lookUpSite(log *trust.Log, name string) (s trust.Site, found bool) {
	name = strings.TrimSpace(name)
	if s, ok := log.Site(name); ok {
		return s, true
	}

	s = trust.Site{Name: name, Label: trust.SiteLabel(name)}
	if members := records.MembersAt(log, s.Label); len(members) > 0 {
		s.Name = members[0].Site
		found = true
	}
	return s, found
}

// chooseSiteForAdding sets e.site to the site that gets a new route, host or exit. That is the site
// that the request names, directly or by its gateway, or else the only site for which fits is true,
// or else the only site with a gateway. fits may be nil.
func (e *siteEdit) chooseSiteForAdding(fits func(trust.Site) bool) error {
	if e.req.GetGateway() != "" {
		return e.chooseNamedGatewaySite()
	}

	sites := e.matchingSites(fits)
	if name := e.req.GetSite(); name != "" {
		s, found := lookUpSite(e.log, name)
		if !found {
			return e.noSuchSiteError(name)
		}
		sites = []trust.Site{s}
	}
	if len(sites) == 0 {
		return e.chooseOnlyGatewaySite()
	}

	if err := e.chooseOnlySite(sites); err != nil {
		return err
	}
	if len(e.log.Gateways(e.site.Label)) == 0 {
		return fault.New(fault.NotFound, "site %.130q has no gateway", e.site.Name).
			Try("warren device set DEVICE --gateway --site %.130q; warren gateway sites lists the sites", e.site.Name).Says(fault.NoGateway, e.site.Name)
	}
	return nil
}

// noSuchSiteError returns the error for an unknown site. Its hint lists the sites that exist.
func (e *siteEdit) noSuchSiteError(name string) error {
	var labels []string
	// The log has records only for some sites. The others exist only because members name them.
	for _, s := range e.log.Sites() {
		labels = append(labels, s.Label)
	}
	for d := range e.log.Devices() {
		if !d.Revoked && d.Site != "" {
			labels = append(labels, trust.SiteLabel(d.Site))
		}
	}

	f := fault.New(fault.NotFound, "no site %.130q in this mesh", name).Says(fault.NoSuchName, name)
	if len(labels) == 0 {
		return f.Try("warren device set DEVICE --gateway --site %.130q", name)
	}
	slices.Sort(labels)
	return f.Try("--site with one of %s", fault.FirstNames(slices.Compact(labels)))
}

// chooseSiteForRemoving sets e.site to the site that loses a route, host or exit. That is the site
// that the request names, or else the only site for which hasItem is true. The site need not have a
// gateway. description names the item in error messages.
func (e *siteEdit) chooseSiteForRemoving(description string, hasItem func(trust.Site) bool) error {
	switch {
	case e.req.GetGateway() != "":
		err := e.chooseNamedGatewaySite()
		// A removal does not move a gateway into a site.
		e.memberChanges = nil
		return err
	case e.req.GetSite() != "":
		return e.chooseSiteByName(e.req.GetSite())
	}

	sites := e.matchingSites(hasItem)
	if len(sites) == 0 {
		return fault.New(fault.NotFound, "no site has %s", description).Try("warren gateway sites").Says(fault.Gone)
	}
	return e.chooseOnlySite(sites)
}

func (e *siteEdit) chooseSiteByName(name string) error {
	var found bool
	if e.site, found = lookUpSite(e.log, name); !found {
		return fault.New(fault.NotFound, "no site %.130q in this mesh", name).Try("warren gateway sites").Says(fault.NoSuchName, name)
	}
	return nil
}

// matchingSites returns the sites that have a record and for which matches is true. It returns none
// if matches is nil.
func (e *siteEdit) matchingSites(matches func(trust.Site) bool) []trust.Site {
	return slices.DeleteFunc(e.log.Sites(), func(s trust.Site) bool { return matches == nil || !matches(s) })
}

// chooseOnlySite sets e.site to the only one of sites, and fails if there are several.
func (e *siteEdit) chooseOnlySite(sites []trust.Site) error {
	var labels []string
	for _, s := range sites {
		labels = append(labels, s.Label)
	}
	if len(labels) > 1 {
		return ambiguousSiteError(labels)
	}
	e.site = sites[0]
	return nil
}

func ambiguousSiteError(labels []string) error {
	return fault.New(fault.Invalid, "more than one site fits: %s", fault.FirstNames(labels)).Try("again with --site %s, or another", labels[0])
}

// chooseOnlyGatewaySite sets e.site to the only site that has gateways. A gateway without a site
// counts as a site of its own.
func (e *siteEdit) chooseOnlyGatewaySite() error {
	var labels []string
	var withoutSite []trust.Device
	for d := range e.log.Devices() {
		switch {
		// Only gateways that are not revoked count.
		case d.Revoked || !d.IsGateway():
		case d.Site == "":
			withoutSite = append(withoutSite, d)
		default:
			labels = append(labels, trust.SiteLabel(d.Site))
		}
	}

	slices.Sort(labels)
	switch labels = slices.Compact(labels); {
	case len(labels) > 1:
		return ambiguousSiteError(labels)
	// At most one site has gateways here, so at least one of the candidates is a gateway without a
	// site.
	case len(labels)+len(withoutSite) > 1:
		return fault.New(fault.Invalid, "this mesh has more than one gateway").Try("again with --gateway %s, or another", withoutSite[0].Name)
	case len(labels) == 1:
		return e.chooseSiteByName(labels[0])
	case len(withoutSite) == 1:
		return e.chooseSiteOf(withoutSite[0])
	}
	return fault.New(fault.NotFound, "this mesh has no gateway").Try("warren device set DEVICE --gateway --site SITE")
}

// chooseNamedGatewaySite sets e.site to the site of the gateway that the request names.
func (e *siteEdit) chooseNamedGatewaySite() error {
	d, err := directory.Find(e.log.Unfiltered(), e.req.GetGateway())
	switch {
	case err != nil:
		return err
	case d.Revoked:
		return fault.New(fault.NotFound, "%s was revoked", d.Name).Try("warren gateway sites")
	case !d.IsGateway():
		return fault.New(fault.Invalid, "%s is not a gateway", d.Name).Try("warren device set %s --gateway", d.Name)
	}
	return e.chooseSiteOf(d)
}

// chooseSiteOf sets e.site to the site of the gateway d. A gateway without a site joins the site
// that the request names, or else a site that is named after the gateway.
func (e *siteEdit) chooseSiteOf(d trust.Device) error {
	requested := strings.TrimSpace(e.req.GetSite())
	// If the policy separates customers (siteOwners is nil otherwise), a customer's gateway can
	// join only a site of that customer. So any other name gets the customer's prefix, as in
	// "acme/Paris".
	if code := identity.CustomerCode(d.Customer); e.siteOwners != nil && code != "" && d.Site == "" {
		if e.siteOwners[trust.SiteLabel(requested)].Customer != code {
			requested = identity.CustomerSite(code, cmp.Or(requested, d.Name))
		}
	}

	// The site need not exist yet, because a gateway without a site may start a new one.
	e.site, _ = lookUpSite(e.log, cmp.Or(d.Site, requested, d.Name))
	if requested != "" && trust.SiteLabel(requested) != e.site.Label {
		return fault.New(fault.Invalid, "%s is a gateway of site %q, not of %.130q", d.Name, d.Site, requested).Try("either --site or --gateway")
	}
	if d.Site == "" {
		e.memberChanges = append(e.memberChanges, &warrenv1.MemberChange{Node: d.ID[:], Site: new(e.site.Name)})
	}
	return nil
}

// storedSiteName expands the site name in the request, such as "Paris", to the name under which a
// customer's site is stored, such as "acme/Paris". A name that needs no expansion is returned
// unchanged.
//
// If the request names no gateway, all sites are searched, and a short name that several customers
// use is an error, unless it is also a site's full name. If the request names a gateway, the name
// is compared only with that gateway's own site. Any other name is left for chooseSiteOf, which
// refuses it or, if the gateway has no site yet, puts the gateway there.
func storedSiteName(log *trust.Log, req *gatewayv1.EditSiteRequest) (string, error) {
	if req.GetGateway() == "" {
		return records.FindSite(log.Unfiltered(), req.GetSite())
	}
	// An unknown gateway is refused later, by chooseNamedGatewaySite.
	d, _ := directory.Find(log.Unfiltered(), req.GetGateway())
	if req.GetSite() != "" && trust.SiteLabel(identity.ShortSite(d.Site, d.Customer)) == trust.SiteLabel(req.GetSite()) {
		return d.Site, nil
	}
	return req.GetSite(), nil
}
