package inventory

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"

	"warren/fleet/inventory/internal/netfilter"
)

// uplinks are the machine's addresses on the interfaces of its default routes. Without such a route,
// they are those on all interfaces but the ones to its guests and to VPNs. An address of IPv6 that is
// valid only on its link does not count.
func (m machine) uplinks() (all []netfilter.Uplink) {
	isDefault := map[string]bool{}
	for line := range strings.Lines(m.text("/proc/net/route") + "\n" + m.text("/proc/net/ipv6_route")) {
		switch f := strings.Fields(line); len(f) {
		case 11: // IPv4: the interface first, and the mask eighth
			isDefault[f[0]] = isDefault[f[0]] || f[7] == "00000000"
		case 10: // IPv6: the prefix's length second, and the interface last
			isDefault[f[9]] = isDefault[f[9]] || f[1] == "00"
		}
	}
	maps.DeleteFunc(isDefault, func(name string, _ bool) bool { return name == "lo" || strings.HasPrefix(name, "warren") })
	hasDefault := slices.Contains(slices.Collect(maps.Values(isDefault)), true)

	for _, name := range slices.Sorted(maps.Keys(isDefault)) {
		isInner := hasAnyPrefix(name, "docker", "br-", "virbr", "lxc", "lxd", "incus", "podman", "cni", "tailscale", "wg", "tun")
		if isDefault[name] || !hasDefault && !isInner {
			all = append(all, addressesOf(name)...)
		}
	}
	return all
}

func addressesOf(name string) (all []netfilter.Uplink) {
	nic, err := net.InterfaceByName(name)
	if err != nil {
		return nil // it has just gone
	}
	addresses, _ := nic.Addrs() // likewise
	for _, address := range addresses {
		if prefix, err := netip.ParsePrefix(address.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
			all = append(all, netfilter.Uplink{Interface: name, Address: prefix.Addr()})
		}
	}
	return all
}

// uplinksOr gives the uplinks, and a text for its next call. A machine that is off the network is
// judged by the uplinks that it had, or else by one that no rule names.
func (m machine) uplinksOr(last string) (all []netfilter.Uplink, text string) {
	const maxUplinks = 16
	if all = m.uplinks(); len(all) == 0 {
		_ = json.Unmarshal([]byte(last), &all) // it is empty at first
	}
	if len(all) == 0 {
		return []netfilter.Uplink{{Address: netip.AddrFrom4([4]byte{192, 0, 0, 8})}}, "" // the dummy address of RFC 7600
	}

	slices.SortStableFunc(all, func(a, b netfilter.Uplink) int { return a.Address.BitLen() - b.Address.BitLen() })
	if len(all) > maxUplinks { // of both families
		all = slices.Delete(all, maxUplinks/2, len(all)-maxUplinks/2)
	}
	data, _ := json.Marshal(all) // addresses always have a text
	return all, string(data)
}

// hasIPv6 takes a text from uplinksOr.
func hasIPv6(uplinks string) bool {
	var all []netfilter.Uplink
	_ = json.Unmarshal([]byte(uplinks), &all) // it is empty at first
	return slices.ContainsFunc(all, func(u netfilter.Uplink) bool { return u.Address.Is6() })
}

// openFamily is "IPv4" or "IPv6" if strangers can connect to unused ports over it, and otherwise empty.
// Where the rules of nft do not refuse them, those of iptables may. ipv4 has these if they have been read.
func (m machine) openFamily(ctx context.Context, uplinks []netfilter.Uplink, nft, ipv4 *listing) (string, error) {
	var setsErr error
	nft.filter.Elements = m.nftElements(ctx, nft.sets, &setsErr)
	uplinks = slices.DeleteFunc(uplinks, nft.filter.Refuses)
	if setsErr != nil {
		return "", setsErr
	}

	for _, family := range []struct {
		name, program, legacyTables string
		bits                        int
	}{{"IPv4", "iptables", "/proc/net/ip_tables_names", 32}, {"IPv6", "ip6tables", "/proc/net/ip6_tables_names", 128}} {
		open := slices.DeleteFunc(slices.Clone(uplinks), func(u netfilter.Uplink) bool { return u.Address.BitLen() != family.bits })
		programs := []string{family.program + "-save"}
		if m.text(family.legacyTables) != "" {
			programs = append(programs, family.program+"-legacy-save")
		}

		for _, program := range programs {
			rules := ipv4
			if isRead := rules != nil && program == "iptables-save"; !isRead && len(open) > 0 {
				rules = newListing()
				if err := m.run(ctx, rules.parseIptables, program); err != nil && causeOf(err) != unsupported {
					return "", err
				}
			}
			open = slices.DeleteFunc(open, func(u netfilter.Uplink) bool { return rules.filter.Refuses(u) })
		}
		if len(open) > 0 {
			return family.name, nil
		}
	}
	return "", nil
}

// nftElements lists each set at most once. The listing of the rules leaves out the elements, since
// lists of banned addresses are long.
func (m machine) nftElements(ctx context.Context, kinds map[string]string, firstErr *error) func(table, name string) []any {
	listed := map[string][]any{}
	return func(table, name string) []any {
		key := table + " " + name
		if elements, ok := listed[key]; ok || kinds[key] == "" {
			return elements
		}

		var output struct {
			Nftables []struct{ Set, Map struct{ Elem []any } }
		}
		parse := func(r io.Reader) error { return json.NewDecoder(r).Decode(&output) }
		*firstErr = cmp.Or(*firstErr, m.run(ctx, parse, "nft", "--json", "list", kinds[key], key))
		listed[key] = nil
		for _, item := range output.Nftables {
			listed[key] = slices.Concat(listed[key], item.Set.Elem, item.Map.Elem)
		}
		return listed[key]
	}
}
