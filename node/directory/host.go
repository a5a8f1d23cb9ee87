package directory

import (
	"net/netip"
	"strings"

	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/names"
	"warren/session"
)

// Host is an adopted host: an address in a site's LAN that technicians reach by name through a
// gateway.
type Host struct {
	session.Host
	// Virtual is the host's address in the overlay. It is the zero Addr if no route covers the
	// host.
	Virtual  netip.Addr
	Gateways []trust.Device
}

// ID returns a string by which FindHost finds h even after its site has been renamed.
func (h *Host) ID() string {
	if len(h.Gateways) == 0 {
		return h.String()
	}
	return h.String() + "@" + h.Gateways[0].ID.String()
}

// FindHost returns the host that word identifies: as "printer" or "printer.paris", by its DNS name,
// either of its addresses, or its ID. It returns nil if there is none, and an error if there are
// several or the word names a site without that host.
func FindHost(log trust.Shown, word string) (*Host, error) {
	word, _ = names.Short(log, strings.TrimSpace(word))
	address, err := netip.ParseAddr(word)
	if name, label, qualified := strings.Cut(word, "."); qualified && err != nil {
		return findHostInSite(log, name, label)
	}

	hasAddress := func(site trust.Site, h trust.Host) bool {
		return address.IsValid() && (address == h.Address || address == names.Virtual(site, h))
	}
	var found *Host
	var all []string
	for _, site := range log.Sites() {
		for _, h := range site.Hosts {
			if h.Name == word || hasAddress(site, h) {
				all = append(all, h.Name+"."+site.Label)
				if found == nil {
					found = hostOf(log, site, h)
				}
			}
		}
	}

	if len(all) > 1 {
		return nil, fault.New(fault.Conflict, "%q matches %d hosts", word, len(all)).Try("one with its site, such as %s or %s", all[0], all[1])
	}
	return found, nil
}

// findHostInSite finds a host in the site with the label. The label may end in "@" and a gateway's
// NodeID, which identifies the site if it has been renamed.
func findHostInSite(log trust.Shown, name, label string) (*Host, error) {
	label, member, _ := strings.Cut(label, "@")
	site, ok := log.Site(label)
	if id, err := identity.ParseNodeID(member); err == nil && !ok {
		d, _ := log.Device(id)
		label = trust.SiteLabel(d.Site)
		site, ok = log.Site(label)
	}
	if !ok || site.Label != label {
		return nil, nil
	}

	h, ok := site.Host(name)
	if !ok {
		return nil, fault.New(fault.NotFound, "site %s has no host %.80q", site.Label, name).Try("warren gateway hosts")
	}
	return hostOf(log, site, h), nil
}

func hostOf(log trust.Shown, site trust.Site, h trust.Host) *Host {
	return &Host{
		Host:    session.Host{Name: h.Name, Site: site.Label, Address: h.Address, SSH: h.SSH, Web: h.Web, VNC: h.VNC, MAC: h.MAC},
		Virtual: names.Virtual(site, h), Gateways: log.Gateways(site.Label),
	}
}

// NotForHosts returns the error for using a host in an operation that needs a machine that runs
// warren.
func NotForHosts(h *Host) *fault.Error {
	return fault.New(fault.Invalid, "%s is an adopted host, which does not run warren", h).
		Try("shell, desktop, forward or ping with it, or see warren gateway --help")
}

// Unreachable returns the most informative error, given the errors from all of h's gateways.
func (h *Host) Unreachable(errs []error) error {
	if len(errs) == 0 {
		return fault.New(fault.Unavailable, "%s cannot be reached: its site has no gateway", h).Try("warren invite --role gateway --site %s", h.Site)
	}

	for _, err := range errs {
		if code := fault.Of(err).Said.Code; code != fault.DeviceOffline && code != fault.DeviceSilent {
			return err
		}
	}

	first := fault.Of(errs[0])
	return fault.New(fault.Unavailable, "%s cannot be reached: no gateway of its site answers", h).
		Try("warren ping %s", h.Gateways[0].Name).Says(first.Said.Code, first.Said.Args...)
}
