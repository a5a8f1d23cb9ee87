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

// foundHosts returns the hosts that the last sweeps have found, sorted by site and address. For
// each host it proposes a name, and looks up the sources that already poll it. If the host is a
// member of the mesh, it also gives that member's name.
func (s *survey) foundHosts(ctx context.Context) (out []foundHost, _ error) {
	if !slices.ContainsFunc(s.subnets, func(lan *subnet) bool { return len(lan.lastSweep.GetHosts()) > 0 }) {
		return nil, nil
	}

	isTaken, err := s.Sources.Taken(ctx)
	if err != nil {
		return nil, err
	}
	members, err := s.membersByAddress(ctx)
	if err != nil {
		return nil, err
	}

	allocator := nameAllocator{isTaken: isTaken, allocated: map[string]bool{}}
	type siteAddress struct{ site, address string }
	alreadyListed := map[siteAddress]bool{}
	for _, lan := range s.subnets {
		pollers := records.Pollers(lan.source, s.log)
		sourcesByAddress := s.sourcesByAddress(lan, pollers)
		for _, kept := range lan.lastSweep.GetHosts() {
			h := kept.GetHost()
			key := siteAddress{trust.SiteLabel(lan.source.GetSite()), h.GetAddress()}
			address, _ := netip.ParseAddr(h.GetAddress())
			inLastSweep := kept.GetLastSeen() == lan.lastSweep.GetTime()
			if !inLastSweep || !lan.prefix.Contains(address) || alreadyListed[key] {
				continue
			}
			alreadyListed[key] = true

			discovered := &agentlessv1.DiscoveredHost{Host: h, Site: lan.source.GetSite(), FirstSeen: kept.GetFirstSeen(), LastSeen: kept.GetLastSeen()}
			discovered.Name = allocator.allocateForHost(h)
			for _, a := range addressesOf(h) {
				discovered.Sources = append(discovered.Sources, sourcesByAddress[a]...)
			}

			for _, key := range append(addressesOf(h), h.GetMac()) {
				if i := slices.IndexFunc(members[key], func(m *member) bool { return m.matchesHost(h, lan, pollers) }); i >= 0 {
					discovered.Member = members[key][i].Name
				}
			}
			out = append(out, foundHost{discovered, lan})
		}
	}
	return out, nil
}

func containsDevice(list []trust.Device, d trust.Device) bool {
	return slices.ContainsFunc(list, func(other trust.Device) bool { return other.ID == d.ID })
}

// sourcesByAddress maps each address in a subnet to the names of the sources that poll it. pollers
// are the subnet's pollers. Other networks may use the same addresses, so a source counts only if
// it shares its site or a poller with the subnet.
func (s *survey) sourcesByAddress(lan *subnet, pollers []trust.Device) map[string][]string {
	names := map[string][]string{}
	for _, listed := range s.sources {
		target, _ := source.ParseTarget(source.KindOf(listed.Signed.GetKind()), listed.Signed.GetTarget())
		address, err := netip.ParseAddr(target.Host)
		// The target is a name, so use the address that was polled last.
		if err != nil {
			address, _ = netip.ParseAddr(listed.GetAddress())
		}
		if listed.Signed.GetKind() == subnetKind || !lan.prefix.Contains(address) {
			continue
		}

		site := trust.SiteLabel(listed.Signed.GetSite())
		sameSite := site != "" && site == trust.SiteLabel(lan.source.GetSite())
		pollsSubnet := func(d trust.Device) bool { return containsDevice(pollers, d) }
		if sameSite || slices.ContainsFunc(records.Pollers(listed.Signed.Source, s.log), pollsSubnet) {
			names[address.String()] = append(names[address.String()], listed.Signed.GetName())
		}
	}
	return names
}

// member is a machine of the mesh, with its IP and MAC addresses.
type member struct {
	trust.Device
	addresses, macs []string
}

// membersByAddress indexes the machines of the mesh by each of their IP and MAC addresses.
func (s *survey) membersByAddress(ctx context.Context) (map[string][]*member, error) {
	all, _, err := s.devices.Finder(ctx).Summarised(ctx, nil, "telling members from other hosts needs their inventories")
	out := map[string][]*member{}
	for _, d := range all {
		id, _ := identity.ParseNodeID(d.Record.GetId()) // a malformed ID matches no device
		device, ok := s.log.Device(id)
		if !ok {
			continue
		}

		m := &member{Device: device, addresses: slices.Clone(d.Summary.GetIps()), macs: d.Summary.GetMacs()}
		// This machine gets no endpoints of a member that it may not connect to.
		published, _ := s.machine.View.Facts().Endpoints(id)
		for _, e := range published.Addresses {
			m.addresses = append(m.addresses, e.Addr().String())
		}

		for _, key := range slices.Concat(m.addresses, m.macs) {
			out[key] = append(out[key], m)
		}
	}
	return out, err
}

// matchesHost reports whether a host in a subnet is this member. Many sites use the same IP
// addresses, and virtual interfaces often have the same MAC addresses. So a match of only one of
// the two counts only if the member could be in that LAN.
func (m *member) matchesHost(h *agentlessv1.Host, lan *subnet, pollers []trust.Device) bool {
	hasAddress := slices.ContainsFunc(addressesOf(h), func(a string) bool { return slices.Contains(m.addresses, a) })
	couldBeInLAN := m.Site == "" || trust.SiteLabel(m.Site) == trust.SiteLabel(lan.source.GetSite()) || containsDevice(pollers, m.Device)
	if h.GetMac() != "" && len(m.macs) > 0 {
		return slices.Contains(m.macs, h.GetMac()) && (couldBeInLAN || hasAddress)
	}
	return couldBeInLAN && hasAddress
}

// nameAllocator gives out names for new sources, each name once.
type nameAllocator struct {
	isTaken   func(string) bool
	allocated map[string]bool
}

// allocateForHost gives out a name based on the host's own name, or on its class and address if it
// has no useful name.
func (a nameAllocator) allocateForHost(h *agentlessv1.Host) string {
	wanted, _, _ := strings.Cut(h.GetName(), ".")
	wanted = trust.SiteLabel(wanted)
	onlyDigits := strings.Trim(wanted, "0123456789") == ""
	if onlyDigits || slices.Contains([]string{"localhost", "true", "false"}, wanted) {
		class := cmp.Or(h.GetClass(), "other")
		wanted = strings.Replace(class, "other", "host", 1) + "-" + h.GetAddress()
	}
	return a.allocateName(wanted, h.GetAddress())
}

// allocateName gives out a valid, unused name based on wanted. If wanted is in use, it appends the
// address, and then a number.
func (a nameAllocator) allocateName(wanted, address string) string {
	wanted = trust.SiteLabel(wanted)
	wanted = strings.TrimRight(wanted[:min(len(wanted), 40)], "-")

	name := wanted
	suffix := "-" + strings.ReplaceAll(address, ".", "-")
	for i := 1; a.isTaken(name) || a.allocated[name]; i++ {
		name = strings.TrimSuffix(wanted, suffix) + suffix
		if i > 1 {
			name += fmt.Sprint("-", i)
		}
	}

	a.allocated[name] = true
	return name
}
