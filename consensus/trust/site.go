package trust

import (
	"net/netip"
	"slices"
	"strings"
)

// Limits of sites.
const (
	MaxSites      = 4096
	MaxSiteRoutes = 512
	MaxSiteHosts  = 1024
	MaxProbes     = 8
)

// Site holds the routes, hosts and exit that the gateways of one location serve. It exists while it
// has any of them. Its slices are shared and must not be modified.
type Site struct {
	Name string
	// Label is Name as a DNS label. It identifies the site, however the name is spelt.
	Label string
	// Routes are in the order they were added; no two overlap.
	Routes []Route
	// Hosts are sorted by name.
	Hosts []Host
	Exit  *Exit
}

// Route is a LAN of a site.
type Route struct {
	// Prefix is the LAN's real prefix, which other sites may use too.
	Prefix netip.Prefix
	// Virtual is an alias with the same family and length, which overlaps no other prefix in the
	// mesh.
	Virtual netip.Prefix
	Name    string
	Tags    []string
	// Probes are addresses in the LAN, of which one has to answer a gateway.
	Probes []netip.Addr
}

// Host is an address in a site's LAN that technicians reach by name, through a gateway. It need not
// be in any route.
type Host struct {
	Name    string
	Address netip.Addr
	Tags    []string
	// MAC is zero if the signed record has none.
	MAC [6]byte
	// SSH, Web and VNC are TCP ports, never 0.
	SSH, Web, VNC uint16
}

// Exit lets a site's gateways carry traffic to the internet.
type Exit struct {
	Name string
	Tags []string
}

// RouteOf finds the route whose real prefix contains an address.
func (s Site) RouteOf(address netip.Addr) (Route, bool) {
	for _, r := range s.Routes {
		if r.Prefix.Contains(address) {
			return r, true
		}
	}
	return Route{}, false
}

// Host finds a host by name.
func (s Site) Host(name string) (Host, bool) {
	if i, ok := s.hostIndex(name); ok {
		return s.Hosts[i], true
	}
	return Host{}, false
}

func (s Site) hostIndex(name string) (int, bool) {
	return slices.BinarySearchFunc(s.Hosts, name, func(h Host, name string) int { return strings.Compare(h.Name, name) })
}

// siteIndex holds all sites, indexed so that a change costs the same however many there are.
type siteIndex struct {
	byLabel tree[storedSite]
	names   tree[nameUse]
	lans    prefixSet // the real prefixes of routes, and the addresses of hosts
	virtual prefixSet // the virtual prefixes of routes

	// Removed routes only guide the choice of new virtual prefixes. No rule depends on them.
	removed tree[Route] // by removedKey
	retired prefixSet   // their virtual prefixes
}

func removedKey(label string, lan netip.Prefix) []byte { return lan.AppendTo([]byte(label + "\x00")) }

type storedSite struct {
	Site
	prefixes []netip.Prefix // Device.Routes of its gateways
}

// nameUse counts the routes, hosts or exits that have a name. All users of a name are of one kind.
type nameUse struct {
	kind  string
	count int
}

// Sites returns all sites, sorted by label.
func (l *Log) Sites() []Site {
	var out []Site
	for s := range valuesUnder(l.sites.byLabel, nil) {
		if !l.hidesSite(s.Site) {
			out = append(out, s.Site)
		}
	}
	return out
}

// Site finds a site by any spelling of its name.
func (l *Log) Site(nameOrLabel string) (Site, bool) {
	s, ok := l.sites.byLabel.get([]byte(SiteLabel(nameOrLabel)))
	if ok && l.hidesSite(s.Site) {
		return Site{}, false
	}
	return s.Site, ok
}

// Gateways returns a site's gateways that are not revoked, in the order they joined. It includes
// gateways whose records have expired. The empty label has no gateways.
func (l *Log) Gateways(label string) []Device {
	var out []Device
	for id := range valuesUnder(l.gateways, []byte(label+"\x00")) {
		if d, _ := l.Device(id); !d.Revoked && d.Site != "" { // a gateway that is hidden from the viewer has no site
			out = append(out, d)
		}
	}
	return out
}

// indexGateway keeps Log.gateways in step with a record.
func (l *Log) indexGateway(before, after Device) {
	key := func(d Device) []byte { return append([]byte(SiteLabel(d.Site)+"\x00"), sequenceKey(d.Sequence)...) }
	if before.IsGateway() {
		l.gateways = l.gateways.without(key(before))
	}
	if after.IsGateway() && after.Site != "" {
		l.gateways = l.gateways.with(key(after), after.ID)
	}
}
