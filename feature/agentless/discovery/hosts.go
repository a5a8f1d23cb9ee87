package discovery

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/consensus/trust"
	"warren/fleet/source"
	"warren/mesh/identity"
	"warren/node/records"
)

// foundHost is a host, and the subnet in which it was found.
type foundHost struct {
	*agentlessv1.DiscoveredHost
	subnet *subnet
}

// hosts returns the hosts of the last sweeps, by site and address. Each has a proposed name, the
// sources that already poll it, and the member that it is, if any.
func (s *survey) hosts(ctx context.Context) (out []foundHost, _ error) {
	if !slices.ContainsFunc(s.subnets, func(n *subnet) bool { return len(n.lastSweep.GetHosts()) > 0 }) {
		return nil, nil
	}
	taken, err := s.Sources.Taken(ctx)
	if err != nil {
		return nil, err
	}
	members, err := s.membersByAddress(ctx)
	if err != nil {
		return nil, err
	}
	allocator := nameAllocator{taken: taken, given: map[string]bool{}}
	type siteAddress struct{ site, address string }
	listed := map[siteAddress]bool{}
	for _, n := range s.subnets {
		pollers := records.Pollers(n.source, s.log)
		sourcesByAddress := s.sourcesByAddress(n, pollers)
		for _, kept := range n.lastSweep.GetHosts() {
			h := kept.GetHost()
			key := siteAddress{trust.SiteLabel(n.source.GetSite()), h.GetAddress()}
			address, _ := netip.ParseAddr(h.GetAddress())
			inLastSweep := kept.GetLastSeen() == n.lastSweep.GetTime()
			if !inLastSweep || !n.prefix.Contains(address) || listed[key] {
				continue
			}
			listed[key] = true
			discovered := &agentlessv1.DiscoveredHost{Host: h, Site: n.source.GetSite(), FirstSeen: kept.GetFirstSeen(), LastSeen: kept.GetLastSeen()}
			discovered.Name = allocator.allocateForHost(h)
			for _, a := range addressesOf(h) {
				discovered.Sources = append(discovered.Sources, sourcesByAddress[a]...)
			}
			for _, key := range append(addressesOf(h), h.GetMac()) {
				if i := slices.IndexFunc(members[key], func(m *member) bool { return m.matchesHost(h, n, pollers) }); i >= 0 {
					discovered.Member = members[key][i].Name
				}
			}
			out = append(out, foundHost{discovered, n})
		}
	}
	return out, nil
}

func containsDevice(list []trust.Device, d trust.Device) bool {
	return slices.ContainsFunc(list, func(other trust.Device) bool { return other.ID == d.ID })
}

// sourcesByAddress returns the names of the sources that poll an address in a subnet, by that
// address. Other networks may use the same addresses, so a source counts only if it shares its site
// or a poller with the subnet.
func (s *survey) sourcesByAddress(n *subnet, pollers []trust.Device) map[string][]string {
	names := map[string][]string{}
	for _, l := range s.sources {
		target, _ := source.ParseTarget(source.KindOf(l.Signed.GetKind()), l.Signed.GetTarget())
		a, err := netip.ParseAddr(target.Host)
		if err != nil {
			a, _ = netip.ParseAddr(l.GetAddress())
		}
		if l.Signed.GetKind() == subnetKind || !n.prefix.Contains(a) {
			continue
		}
		site := trust.SiteLabel(l.Signed.GetSite())
		sameSite := site != "" && site == trust.SiteLabel(n.source.GetSite())
		pollsSubnet := func(d trust.Device) bool { return containsDevice(pollers, d) }
		if sameSite || slices.ContainsFunc(records.Pollers(l.Signed.Source, s.log), pollsSubnet) {
			names[a.String()] = append(names[a.String()], l.Signed.GetName())
		}
	}
	return names
}

// member is a machine of the mesh, as a LAN sees it.
type member struct {
	trust.Device
	addresses, macs []string
}

// membersByAddress indexes the machines of the mesh by each of their IP and MAC addresses.
func (s *survey) membersByAddress(ctx context.Context) (map[string][]*member, error) {
	all, _, err := s.devices.Finder(ctx).Summarised(ctx, nil, "telling members from other hosts needs their inventories")
	out := map[string][]*member{}
	for _, d := range all {
		id, _ := identity.ParseNodeID(d.Record.GetId()) // no device has the zero ID
		device, ok := s.log.Device(id)
		if !ok {
			continue
		}
		m := &member{Device: device, addresses: slices.Clone(d.Summary.GetIps()), macs: d.Summary.GetMacs()}
		published, _ := s.machine.View.Facts().Endpoints(id) // none if the two may not meet
		for _, e := range published.Addresses {
			m.addresses = append(m.addresses, e.Addr().String())
		}
		for _, key := range slices.Concat(m.addresses, m.macs) {
			out[key] = append(out[key], m)
		}
	}
	return out, err
}

// matchesHost reports whether a host is this member. Many sites use the same IP addresses, and
// virtual interfaces the same MAC addresses. So one of the two suffices only if the member can be
// in that LAN.
func (m *member) matchesHost(h *agentlessv1.Host, n *subnet, pollers []trust.Device) bool {
	hasAddress := slices.ContainsFunc(addressesOf(h), func(a string) bool { return slices.Contains(m.addresses, a) })
	near := m.Site == "" || trust.SiteLabel(m.Site) == trust.SiteLabel(n.source.GetSite()) || containsDevice(pollers, m.Device)
	if h.GetMac() != "" && len(m.macs) > 0 {
		return slices.Contains(m.macs, h.GetMac()) && (near || hasAddress)
	}
	return near && hasAddress
}

// nameAllocator gives out names for new sources, each name once.
type nameAllocator struct {
	taken func(string) bool
	given map[string]bool
}

// allocateForHost gives out a name after the host's own name, or after its class and address if it
// has no useful name.
func (n nameAllocator) allocateForHost(h *agentlessv1.Host) string {
	own, _, _ := strings.Cut(h.GetName(), ".")
	own = trust.SiteLabel(own)
	onlyDigits := strings.Trim(own, "0123456789") == ""
	if onlyDigits || slices.Contains([]string{"localhost", "true", "false"}, own) {
		class := cmp.Or(h.GetClass(), "other")
		own = strings.Replace(class, "other", "host", 1) + "-" + h.GetAddress()
	}
	return n.allocate(own, h.GetAddress())
}

// allocate gives out a valid, unused name that begins like wanted. If that is in use, it appends
// the address, and then a number.
func (n nameAllocator) allocate(wanted, address string) string {
	wanted = trust.SiteLabel(wanted)
	wanted = strings.TrimRight(wanted[:min(len(wanted), 40)], "-")
	name := wanted
	suffix := "-" + strings.ReplaceAll(address, ".", "-")
	for i := 1; n.taken(name) || n.given[name]; i++ {
		name = strings.TrimSuffix(wanted, suffix) + suffix
		if i > 1 {
			name += fmt.Sprint("-", i)
		}
	}
	n.given[name] = true
	return name
}
