package policy

import (
	"net/netip"
	"slices"

	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Resource is what the gateways of a site lead to. Its name and its tags select
// it, and a host is also selected by those of its route; "*" and roles never do. Its site and
// the customer of its gateways select it unless it is an exit.
type Resource struct {
	Kind ResourceKind
	Name string
	Tags []string
	// Site is the site's label.
	Site string
	// Route is the route itself, or the one that holds a host. It is nil for an exit,
	// and for a host that only sessions reach.
	Route *trust.Route
	// Address is a host's own.
	Address netip.Addr
	// Gateways are those in force, in the order they joined.
	Gateways []identity.NodeID
}

// ResourceKind tells routes, hosts and exits apart.
type ResourceKind uint8

// The kinds of Resource.
const (
	Route ResourceKind = iota
	Host
	Exit
)

// String is what messages call it, which no machine can be called.
func (r *Resource) String() string {
	switch {
	case r.Kind == Host:
		return r.Name + "." + r.Site
	case r.Kind == Exit:
		return r.Name + " (internet)"
	case r.Route.Prefix.IsValid():
		return r.Name + " (" + r.Route.Prefix.String() + ")"
	}
	return r.Name + " (LAN)" // imagined
}

// resources lists what sites have, each site's routes first. gateways are by label.
func resources(sites []trust.Site, gateways map[string][]identity.NodeID) []Resource {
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

// At finds what has the address a, be it virtual or its own: in each such site the
// adopted host, or else the route.
func (d Directory) At(a netip.Addr) []*Resource {
	var out []*Resource
	for _, i := range d.at(a) {
		out = append(out, &d.Resources[i])
	}
	return out
}

func (d Directory) at(a netip.Addr) []int {
	var out []int
	for i := range d.Resources {
		r := &d.Resources[i]
		if !r.has(a) {
			continue
		}
		if last := len(out) - 1; last >= 0 && d.Resources[out[last]].Site == r.Site {
			out = out[:last]
		}
		out = append(out, i)
	}
	return out
}

func (r *Resource) has(a netip.Addr) bool {
	switch {
	case r.Route == nil:
		return r.Address == a
	case !r.Route.Prefix.Contains(a) && !r.Route.Virtual.Contains(a):
		return false
	case r.Kind == Route:
		return true
	}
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
	for _, i := range c.x.resources[name] {
		if r := c.x.resource(i); r == nil || r.Site != site || r.Name != name {
			continue
		}
		for _, g := range c.whole {
			selected := g.targets.has(i) || g.senders.has(i)
			if selected && (!g.Within.confines() || g.Within.has(c.x.zone[i])) && !c.x.dir.Clock.Ended(g.Until) {
				return true
			}
		}
	}
	return false
}

// alignResources gives two lists that have the same resource at the same place, and
// a third with all of them. What a list lacked is a host there that nothing selects.
func alignResources(before, after []Resource) (was, is, all []Resource) {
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
	was, all = slices.Clone(before), slices.Clone(before)
	at := make(map[key]int, len(before))
	for i, r := range before {
		at[keyOf(r)] = i
		is = append(is, absent)
	}
	gone := sitesOnlyIn(before, after)
	come := sitesOnlyIn(after, before)
	for _, r := range after {
		k := keyOf(r)
		if len(gone) == 1 && len(come) == 1 && k.site == come[0] { // renamed
			k.site = gone[0]
		}
		if i, ok := at[k]; ok {
			is[i] = r
		} else {
			was = append(was, absent)
			is = append(is, r)
			all = append(all, r)
		}
	}
	return was, is, all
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
