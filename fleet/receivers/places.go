package receivers

import (
	"slices"
	"strings"

	"warren/mesh/identity"
)

// Places are the sites and customers of a mesh. Routes match a customer by its code and a site by
// its whole name, but people also type a customer's name and a site's short name.
type Places struct {
	sites map[site]bool
	// names has each customer's name, which may be empty, by its code.
	names map[string]string
}

// site is a site's whole name, with the code of a customer that has a device there.
type site struct{ name, customer string }

// NewPlaces returns Places without any.
func NewPlaces() *Places { return &Places{map[site]bool{}, map[string]string{}} }

// AddDevice adds the site and the customer of a device. Either may be empty.
func (p *Places) AddDevice(siteName, customer string) {
	code := identity.CustomerCode(customer)
	if _, known := p.names[code]; !known && code != "" {
		p.names[code] = ""
	}
	if siteName != "" {
		p.sites[site{siteName, code}] = true
	}
}

// AddCustomer adds a customer with its name.
func (p *Places) AddCustomer(code, name string) { p.names[code] = name }

// Customers lists what a route's word for a customer can mean. That is the word alone if routes match
// it as it is, and otherwise the codes of the customers of that name.
func (p *Places) Customers(word string) []string {
	if _, known := p.names[identity.CustomerCode(word)]; known {
		return []string{word}
	}

	var codes []string
	for code, name := range p.names {
		if name != "" && (strings.EqualFold(name, word) || identity.SameCustomer(name, word)) {
			codes = append(codes, code)
		}
	}
	slices.Sort(codes)
	return codes
}

// Sites lists what a word for a site can mean in a route for these customers, or for all if there are
// none. That is the word alone if the route matches it as it is, and otherwise whole names.
func (p *Places) Sites(word string, customers []string) []string {
	var codes []string
	for _, customer := range customers {
		for _, meant := range p.Customers(customer) {
			codes = append(codes, identity.CustomerCode(meant))
		}
	}

	label := identity.Label(word)
	var byWholeName, byShortName []string
	for s := range p.sites {
		short := identity.ShortSite(s.name, s.customer)
		switch {
		case len(customers) > 0 && !slices.Contains(codes, s.customer):
		case strings.EqualFold(s.name, word), len(customers) > 0 && strings.EqualFold(short, word):
			return []string{word}
		case identity.Label(s.name) == label:
			byWholeName = append(byWholeName, s.name)
		case identity.Label(short) == label:
			byShortName = append(byShortName, s.name)
		}
	}

	found := byWholeName
	if len(found) == 0 {
		found = byShortName
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// HasPlaces reports whether any route names a site or a customer.
func (f *File) HasPlaces() bool {
	return len(f.RouteValues("site"))+len(f.RouteValues("customer")) > 0
}

// RouteValues lists the values that the routes have for a key.
func (f *File) RouteValues(key string) []string {
	var all []string
	for _, route := range list(get(f.root, Routes)) {
		all = append(all, values(route, key)...)
	}
	return all
}

// ResolvePlaces replaces each word for a customer or a site that has exactly one meaning by that
// meaning. A route then stays with its customer when another one gets a site of the same name.
func (f *File) ResolvePlaces(p *Places) {
	f.expand()
	for _, route := range list(get(f.root, Routes)) {
		for _, n := range list(get(route, "customer")) {
			if meant := p.Customers(n.Value); len(meant) == 1 && meant[0] != n.Value {
				n.SetString(meant[0])
			}
		}
		for _, n := range list(get(route, "site")) {
			if meant := p.Sites(n.Value, values(route, "customer")); len(meant) == 1 && meant[0] != n.Value {
				n.SetString(meant[0])
			}
		}
	}
}
