package records

import (
	"context"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/fault"
)

// This file resolves the customers and sites that a user types. A service provider's customer is
// identified by a short code, such as acme; the empty code means the provider itself. Records store
// a customer's site with that code as a prefix, as in "acme/Main Office", but users may type the
// short name without it. Sites are compared by their label, the name normalised for DNS.

// Customers returns the sorted codes of the customers that the requesting user may see. It includes
// the customers that the policy declares and the customers that members are labelled with.
func (e *Editor) Customers(ctx context.Context) []string {
	snapshot := e.View.Now()
	visible := e.Documents.Caller.Visible(ctx)
	codes := snapshot.Policy.Codes()
	for d := range snapshot.Log.Devices() {
		if !d.Revoked && d.Customer != "" {
			codes = append(codes, identity.CustomerCode(d.Customer))
		}
	}

	slices.Sort(codes)
	return slices.DeleteFunc(slices.Compact(codes), func(code string) bool { return !visible.Customer(code) })
}

// Profiles returns the profiles (full name and agreed terms) of the current and former customers
// that the requesting user may see, by code.
func (e *Editor) Profiles(ctx context.Context) (map[string]*customerv1.Profile, error) {
	if hasCustomers := e.View.Now().Policy.HasBoundaries(); !hasCustomers {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, directory.OptionalWait)
	defer cancel()
	versions, err := e.Documents.List(ctx, document.Customer)

	out := map[string]*customerv1.Profile{}
	visible := e.Documents.Caller.Visible(ctx)
	for _, v := range versions {
		if p := (&customerv1.Profile{}); visible.Customer(v.GetName()) && proto.Unmarshal(v.GetBody(), p) == nil {
			out[v.GetName()] = p
		}
	}
	return out, err
}

// Customer looks a customer up by code or name, ignoring case, and returns its code. It refuses a word that
// fits several, unless it is exactly a code.
func (e *Editor) Customer(ctx context.Context, query string) (string, error) {
	query = strings.TrimPrefix(strings.TrimSpace(query), "customer:")
	codes := e.Customers(ctx)
	if slices.Contains(codes, query) {
		return query, nil
	}

	profiles, _ := e.Profiles(ctx) // after an error, only codes can be matched
	var fitting, alike []string
	for _, code := range codes {
		switch name := profiles[code].GetName(); {
		case profiles[query] != nil: // a former customer's code is no other's name
		case code == identity.CustomerCode(query), name != "" && strings.EqualFold(name, query):
			fitting = append(fitting, code)
		case name != "" && identity.SameCustomer(name, query):
			alike = append(alike, code)
		}
	}
	if len(fitting) == 0 {
		fitting = alike
	}
	if len(fitting) == 1 {
		return fitting[0], nil
	} else if len(fitting) > 1 {
		return "", fault.New(fault.Invalid, "%.130q fits the customers %s", query, fault.FirstNames(fitting)).Try("one of these codes").Says(fault.AmbiguousName, query)
	}

	missing := fault.New(fault.NotFound, "there is no customer %.130q", query).Says(fault.NoSuchName, query)
	if near := identity.Nearest(query, codes); near != "" {
		return "", missing.Try("%s, or warren customers", near)
	}
	return "", missing.Try("warren customers, or warren customers add")
}

// Place converts a site and a customer, as the user typed them, to the form that records store. An
// empty customer defaults to the site's customer. Until the mesh has customers, both are unchanged.
func (e *Editor) Place(ctx context.Context, site, customer string) (_, _ string, err error) {
	snapshot := e.View.Now()
	if hasCustomers := snapshot.Policy.HasBoundaries(); !hasCustomers {
		return site, customer, nil
	}

	if strings.TrimSpace(customer) != "" {
		if customer, err = e.Customer(ctx, customer); err != nil {
			return "", "", err
		}
	}

	sites := SitesOf(snapshot.Log)
	visible := e.Documents.Caller.Visible(ctx)
	maps.DeleteFunc(sites, func(_ string, s Site) bool { return !visible.Customer(s.Customer) })
	placed, err := sites.resolveForCustomer(strings.TrimSpace(site), strings.TrimSpace(customer))
	return placed.Name, placed.Customer, err
}

// Site is a site's name as stored in records, and the code of its customer.
type Site struct{ Name, Customer string }

// Sites are sites by label.
type Sites map[string]Site

