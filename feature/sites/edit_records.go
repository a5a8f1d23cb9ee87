package sites

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/gateway"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/names"
	"warren/node/records"
)

func parseRoute(text string) (netip.Prefix, error) {
	p, err := netip.ParsePrefix(strings.TrimSpace(text))
	if a, err := netip.ParseAddr(text); err == nil {
		return p, fault.New(fault.Invalid, "%.60q is an address, not a prefix", text).Try("adding the LAN's prefix length, such as /24, or %s for this address alone", netip.PrefixFrom(a, a.BitLen())).
			Says(fault.BadPrefix, text)
	}

	switch {
	case err != nil:
		return p, fault.New(fault.Invalid, "%.60q is not a prefix", text).Try("one like 192.168.1.0/24 or fd00:1::/64").Says(fault.BadPrefix, text)
	case p.Bits() <= 1:
		return p, fault.New(fault.Invalid, "%s is a default route or half of one, not a LAN", p).Try("warren gateway exit --help").Says(fault.BadPrefix, text)
	case p != p.Masked():
		return p, fault.New(fault.Invalid, "%s has host bits set", p).
			Try("%s for the network, or %s for this address alone", p.Masked(), netip.PrefixFrom(p.Addr(), p.Addr().BitLen())).
			Says(fault.HostBits, p.String(), p.Masked().String())
	}
	return p, nil
}

// parsePrefixes parses first and the request's further prefixes, and removes duplicates.
func (e *siteEdit) parsePrefixes(first string) ([]netip.Prefix, error) {
	if len(e.req.GetMorePrefixes()) >= trust.MaxSiteRoutes {
		return nil, fault.New(fault.Invalid, "a site has at most %d routes", trust.MaxSiteRoutes).Try("fewer, wider prefixes").
			Says(fault.TooMany, strconv.Itoa(trust.MaxSiteRoutes))
	}

	var out []netip.Prefix
	for _, text := range append([]string{first}, e.req.GetMorePrefixes()...) {
		p, err := parseRoute(text)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(out, p) {
			out = append(out, p)
		}
	}
	return out, nil
}

// checkLANPrefix rejects a prefix that cannot belong to a LAN. Loopback is allowed with --loopback,
// because it stands in for a LAN in the demo.
func (e *siteEdit) checkLANPrefix(p netip.Prefix) error {
	if p.Addr().IsLoopback() && !e.loopback {
		return fault.New(fault.Invalid, "%s is in the loopback range", p).Try("an address in the site's LAN").Says(fault.BadPrefix, p.String())
	}
	if err := e.log.CheckPrefix(p); err != nil {
		return fault.Of(records.Unchangeable(err)).Try("the addresses of the site's LAN; ip route on its gateway shows them")
	}
	return nil
}

func (e *siteEdit) addRoutes(want *gatewayv1.Route) error {
	prefixes, err := e.parsePrefixes(want.GetPrefix())
	if err != nil {
		return err
	}
	if len(prefixes) > 1 && (want.GetVirtual() != "" || len(want.GetProbes()) > 0) {
		return fault.New(fault.Invalid, "--virtual and --probe are for a single route").Try("one route at a time")
	}
	for _, p := range prefixes {
		if err := e.checkLANPrefix(p); err != nil {
			return err
		}
	}

	// The prefix does not help to choose the site, because many sites have the same one.
	if err := cmp.Or(records.CheckWords(want.GetName(), want.GetTags()), e.chooseSiteForAdding(nil)); err != nil {
		return err
	}

	e.siteChange = &warrenv1.SiteChange{}
	log := e.log // The routes are added to log one by one, so that each gets a different virtual prefix.
	for _, p := range prefixes {
		r, err := e.routeRecord(log, p, want)
		if err != nil {
			return err
		}
		change := &warrenv1.SiteChange{Site: e.site.Name, Routes: []*warrenv1.RouteRecord{r}}
		if log, err = (records.Amendment{Sites: []*warrenv1.SiteChange{change}}).Preview(log); err != nil {
			return err
		}
		e.siteChange.Routes = append(e.siteChange.Routes, r)
	}
	return nil
}

