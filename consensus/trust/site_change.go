package trust

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// This file applies an admin's signed edit of a site, a location whose gateways serve three kinds
// of things: routes (whole LANs), hosts (single named addresses) and an exit (internet access).
// Real LAN prefixes may repeat between sites, so each route also has a "virtual" prefix, an alias
// that must overlap nothing else in the mesh. A site is identified by its name as a DNS label.

// The kinds of named things in a site, worded for error messages.
const (
	aRoute = "a route"
	aHost  = "a host"
	anExit = "an exit"
)

// siteWriter applies one SiteChange to its own copy of the site. It also updates the mesh-wide
// indexes in logAt.sites, which count the uses of each name and prefix. The log is a copy too, and
// is discarded after an error.
type siteWriter struct {
	logAt
	site Site
}

// editSite checks and applies a change of one site. A site that ends up empty is dropped.
func (l logAt) editSite(m *warrenv1.SiteChange) error {
	name := m.GetSite()
	s, known := l.Site(name)
	switch {
	case checkSiteName(name) != nil:
		return checkSiteName(name)
	case known && s.Name != name:
		return fmt.Errorf("%w: site %q already has the label %s", ErrDuplicate, s.Name, s.Label)
	case proto.Equal(m, &warrenv1.SiteChange{Site: name}):
		return fmt.Errorf("%w: a change of site %q that changes nothing", ErrInvalid, name)
	case !known && m.Rename != nil:
		return fmt.Errorf("%w: there is no site %q to rename", ErrInvalid, name)
	case !known && l.sites.byLabel.len() >= MaxSites:
		return fmt.Errorf("%w: a mesh has at most %d sites", ErrInvalid, MaxSites)
	}

	// Take the site out of the index, edit it, and put it back under its possibly new label.
	w := &siteWriter{l, Site{Name: name, Label: SiteLabel(name), Routes: slices.Clone(s.Routes), Hosts: slices.Clone(s.Hosts), Exit: s.Exit}}
	l.sites.byLabel = l.sites.byLabel.without([]byte(w.site.Label))
	for _, step := range []func(*warrenv1.SiteChange) error{w.renameSite, w.applyRemovals, w.applyAdditions} {
		if err := step(m); err != nil {
			return err
		}
	}

	if s := (storedSite{Site: w.site}); len(s.Routes)+len(s.Hosts) > 0 || s.Exit != nil {
		s.prefixes = make([]netip.Prefix, 0, 2*len(s.Routes))
		for _, r := range s.Routes {
			s.prefixes = append(s.prefixes, r.Prefix, r.Virtual)
		}
		l.sites.byLabel = l.sites.byLabel.with([]byte(s.Label), s)
	}
	return nil
}

func checkSiteName(name string) error {
	if name == "" || !identity.ValidText(name, MaxText) {
		return fmt.Errorf("%w: a site's name is 1 to %d bytes of printable text", ErrInvalid, MaxText)
	}
	return nil
}

func (w *siteWriter) renameSite(m *warrenv1.SiteChange) error {
	if m.Rename == nil {
		return nil
	}
	if other, taken := w.Site(m.GetRename()); taken {
		return fmt.Errorf("%w: site %q already has the label %s", ErrDuplicate, other.Name, other.Label)
	}

	// The memory of the site's removed routes moves to the new label.
	from := w.site.Label
	to := SiteLabel(m.GetRename())
	for r := range valuesUnder(w.sites.removed, []byte(from+"\x00")) {
		w.sites.removed = w.sites.removed.without(removedKey(from, r.Prefix)).with(removedKey(to, r.Prefix), r)
	}

	w.site.Name = m.GetRename()
	w.site.Label = to
	return checkSiteName(w.site.Name)
}

// applyRemovals removes the routes and hosts that m lists, and the exit if m removes or replaces
// it.
func (w *siteWriter) applyRemovals(m *warrenv1.SiteChange) error {
	for _, text := range m.GetRemoveRoutes() {
		prefix, _ := netip.ParsePrefix(text) // an invalid prefix matches no route
		i := slices.IndexFunc(w.site.Routes, func(r Route) bool { return r.Prefix == prefix })
		if i < 0 {
			return fmt.Errorf("%w: site %q has no route %.60q", ErrInvalid, w.site.Name, text)
		}
		// Remember the route, so that its virtual prefix is proposed again for the same LAN, and
		// only as a last resort for another.
		w.sites.removed = w.sites.removed.with(removedKey(w.site.Label, prefix), w.site.Routes[i])
		w.sites.retired.add(w.site.Routes[i].Virtual, 1)
		w.removeRoute(i)
	}

	for _, name := range m.GetRemoveHosts() {
		i, ok := w.site.hostIndex(name)
		if !ok {
			return fmt.Errorf("%w: site %q has no host %.80q", ErrInvalid, w.site.Name, name)
		}
		w.removeHost(i)
	}

	switch {
	case w.site.Exit == nil && m.GetRemoveExit():
		return fmt.Errorf("%w: site %q has no exit", ErrInvalid, w.site.Name)
	case w.site.Exit != nil && (m.GetRemoveExit() || m.GetExit() != nil):
		w.releaseName(w.site.Exit.Name)
		w.site.Exit = nil
	}
	return nil
}

