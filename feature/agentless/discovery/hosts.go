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

// found is a host, and the subnet in which it was found.
type found struct {
	*agentlessv1.DiscoveredHost
	in *subnet
}

// hosts are those of the last sweeps, by site and address, with what they are to the mesh.
func (s *survey) hosts(ctx context.Context) (out []found, _ error) {
	if !slices.ContainsFunc(s.subnets, func(n *subnet) bool { return len(n.kept.GetHosts()) > 0 }) {
		return nil, nil
	}
	taken, err := s.Sources.Taken(ctx)
	if err != nil {
		return nil, err
	}
	members, err := s.members(ctx)
	if err != nil {
		return nil, err
	}
	names, listed := names{taken: taken, given: map[string]bool{}}, map[[2]string]bool{}
	for _, n := range s.subnets {
		pollers := records.Pollers(n.source, s.log)
		polled := s.polled(n, pollers)
		for _, k := range n.kept.GetHosts() {
			h, key := k.GetHost(), [2]string{trust.SiteLabel(n.source.GetSite()), k.GetHost().GetAddress()}
			if a, _ := netip.ParseAddr(h.GetAddress()); k.GetLastSeen() != n.kept.GetTime() || !n.prefix.Contains(a) || listed[key] {
				continue
			}
			listed[key] = true
			one := &agentlessv1.DiscoveredHost{Host: h, Site: n.source.GetSite(), FirstSeen: k.GetFirstSeen(), LastSeen: k.GetLastSeen(), Name: names.of(h)}
			for _, a := range addressesOf(h) {
				one.Sources = append(one.Sources, polled[a]...)
			}
			for _, key := range append(addressesOf(h), h.GetMac()) {
				if i := slices.IndexFunc(members[key], func(m *member) bool { return m.is(h, n, pollers) }); i >= 0 {
					one.Member = members[key][i].Name
				}
			}
			out = append(out, found{one, n})
		}
	}
	return out, nil
}

func among(d trust.Device, list []trust.Device) bool {
	return slices.ContainsFunc(list, func(other trust.Device) bool { return other.ID == d.ID })
}

// polled gives the names of the sources in a subnet's network, by the address that they poll.
func (s *survey) polled(n *subnet, pollers []trust.Device) map[string][]string {
	out := map[string][]string{}
	for _, l := range s.sources {
		target, _ := source.ParseTarget(source.KindOf(l.Signed.GetKind()), l.Signed.GetTarget())
		a, err := netip.ParseAddr(target.Host)
		if err != nil {
			a, _ = netip.ParseAddr(l.GetAddress())
		}
		if l.Signed.GetKind() == subnetKind || !n.prefix.Contains(a) {
			continue
		}
		if site := trust.SiteLabel(l.Signed.GetSite()); site != "" && site == trust.SiteLabel(n.source.GetSite()) ||
			slices.ContainsFunc(records.Pollers(l.Signed.Source, s.log), func(d trust.Device) bool { return among(d, pollers) }) {
			out[a.String()] = append(out[a.String()], l.Signed.GetName())
		}
	}
	return out
}

// member is a machine of the mesh, as a LAN sees it.
type member struct {
	trust.Device
	addresses, macs []string
}

// members gives the machines by each of their addresses and MAC addresses.
func (s *survey) members(ctx context.Context) (map[string][]*member, error) {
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

// is tells whether a host is the member. Many sites use the same addresses, and virtual
// interfaces the same MAC addresses, so either counts alone only where the member can be.
func (m *member) is(h *agentlessv1.Host, n *subnet, pollers []trust.Device) bool {
	hasAddress := slices.ContainsFunc(addressesOf(h), func(a string) bool { return slices.Contains(m.addresses, a) })
	near := m.Site == "" || trust.SiteLabel(m.Site) == trust.SiteLabel(n.source.GetSite()) || among(m.Device, pollers)
	if h.GetMac() != "" && len(m.macs) > 0 {
		return slices.Contains(m.macs, h.GetMac()) && (near || hasAddress)
	}
	return near && hasAddress
}

// names gives out names for sources, each once.
type names struct {
	taken func(string) bool
	given map[string]bool
}

// of names a host as it calls itself, or else by its class and address.
func (n names) of(h *agentlessv1.Host) string {
	own, _, _ := strings.Cut(h.GetName(), ".")
	if own = trust.SiteLabel(own); strings.Trim(own, "0123456789") == "" || slices.Contains([]string{"localhost", "true", "false"}, own) {
		own = strings.Replace(cmp.Or(h.GetClass(), "other"), "other", "host", 1) + "-" + h.GetAddress()
	}
	return n.free(own, h.GetAddress())
}

// free is a valid name that begins as the wanted one does.
func (n names) free(wanted, address string) string {
	wanted = trust.SiteLabel(wanted)
	wanted = strings.TrimRight(wanted[:min(len(wanted), 40)], "-")
	name, address := wanted, "-"+strings.ReplaceAll(address, ".", "-")
	for i := 1; n.taken(name) || n.given[name]; i++ {
		name = strings.TrimSuffix(wanted, address) + address
		if i > 1 {
			name += fmt.Sprint("-", i)
		}
	}
	n.given[name] = true
	return name
}