// SitesOf returns the sites that have members. One member decides which customer a site belongs to:
// gateways come first, then members with a customer, then the member that joined first.
func SitesOf(log trust.Records) Sites {
	rank := func(d trust.Device) []uint64 {
		out := []uint64{1, 1, d.Sequence} // compared in this order; the lowest wins
		if d.IsGateway() {
			out[0] = 0
		}
		if d.Customer != "" {
			out[1] = 0
		}
		return out
	}

	deciding := map[string]trust.Device{}
	for d := range log.Devices() {
		if d.Revoked || d.Site == "" {
			continue
		}
		label := trust.SiteLabel(d.Site)
		if other, ok := deciding[label]; !ok || slices.Compare(rank(d), rank(other)) < 0 {
			deciding[label] = d
		}
	}

	out := make(Sites, len(deciding))
	for label, d := range deciding {
		out[label] = Site{d.Site, identity.CustomerCode(d.Customer)}
	}
	return out
}

// findAll returns the site whose full name matches query, followed by the sites whose names match
// without their customer's code.
func (sites Sites) findAll(query string) (found []Site) {
	label := trust.SiteLabel(query)
	if s, ok := sites[label]; ok {
		found = append(found, s)
	}
	for _, other := range slices.Sorted(maps.Keys(sites)) {
		if s := sites[other]; other != label && trust.SiteLabel(identity.ShortSite(s.Name, s.Customer)) == label {
			found = append(found, s)
		}
	}
	return found
}

// Find returns the one site that query names, with or without its customer's code. If none matches,
// it returns a Site with query as its name.
func (sites Sites) Find(query string) (Site, error) {
	switch found := sites.findAll(query); {
	case len(found) == 0:
		return Site{Name: query}, nil
	case len(found) == 1 || trust.SiteLabel(found[0].Name) == trust.SiteLabel(query):
		return found[0], nil
	default:
		return Site{}, fault.New(fault.Conflict, "%d customers have a site %.130q", len(found), query).Try("%q or %q", found[0].Name, found[1].Name).
			Says(fault.AmbiguousName, query)
	}
}

// resolveForCustomer returns the customer's site that query names, or a new site with that name.
// If query is the full name of one of the provider's own sites, a machine of the customer may stand
// there, and the result has that site's name with the customer's code. The full name of another
// customer's site is refused.
func (sites Sites) resolveForCustomer(query, code string) (Site, error) {
	if query == "" {
		return Site{Customer: code}, nil
	}
	if code == "" {
		return sites.Find(query)
	}

	found := sites.findAll(query)
	if i := slices.IndexFunc(found, func(s Site) bool { return s.Customer == code }); i >= 0 {
		return found[i], nil
	}

	isExactMatch := len(found) > 0 && found[0].Name == query
	if isExactMatch && found[0].Customer == "" { // the provider's own site, such as a data centre
		return Site{query, code}, nil
	}
	hasOtherCustomersPrefix := isExactMatch && identity.ShortSite(query, found[0].Customer) != query
	if hasOtherCustomersPrefix {
		return Site{}, fault.New(fault.Conflict, "the site %q belongs to the customer %s, not to %s", query, found[0].Customer, code).
			Try("--site %q", identity.ShortSite(query, found[0].Customer)).Says(fault.SiteOfOther, query, found[0].Customer)
	}

	// The site is new. Give it the customer's prefix, unless the user has typed that already.
	name := identity.CustomerSite(code, identity.ShortSite(query, code))
	if other, taken := sites[trust.SiteLabel(name)]; taken && other.Customer != code {
		return Site{}, fault.New(fault.Conflict, "the site %q would have the same label as %q", name, other.Name).Try("another name").Says(fault.SiteAlike, other.Name)
	}
	return Site{name, code}, nil
}

// FindSite expands a site's short name to its stored name, among the records that the user may see.
// It returns query unchanged if that is already a full name, or matches no site.
func FindSite(log trust.Shown, query string) (string, error) {
	if query == "" {
		return "", nil
	}

	s, err := SitesOf(log).Find(strings.TrimSpace(query))
	needsNoExpansion := s.Name == strings.TrimSpace(query) || trust.SiteLabel(s.Name) == trust.SiteLabel(query)
	if needsNoExpansion {
		return query, err
	}
	return s.Name, err
}
