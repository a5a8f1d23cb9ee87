package names

import (
	"iter"
	"net/netip"
	"strings"

	"warren/consensus/trust"
	"warren/gateway"
)

// DNS names are read straight from the trust log's signed records. A member of the mesh is
// DEVICE.MESH.internal. An adopted host, such as a printer that is reached through the gateway of a
// site's LAN, is HOST.SITE.MESH.internal, where SITE is the site's label. Several sites may use the
// same LAN addresses, so each route of a site maps its real prefix to a unique virtual prefix, and
// a host's name resolves to its virtual address.

// Record is the DNS name and the addresses of a member or of an adopted host.
type Record struct {
	// Name is in lower case, with the domain and without a final dot.
	Name string
	// Kind is "device" (runs warren), "client" (a stock WireGuard client) or "host".
	Kind string
	// Addresses has IPv6 first. A host has its virtual address, or none if no route covers it.
	Addresses []netip.Addr
}

// Domain returns the mesh's domain. ICANN reserves .internal for private use.
func Domain(log trust.Records) string { return log.Name() + ".internal" }

// OfHost returns the full name of a host in the site with this label.
func OfHost(log trust.Records, site, host string) string {
	return host + "." + site + "." + Domain(log)
}

// Short returns a name in lower case, without the final dot and the mesh's domain, and reports
// whether it had that domain.
func Short(log trust.Records, name string) (short string, inDomain bool) {
	return strings.CutSuffix(Canonical(name), "."+Domain(log))
}

// Canonical returns a name in lower case and without the final dot.
func Canonical(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// Lookup finds a full name, in any letter case and with or without the final dot.
func Lookup(log trust.Records, name string) (Record, bool) {
	short, inDomain := Short(log, name)
	if !inDomain {
		return Record{}, false
	}

	leaf, siteLabel, isHost := strings.Cut(short, ".")
	if !isHost {
		if d, ok := log.DeviceByName(leaf); ok && hasDNSName(d) {
			return deviceRecord(log, d), true
		}
	} else if site, ok := log.Site(siteLabel); ok && site.Label == siteLabel {
		if h, ok := site.Host(leaf); ok {
			return hostRecord(log, site, h), true
		}
	}
	return Record{}, false
}

// Reverse finds the record that has an address.
func Reverse(log trust.Records, address netip.Addr) (Record, bool) {
	if d, ok := log.DeviceByAddress(address); ok && !d.Revoked {
		return deviceRecord(log, d), true
	}

	// Translate a virtual address back into its site's LAN, and find the host there.
	for _, site := range log.Sites() {
		for _, route := range site.Routes {
			if !route.Virtual.Contains(address) {
				continue
			}
			lanAddress := gateway.Translate(address, route.Prefix)
			for _, h := range site.Hosts {
				if h.Address == lanAddress {
					return hostRecord(log, site, h), true
				}
			}
		}
	}
	return Record{}, false
}

// All yields the members sorted by name, then the hosts of each site.
func All(log trust.Records) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for d := range log.Devices() {
			if hasDNSName(d) && !yield(deviceRecord(log, d)) {
				return
			}
		}

		for _, site := range log.Sites() {
			for _, h := range site.Hosts {
				if !yield(hostRecord(log, site, h)) {
					return
				}
			}
		}
	}
}

func deviceRecord(log trust.Records, d trust.Device) Record {
	r := Record{Name: d.Name + "." + Domain(log), Kind: "device", Addresses: []netip.Addr{log.Mesh().Address(d.ID), d.IPv4}}
	if isStockClient := d.Client != nil; isStockClient {
		r.Kind = "client"
	}
	return r
}

func hostRecord(log trust.Records, site trust.Site, h trust.Host) Record {
	r := Record{Name: OfHost(log, site.Label, h.Name), Kind: "host"}
	if a := Virtual(site, h); a.IsValid() {
		r.Addresses = []netip.Addr{a}
	}
	return r
}

// Virtual returns the address that a host's name resolves to, or the zero Addr if no route covers
// the host.
func Virtual(site trust.Site, h trust.Host) netip.Addr {
	if route, ok := site.RouteOf(h.Address); ok {
		return gateway.Translate(h.Address, route.Virtual)
	}
	return netip.Addr{}
}

// hasDNSName reports whether a member has a name in DNS. A revoked or removed member has none. Nor
// has one that joined by a long-lived link and awaits confirmation, as it chose its name itself.
func hasDNSName(d trust.Device) bool { return !d.Gone() && !d.Unconfirmed }