func (w *siteWriter) removeRoute(i int) {
	r := w.site.Routes[i]
	w.releaseName(r.Name)
	w.sites.lans.add(r.Prefix, -1)
	w.sites.virtual.add(r.Virtual, -1)
	w.site.Routes = slices.Delete(w.site.Routes, i, i+1)
}

func (w *siteWriter) removeHost(i int) {
	h := w.site.Hosts[i]
	w.releaseName(h.Name)
	w.sites.lans.add(hostPrefix(h.Address), -1)
	w.site.Hosts = slices.Delete(w.site.Hosts, i, i+1)
}

func (w *siteWriter) applyAdditions(m *warrenv1.SiteChange) error {
	for _, r := range m.GetRoutes() {
		if err := w.addRoute(r); err != nil {
			return err
		}
	}
	for _, h := range m.GetHosts() {
		if err := w.addHost(h); err != nil {
			return err
		}
	}

	if e := m.GetExit(); e != nil {
		w.site.Exit = &Exit{Name: cmp.Or(e.GetName(), identity.Suffixed(w.site.Label, "-exit")), Tags: e.GetTags()}
		return w.reserveName(anExit, w.site.Exit.Name, e.GetTags())
	}
	return nil
}

// parseRoute converts a record and checks that it is well-formed, regardless of other routes.
func (w *siteWriter) parseRoute(m *warrenv1.RouteRecord) (Route, error) {
	r := Route{Name: cmp.Or(m.GetName(), identity.Suffixed(w.site.Label, "-lan")), Tags: m.GetTags()}
	r.Prefix, _ = netip.ParsePrefix(m.GetPrefix())
	r.Virtual, _ = netip.ParsePrefix(m.GetVirtual())
	switch {
	case !r.Prefix.IsValid() || !r.Virtual.IsValid():
		return r, fmt.Errorf("%w: route %.60q with the virtual prefix %.60q", ErrInvalid, m.GetPrefix(), m.GetVirtual())
	case r.Prefix.Bits() != r.Virtual.Bits() || r.Prefix.Addr().Is4() != r.Virtual.Addr().Is4():
		return r, fmt.Errorf("%w: the virtual prefix %s must have the family and length of %s", ErrInvalid, r.Virtual, r.Prefix)
	case r.Virtual.Addr().IsLoopback():
		return r, fmt.Errorf("%w: the virtual prefix %s is in the loopback range", ErrInvalid, r.Virtual)
	case len(m.GetProbes()) > MaxProbes:
		return r, fmt.Errorf("%w: a route has at most %d probes", ErrInvalid, MaxProbes)
	}

	for _, text := range m.GetProbes() {
		a, _ := netip.ParseAddr(text)
		if !r.Prefix.Contains(a) {
			return r, fmt.Errorf("%w: probe %.60q is not an address in %s", ErrInvalid, text, r.Prefix)
		}
		r.Probes = append(r.Probes, a)
	}
	return r, cmp.Or(w.CheckPrefix(r.Prefix), w.CheckPrefix(r.Virtual))
}

// addRoute adds a route, or replaces the site's route with the same prefix.
func (w *siteWriter) addRoute(m *warrenv1.RouteRecord) error {
	r, err := w.parseRoute(m)
	if err != nil {
		return err
	}

	routes := w.site.Routes
	i := slices.IndexFunc(routes, func(o Route) bool { return o.Prefix.Overlaps(r.Prefix) })
	switch {
	case i < 0 && len(routes) >= MaxSiteRoutes:
		return fmt.Errorf("%w: a site has at most %d routes", ErrInvalid, MaxSiteRoutes)
	case i < 0: // a new route goes last
		i = len(routes)
	case routes[i].Prefix != r.Prefix:
		return fmt.Errorf("%w: %s overlaps the route %s of site %q", ErrOverlap, r.Prefix, routes[i].Prefix, w.site.Name)
	case routes[i].Virtual != r.Virtual:
		return fmt.Errorf("%w: %s keeps the virtual prefix %s until it is removed", ErrOverlap, r.Prefix, routes[i].Virtual)
	default: // the same prefixes, so replace the route in place
		w.removeRoute(i)
	}

	// A virtual prefix may overlap neither another virtual prefix nor any LAN, its own included.
	if err := cmp.Or(w.checkNoVirtualOverlap(r.Prefix), w.checkNoVirtualOverlap(r.Virtual)); err != nil {
		return err
	}
	w.sites.lans.add(r.Prefix, 1)
	if other, taken := w.sites.lans.findOverlap(r.Virtual); taken {
		return fmt.Errorf("%w: the virtual prefix %s overlaps %s in a site's LAN", ErrOverlap, r.Virtual, other)
	}

	w.sites.virtual.add(r.Virtual, 1)
	w.site.Routes = slices.Insert(w.site.Routes, i, r)
	return w.reserveName(aRoute, r.Name, r.Tags)
}

