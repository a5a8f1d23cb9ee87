package policy

import (
	"net/netip"
	"slices"

	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Resource is something behind a site's gateways that grants can select: a route (a LAN), a host (a
// named address in a LAN) or an exit (access to the internet). A route has its real prefix, which
// other sites may use too, and a "virtual" prefix, an alias that is unique in the mesh.
//
// A resource's name and tags select it, and a host is also selected by its route's name and tags.
// "*" and roles never select a resource. Its site and its gateways' customer select it unless it is
// an exit.
type Resource struct {
	Kind ResourceKind
	Name string
	Tags []string
	// Site is the site's label.
	Site string
	// Route is the route itself, or the route that contains a host. It is nil for an exit,
	// and for a host that only sessions reach.
	Route *trust.Route
	// Address is a host's real address in its LAN.
	Address netip.Addr
	// Gateways are the site's current gateways, in the order they joined.
	Gateways []identity.NodeID
}

// ResourceKind distinguishes routes, hosts and exits.
type ResourceKind uint8

// The kinds of Resource.
const (
	Route ResourceKind = iota
	Host
	Exit
)

// String returns the resource's name for messages, which can never be a machine's name.
func (r *Resource) String() string {
	switch {
	case r.Kind == Host:
		return r.Name + "." + r.Site
	case r.Kind == Exit:
		return r.Name + " (internet)"
	case r.Route.Prefix.IsValid():
		return r.Name + " (" + r.Route.Prefix.String() + ")"
	}
	return r.Name + " (LAN)" // a route made up for a comparison of policies
}

// resourcesOf lists the sites' resources, each site's routes first. gateways is keyed by site
// label.
func resourcesOf(sites []trust.Site, gateways map[string][]identity.NodeID) []Resource {
	var out []Resource
	for _, s := range sites {
		add := func(r Resource) {
			r.Site = s.Label
			r.Gateways = gateways[s.Label]
			out = append(out, r)
		}

		for i, r := range s.Routes {
			add(Resource{Kind: Route, Name: r.Name, Tags: r.Tags, Route: &s.Routes[i]})
		}
		for _, h := range s.Hosts {
			host := Resource{Kind: Host, Name: h.Name, Tags: h.Tags, Address: h.Address}
			if i := slices.IndexFunc(s.Routes, func(r trust.Route) bool { return r.Prefix.Contains(h.Address) }); i >= 0 {
				host.Route = &s.Routes[i]
			}
			add(host)
		}
		if s.Exit != nil {
			add(Resource{Kind: Exit, Name: s.Exit.Name, Tags: s.Exit.Tags})
		}
	}
	return out
}

// At finds the resources with the real or virtual address a. For each site that has the address, it
// returns the host, or else the route.
func (d Directory) At(a netip.Addr) []*Resource {
	var out []*Resource
	for _, i := range d.resourceIndexesAt(a) {
		out = append(out, &d.Resources[i])
	}
	return out
}

func (d Directory) resourceIndexesAt(a netip.Addr) []int {
	var out []int
	for i := range d.Resources {
		r := &d.Resources[i]
		if !r.hasAddress(a) {
			continue
		}
		if last := len(out) - 1; last >= 0 && d.Resources[out[last]].Site == r.Site {
			out = out[:last] // a host comes after its route, and replaces it
		}
		out = append(out, i)
	}
	return out
}

func (r *Resource) hasAddress(a netip.Addr) bool {
	switch {
	case r.Route == nil:
		return r.Address == a
	case !r.Route.Prefix.Contains(a) && !r.Route.Virtual.Contains(a):
		return false
	case r.Kind == Route:
		return true
	}

	// A host's real and virtual addresses have the same host bits.
	x := a.AsSlice()
	y := r.Address.AsSlice()
	for bit := r.Route.Prefix.Bits(); bit < a.BitLen(); bit++ {
		if (x[bit/8]^y[bit/8])&(0x80>>(bit%8)) != 0 {
			return false
		}
	}
	return true
}

// Granted reports whether some grant that has not ended selects the route, host or exit of that
// name in the site with that label.
func (c *Compiled) Granted(site, name string) bool {
	for _, i := range c.index.resources[name] {
		if r := c.index.resourceAt(i); r == nil || r.Site != site || r.Name != name {
			continue
		}
		for _, g := range c.unsplit { // all grants, including those that begin later
			selected := g.targets.has(i) || g.senders.has(i)
			// A grant with "within" has to cover the resource's customer (its zone).
			applies := selected && (!g.Within.isSet() || g.Within.has(c.index.zone[i]))
			if applies && !c.index.dir.Clock.Ended(g.Until) {
				return true
			}
		}
	}
	return false
}

// alignResources prepares two lists for a comparison. It returns before and after with the same
// resource at the same index, and a third list with all resources. A resource that a list lacks is
// represented there by a host that nothing selects.
func alignResources(before, after []Resource) (alignedBefore, alignedAfter, all []Resource) {
	type key struct {
		kind       ResourceKind
		site, host string
		prefix     netip.Prefix
	}
	keyOf := func(r Resource) key {
		k := key{kind: r.Kind, site: r.Site}
		if r.Kind == Host {
			k.host = r.Name
		} else if r.Kind == Route {
			k.prefix = r.Route.Prefix
		}
		return k
	}

	absent := Resource{Kind: Host}
	alignedBefore = slices.Clone(before)
	all = slices.Clone(before)
	indexByKey := make(map[key]int, len(before))
	for i, r := range before {
		indexByKey[keyOf(r)] = i
		alignedAfter = append(alignedAfter, absent)
	}

	removedSites := sitesOnlyIn(before, after)
	addedSites := sitesOnlyIn(after, before)
	for _, r := range after {
		k := keyOf(r)
		if len(removedSites) == 1 && len(addedSites) == 1 && k.site == addedSites[0] { // the site was renamed
			k.site = removedSites[0]
		}
		if i, ok := indexByKey[k]; ok {
			alignedAfter[i] = r
		} else {
			alignedBefore = append(alignedBefore, absent)
			alignedAfter = append(alignedAfter, r)
			all = append(all, r)
		}
	}
	return alignedBefore, alignedAfter, all
}

func sitesOnlyIn(list, other []Resource) (out []string) {
	known := map[string]bool{}
	for _, r := range other {
		known[r.Site] = true
	}

	for _, r := range list {
		if !known[r.Site] {
			known[r.Site] = true
			out = append(out, r.Site)
		}
	}
	return out
}
