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

// Host is an adopted host: an address in a site's LAN, such as a printer, that does not run warren.
// Technicians reach it by name through one of the site's gateways.
type Host struct {
	session.Host
	// Virtual is the address that stands for the host inside the mesh, since several sites may use
	// the same LAN addresses. It is the zero Addr if no route of the site covers the host.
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

// FindHost returns the host that text identifies: as "printer" or "printer.paris", by its DNS name,
// its LAN or virtual address, or its ID. It returns nil if there is none, and an error if there are
// several or text names a site without that host. log has the records that the user may see.
func FindHost(log trust.Shown, text string) (*Host, error) {
	text, _ = names.Short(log, strings.TrimSpace(text)) // lower case, without the mesh's domain
	address, err := netip.ParseAddr(text)
	isAddress := err == nil
	if name, label, qualified := strings.Cut(text, "."); qualified && !isAddress {
		return findHostInSite(log, name, label)
	}

	hasAddress := func(site trust.Site, h trust.Host) bool {
		return address.IsValid() && (address == h.Address || address == names.Virtual(site, h))
	}
	var found *Host
	var matchNames []string
	for _, site := range log.Sites() {
		for _, h := range site.Hosts {
			if h.Name == text || hasAddress(site, h) {
				matchNames = append(matchNames, h.Name+"."+site.Label)
				if found == nil {
					found = hostOf(log, site, h)
				}
			}
		}
	}

	if len(matchNames) > 1 {
		return nil, fault.New(fault.Conflict, "%q matches %d hosts", text, len(matchNames)).Try("one with its site, such as %s or %s", matchNames[0], matchNames[1]).
			Says(fault.AmbiguousName, text)
	}
	return found, nil
}

// findHostInSite finds a host in the site with the label. The label may end in "@" and a gateway's
// NodeID, which identifies the site if it has been renamed.
func findHostInSite(log trust.Shown, name, label string) (*Host, error) {
	label, gatewayID, _ := strings.Cut(label, "@")
	site, ok := log.Site(label)
	if id, err := identity.ParseNodeID(gatewayID); err == nil && !ok {
		d, _ := log.Device(id)
		label = trust.SiteLabel(d.Site)
		site, ok = log.Site(label)
	}
	if !ok || site.Label != label {
		return nil, nil
	}

	h, ok := site.Host(name)
	if !ok {
		return nil, fault.New(fault.NotFound, "site %s has no host %.80q", site.Label, name).Try("warren gateway hosts").Says(fault.NoSuchName, name)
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
		return fault.New(fault.Unavailable, "%s cannot be reached: its site has no gateway", h).Try("warren invite --role gateway --site %s", h.Site).
			Says(fault.NoGateway, h.Site)
	}

	// Any error says more than that a gateway is offline or does not respond.
	for _, err := range errs {
		if code := fault.Of(err).Said.Code; code != fault.DeviceOffline && code != fault.DeviceSilent {
			return err
		}
	}

	// Keep the first error's message code (Said), which the web console translates.
	first := fault.Of(errs[0])
	return fault.New(fault.Unavailable, "%s cannot be reached: no gateway of its site answers", h).
		Try("warren ping %s", h.Gateways[0].Name).Says(first.Said.Code, first.Said.Args...)
}