func (w *siteWriter) checkNoVirtualOverlap(p netip.Prefix) error {
	if other, taken := w.sites.virtual.findOverlap(p); taken {
		return fmt.Errorf("%w: %s overlaps the virtual prefix %s", ErrOverlap, p, other)
	}
	return nil
}

// parseHost converts a record and checks that it is well-formed, regardless of other hosts.
func (w *siteWriter) parseHost(m *warrenv1.HostRecord) (Host, error) {
	a, err := netip.ParseAddr(m.GetAddress())
	h := Host{
		Name: m.GetName(), Address: a, Tags: m.GetTags(),
		SSH: uint16(cmp.Or(m.GetSshPort(), 22)), Web: uint16(cmp.Or(m.GetWebPort(), 80)), VNC: uint16(cmp.Or(m.GetVncPort(), 5900)),
	}
	copy(h.MAC[:], m.GetMac())

	switch {
	case err != nil || a.Zone() != "" || a.Is4In6():
		return h, fmt.Errorf("%w: %.60q is not a host's address", ErrInvalid, m.GetAddress())
	case max(m.GetSshPort(), m.GetWebPort(), m.GetVncPort()) > math.MaxUint16:
		return h, fmt.Errorf("%w: a port is a number from 1 to %d", ErrInvalid, math.MaxUint16)
	case len(m.GetMac()) != 0 && len(m.GetMac()) != len(h.MAC):
		return h, fmt.Errorf("%w: a MAC address has %d bytes, not %d", ErrInvalid, len(h.MAC), len(m.GetMac()))
	case a.IsLoopback(): // exempt from CheckPrefix: only a gateway that runs on loopback dials it
		return h, nil
	}
	return h, w.CheckPrefix(hostPrefix(a))
}

func (w *siteWriter) addHost(m *warrenv1.HostRecord) error {
	h, err := w.parseHost(m)
	if err != nil {
		return err
	}

	i, known := w.site.hostIndex(h.Name)
	if known {
		w.removeHost(i)
	}
	if len(w.site.Hosts) >= MaxSiteHosts {
		return fmt.Errorf("%w: a site has at most %d hosts", ErrInvalid, MaxSiteHosts)
	}
	if err := w.checkNoVirtualOverlap(hostPrefix(h.Address)); err != nil {
		return err
	}

	w.sites.lans.add(hostPrefix(h.Address), 1)
	w.site.Hosts = slices.Insert(w.site.Hosts, i, h)
	return w.reserveName(aHost, h.Name, h.Tags)
}

// reserveName checks the name and tags by which the policy refers to a route, host or exit. It
// reserves the name, so that a grant never comes to mean something of another kind.
func (w *siteWriter) reserveName(kind, name string, tags []string) error {
	if err := cmp.Or(CheckName(name), checkTags(tags)); err != nil {
		return err
	}

	use, used := w.sites.names.get([]byte(name))
	switch {
	case used && (use.kind != kind || kind == anExit):
		// Routes may share a name, and so may hosts. For any other reuse, this returns the error.
		return w.checkUnusedBySites(name)
	case w.hasDeviceNamed(name, identity.NodeID{}):
		return fmt.Errorf("%w: %s is the name of a device", ErrDuplicate, name)
	case w.anyTechnician(func(t Technician) bool { return t.Name == name }):
		return fmt.Errorf("%w: %s is the name of a technician", ErrDuplicate, name)
	}

	w.sites.names = w.sites.names.with([]byte(name), nameUse{kind, use.count + 1})
	return nil
}

func (w *siteWriter) releaseName(name string) {
	if use, _ := w.sites.names.get([]byte(name)); use.count > 1 {
		w.sites.names = w.sites.names.with([]byte(name), nameUse{use.kind, use.count - 1})
	} else {
		w.sites.names = w.sites.names.without([]byte(name))
	}
}

// checkUnusedBySites returns an ErrDuplicate if a route, host or exit has the name.
func (l *Log) checkUnusedBySites(name string) error {
	if use, used := l.sites.names.get([]byte(name)); used {
		return fmt.Errorf("%w: %s is the name of %s", ErrDuplicate, name, use.kind)
	}
	return nil
}