// routeRecord returns the record of the route for p. The fields that want does not set keep their
// values if the route exists, and get defaults if it is new.
func (e *siteEdit) routeRecord(log *trust.Log, p netip.Prefix, want *gatewayv1.Route) (*warrenv1.RouteRecord, error) {
	// RouteOf may find a wider route that contains p. Then p is a new route all the same.
	existing, _ := e.site.RouteOf(p.Addr())
	if existing.Prefix != p {
		existing = trust.Route{Name: e.defaultName("lan")}
		existing.Virtual, _ = log.FreeVirtual(e.site.Label, p)
	}

	virtual := existing.Virtual
	if text := want.GetVirtual(); text != "" {
		var err error
		if virtual, err = parseRoute(text); err != nil {
			return nil, err
		}
	}
	if !virtual.IsValid() {
		return nil, fault.New(fault.Conflict, "no /%d is free as a virtual prefix for %s", p.Bits(), p).
			Try("a narrower route, or --virtual with a prefix that none of your networks uses").Says(fault.NoVirtualPrefix, p.String())
	}

	var probes []string
	for _, a := range existing.Probes {
		probes = append(probes, a.String())
	}
	return &warrenv1.RouteRecord{
		Prefix: p.String(), Virtual: virtual.String(), Name: cmp.Or(want.GetName(), existing.Name),
		Tags: updatedList(existing.Tags, want.GetTags(), e.req.GetClearTags()), Probes: updatedList(probes, want.GetProbes(), e.req.GetClearProbes()),
	}, nil
}

// updatedList returns want, sorted and without duplicates. If want is empty it returns old, unless
// clearList is set.
func updatedList(old, want []string, clearList bool) []string {
	if len(want) > 0 || clearList {
		return slices.Compact(slices.Sorted(slices.Values(want)))
	}
	return old
}

// defaultName returns a name such as "paris-lan" or "paris-exit". The site's routes may share that
// name. If anything else has it, such as a site that used to be called Paris, a number is added, so
// that the grants for the name do not carry over.
func (e *siteEdit) defaultName(suffix string) string {
	name := fmt.Sprintf("%.58s-%s", e.site.Label, suffix)
	if slices.ContainsFunc(e.site.Routes, func(r trust.Route) bool { return r.Name == name }) {
		return name
	}
	return e.log.FreeName(name, false)
}

func (e *siteEdit) removeRoutes(first string) error {
	prefixes, err := e.parsePrefixes(first)
	if err != nil {
		return err
	}

	routeIndex := func(s trust.Site, p netip.Prefix) int {
		return slices.IndexFunc(s.Routes, func(r trust.Route) bool { return r.Prefix == p || r.Virtual == p })
	}
	if err := e.chooseSiteForRemoving("the route "+prefixes[0].String(), func(s trust.Site) bool { return routeIndex(s, prefixes[0]) >= 0 }); err != nil {
		return err
	}

	e.siteChange = &warrenv1.SiteChange{}
	for _, p := range prefixes {
		i := routeIndex(e.site, p)
		if i < 0 {
			return fault.New(fault.NotFound, "site %q has no route %s", e.site.Name, p).Try("warren gateway routes").Says(fault.Gone)
		}
		if realPrefix := e.site.Routes[i].Prefix.String(); !slices.Contains(e.siteChange.GetRemoveRoutes(), realPrefix) {
			e.siteChange.RemoveRoutes = append(e.siteChange.RemoveRoutes, realPrefix)
		}
	}
	return nil
}

// lanAddress translates a virtual address of site s to the real one, and returns any other address
// unchanged.
func lanAddress(s trust.Site, a netip.Addr) netip.Addr {
	for _, r := range s.Routes {
		if r.Virtual.Contains(a) {
			return gateway.Translate(a, r.Prefix)
		}
	}
	return a
}

