package receivers

import (
	"slices"
	"strings"

	"warren/mesh/identity"
)

// Places holds the sites and customers of a mesh, in order to resolve the names that people type in
// routes. Routes match a customer by its code and a site by its full name, but people also type a
// customer's name or a site's short name.
type Places struct {
	sites map[site]bool
	// customerNames maps a customer's code to its name, which may be empty.
	customerNames map[string]string
}

// site is a site's full name, with the code of a customer that has a device there.
type site struct{ name, customer string }

// NewPlaces returns an empty Places.
func NewPlaces() *Places { return &Places{map[site]bool{}, map[string]string{}} }

// AddDevice adds the site and the customer of a device. Either may be empty.
func (p *Places) AddDevice(siteName, customer string) {
	code := identity.CustomerCode(customer)
	if _, known := p.customerNames[code]; !known && code != "" {
		p.customerNames[code] = ""
	}
	if siteName != "" {
		p.sites[site{siteName, code}] = true
	}
}

// AddCustomer adds a customer with its name.
func (p *Places) AddCustomer(code, name string) { p.customerNames[code] = name }

// Customers returns the customers that a value in a route can mean. If routes match the value as it
// is, the result is just that value. Otherwise it is the codes of the customers with that name.
func (p *Places) Customers(value string) []string {
	if _, known := p.customerNames[identity.CustomerCode(value)]; known {
		return []string{value}
	}

	var codes []string
	for code, name := range p.customerNames {
		if name != "" && (strings.EqualFold(name, value) || identity.SameCustomer(name, value)) {
			codes = append(codes, code)
		}
	}
	slices.Sort(codes)
	return codes
}

// Sites returns the sites that a value can mean in a route for the given customers. No customers
// means all customers. If the route matches the value as it is, the result is just that value.
// Otherwise it is the full names of the matching sites.
func (p *Places) Sites(value string, customers []string) []string {
	var codes []string
	for _, customer := range customers {
		for _, match := range p.Customers(customer) {
			codes = append(codes, identity.CustomerCode(match))
		}
	}

	label := identity.Label(value)
	var byFullName, byShortName []string
	for s := range p.sites {
		short := identity.ShortSite(s.name, s.customer)
		switch {
		// Skip the sites of customers that the route is not for.
		case len(customers) > 0 && !slices.Contains(codes, s.customer):
		// The route matches the value as it is. A short name is enough for that only if the route
		// names customers.
		case strings.EqualFold(s.name, value), len(customers) > 0 && strings.EqualFold(short, value):
			return []string{value}
		case identity.Label(s.name) == label:
			byFullName = append(byFullName, s.name)
		case identity.Label(short) == label:
			byShortName = append(byShortName, s.name)
		}
	}

	found := byFullName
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
	for _, route := range listItems(nodeAt(f.root, Routes)) {
		all = append(all, stringsAt(route, key)...)
	}
	return all
}

// ResolvePlaces replaces each customer or site in the routes by its code or full name, if it has
// exactly one meaning. A route then stays with its customer even if another customer later gets a
// site of the same name.
func (f *File) ResolvePlaces(p *Places) {
	f.expandAliases()
	for _, route := range listItems(nodeAt(f.root, Routes)) {
		for _, n := range listItems(nodeAt(route, "customer")) {
			if matches := p.Customers(n.Value); len(matches) == 1 && matches[0] != n.Value {
				n.SetString(matches[0])
			}
		}
		for _, n := range listItems(nodeAt(route, "site")) {
			if matches := p.Sites(n.Value, stringsAt(route, "customer")); len(matches) == 1 && matches[0] != n.Value {
				n.SetString(matches[0])
			}
		}
	}
}
