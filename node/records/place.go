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

// Customers are the codes of the customers that the local caller may see, sorted: those that the
// policy declares, and those whose label a member bears.
func (e *Editor) Customers(ctx context.Context) []string {
	now := e.View.Now()
	visible := e.Documents.Caller.Visible(ctx)
	codes := now.Policy.Codes()
	for d := range now.Log.Devices() {
		if !d.Revoked && d.Customer != "" {
			codes = append(codes, identity.CustomerCode(d.Customer))
		}
	}
	slices.Sort(codes)
	return slices.DeleteFunc(slices.Compact(codes), func(code string) bool { return !visible.Customer(code) })
}

// Profiles are those of the customers that the local caller may see, by code, former ones included.
func (e *Editor) Profiles(ctx context.Context) (map[string]*customerv1.Profile, error) {
	if !e.View.Now().Policy.HasBoundaries() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, directory.OptionalWait)
	defer cancel()
	versions, err := e.Documents.List(ctx, document.Customer)
	out, visible := map[string]*customerv1.Profile{}, e.Documents.Caller.Visible(ctx)
	for _, v := range versions {
		if p := (&customerv1.Profile{}); visible.Customer(v.GetName()) && proto.Unmarshal(v.GetBody(), p) == nil {
			out[v.GetName()] = p
		}
	}
	return out, err
}

// Customer gives the code of the customer whose code or name word is, in any letter case.
func (e *Editor) Customer(ctx context.Context, word string) (string, error) {
	word = strings.TrimPrefix(strings.TrimSpace(word), "customer:")
	codes := e.Customers(ctx)
	if code := identity.CustomerCode(word); slices.Contains(codes, code) {
		return code, nil
	}
	profiles, _ := e.Profiles(ctx) // without them only codes are known
	for _, code := range codes {
		if name := profiles[code].GetName(); name != "" && (strings.EqualFold(name, word) || identity.SameCustomer(name, word)) {
			return code, nil
		}
	}
	missing := fault.New(fault.NotFound, "there is no customer %.130q", word)
	if near := identity.Nearest(word, codes); near != "" {
		return "", missing.Try("%s, or warren customers", near)
	}
	return "", missing.Try("warren customers, or warren customers add")
}

// Place gives a site and a customer, as people typed them, in the form that records have. Where
// no customer is named, it is that of the site. Until the mesh has customers both stay as they are.
func (e *Editor) Place(ctx context.Context, site, customer string) (_, _ string, err error) {
	now := e.View.Now()
	if !now.Policy.HasBoundaries() {
		return site, customer, nil
	}
	if strings.TrimSpace(customer) != "" {
		if customer, err = e.Customer(ctx, customer); err != nil {
			return "", "", err
		}
	}
	sites := SitesOf(now.Log)
	visible := e.Documents.Caller.Visible(ctx)
	maps.DeleteFunc(sites, func(_ string, s Site) bool { return !visible.Customer(s.Customer) })
	placed, err := sites.place(strings.TrimSpace(site), strings.TrimSpace(customer))
	return placed.Name, placed.Customer, err
}

// Site is a site's name as records have it, and the code of its customer.
type Site struct{ Name, Customer string }

// Sites are sites by label.
type Sites map[string]Site

// SitesOf gives the sites that have members. A site belongs to the customer of its gateways, or
// without any to that of the member that joined first. Those without a customer count last.
func SitesOf(log trust.Records) Sites {
	rank := func(d trust.Device) []uint64 {
		out := []uint64{1, 1, d.Sequence}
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

// called are the sites whose whole name word is, or else those that have it after their
// customer's code.
func (sites Sites) called(word string) (found []Site) {
	label := trust.SiteLabel(word)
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

// Find gives the one site that word names, with or without its customer's code. A word that
// names none stays as it is.
func (sites Sites) Find(word string) (Site, error) {
	switch found := sites.called(word); {
	case len(found) == 0:
		return Site{Name: word}, nil
	case len(found) == 1 || trust.SiteLabel(found[0].Name) == trust.SiteLabel(word):
		return found[0], nil
	default:
		return Site{}, fault.New(fault.Conflict, "%d customers have a site %.130q", len(found), word).Try("%q or %q", found[0].Name, found[1].Name)
	}
}

// place finds the site of a customer that word names, or names a new one.
func (sites Sites) place(word, code string) (Site, error) {
	if word == "" {
		return Site{Customer: code}, nil
	}
	if code == "" {
		return sites.Find(word)
	}
	found := sites.called(word)
	if i := slices.IndexFunc(found, func(s Site) bool { return s.Customer == code }); i >= 0 {
		return found[i], nil
	}
	if len(found) > 0 && found[0].Name == word && found[0].Customer == "" { // the provider's own, such as a data centre
		return Site{word, code}, nil
	}
	if len(found) > 0 && found[0].Name == word && identity.ShortSite(word, found[0].Customer) != word {
		return Site{}, fault.New(fault.Conflict, "the site %q belongs to the customer %s, not to %s", word, found[0].Customer, code).
			Try("--site %q", identity.ShortSite(word, found[0].Customer))
	}
	name := identity.CustomerSite(code, identity.ShortSite(word, code))
	if other, taken := sites[trust.SiteLabel(name)]; taken && other.Customer != code {
		return Site{}, fault.New(fault.Conflict, "the site %q would have the same label as %q", name, other.Name).Try("another name")
	}
	return Site{name, code}, nil
}

// FindSite is the name that records have for the site that word names: see Sites.Find.
func FindSite(log trust.Shown, word string) (string, error) {
	if word == "" {
		return "", nil
	}
	s, err := SitesOf(log).Find(strings.TrimSpace(word))
	if s.Name == strings.TrimSpace(word) || trust.SiteLabel(s.Name) == trust.SiteLabel(word) {
		return word, err
	}
	return s.Name, err
}