func (e *siteEdit) parseHostAddress(text string) (netip.Addr, error) {
	a, err := netip.ParseAddr(strings.TrimSpace(text))
	switch a = a.Unmap(); {
	case err != nil || a.Zone() != "":
		return a, fault.New(fault.Invalid, "%.60q is not an IP address", text).Try("one like 192.168.1.20, without a port").Says(fault.BadAddress, text)
	case a.IsLoopback() && e.loopback:
		return a, nil
	}
	return a, e.checkLANPrefix(netip.PrefixFrom(a, a.BitLen()))
}

func (e *siteEdit) adoptHost(want *gatewayv1.Host) error {
	a, err := e.parseHostAddress(want.GetAddress())
	if err := cmp.Or(records.CheckName(want.GetName()), records.CheckWords("", want.GetTags()), err); err != nil {
		return err
	}
	mac, _ := net.ParseMAC(want.GetMac())
	if want.GetMac() != "" && (len(mac) != 6 || mac[0]&1 != 0) { // the low bit marks multicast
		return fault.New(fault.Invalid, "%.60q is not a host's MAC address", want.GetMac()).Try("one like 00:11:22:aa:bb:cc").Says(fault.BadMAC, want.GetMac())
	}

	// If the request names no site, the host goes to the site that routes its address, or that
	// already has a host of this name at this address.
	err = e.chooseSiteForAdding(func(s trust.Site) bool {
		_, routed := s.RouteOf(lanAddress(s, a))
		h, _ := s.Host(want.GetName())
		return routed || h.Address == a
	})
	if err != nil {
		return err
	}

	name := want.GetName()
	// A name that is in use outside the site's customer gets the customer's code as a suffix.
	if code := e.siteOwners[e.site.Label].Customer; code != "" && e.isUsedByOthers(name, code) {
		name = identity.Suffixed(name, "-"+code)
	}

	existing, _ := e.site.Host(name)
	if mac == nil && existing.MAC != [6]byte{} {
		mac = existing.MAC[:]
	}
	e.siteChange = &warrenv1.SiteChange{Hosts: []*warrenv1.HostRecord{{
		Name: name, Address: lanAddress(e.site, a).String(), Tags: updatedList(existing.Tags, want.GetTags(), e.req.GetClearTags()), Mac: mac,
		SshPort: cmp.Or(want.GetSshPort(), uint32(existing.SSH)),
		WebPort: cmp.Or(want.GetWebPort(), uint32(existing.Web)),
		VncPort: cmp.Or(want.GetVncPort(), uint32(existing.VNC)),
	}}}
	return nil
}

// removeHost removes the host that query names, as "printer", "printer.paris" or a whole DNS name.
func (e *siteEdit) removeHost(query string) error {
	short, _ := names.Short(e.log, query)
	name, label, _ := strings.Cut(short, ".")
	hasHost := func(s trust.Site) bool {
		_, ok := s.Host(name)
		return ok && (label == "" || label == s.Label)
	}

	if err := e.chooseSiteForRemoving(fmt.Sprintf("a host %.200q", query), hasHost); err != nil {
		return err
	}
	if !hasHost(e.site) {
		return fault.New(fault.NotFound, "site %q has no host %.200q", e.site.Name, query).Try("warren gateway hosts").Says(fault.Gone)
	}

	e.siteChange = &warrenv1.SiteChange{RemoveHosts: []string{name}}
	return nil
}

func (e *siteEdit) enableExit(want *gatewayv1.Exit) error {
	if err := cmp.Or(records.CheckWords(want.GetName(), want.GetTags()), e.chooseSiteForAdding(nil)); err != nil {
		return err
	}
	existing := cmp.Or(e.site.Exit, &trust.Exit{Name: e.defaultName("exit")})
	e.siteChange = &warrenv1.SiteChange{Exit: &warrenv1.ExitRecord{
		Name: cmp.Or(want.GetName(), existing.Name), Tags: updatedList(existing.Tags, want.GetTags(), e.req.GetClearTags()),
	}}
	return nil
}

func (e *siteEdit) disableExit() error {
	err := e.chooseSiteForRemoving("an exit", func(s trust.Site) bool { return s.Exit != nil })
	if err == nil && e.site.Exit != nil {
		e.siteChange = &warrenv1.SiteChange{RemoveExit: true}
	}
	return err
}
