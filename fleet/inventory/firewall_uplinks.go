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

// currentUplinks returns the machine's addresses on the interfaces that have a default route. If
// there is no default route, it uses all interfaces except those to guests and VPNs. Link-local
// addresses do not count.
func (m machine) currentUplinks() (all []netfilter.Uplink) {
	hasDefaultRoute := map[string]bool{}
	for line := range strings.Lines(m.readText("/proc/net/route") + "\n" + m.readText("/proc/net/ipv6_route")) {
		switch fields := strings.Fields(line); len(fields) {
		case 11: // IPv4: the interface is the first field, and the mask the eighth
			hasDefaultRoute[fields[0]] = hasDefaultRoute[fields[0]] || fields[7] == "00000000"
		case 10: // IPv6: the prefix length is the second field, and the interface the last
			hasDefaultRoute[fields[9]] = hasDefaultRoute[fields[9]] || fields[1] == "00"
		}
	}
	maps.DeleteFunc(hasDefaultRoute, func(name string, _ bool) bool { return name == "lo" || strings.HasPrefix(name, "warren") })
	anyDefaultRoute := slices.Contains(slices.Collect(maps.Values(hasDefaultRoute)), true)

	for _, name := range slices.Sorted(maps.Keys(hasDefaultRoute)) {
		isGuestOrVPN := hasAnyPrefix(name, "docker", "br-", "virbr", "lxc", "lxd", "incus", "podman", "cni", "tailscale", "wg", "tun")
		if hasDefaultRoute[name] || !anyDefaultRoute && !isGuestOrVPN {
			all = append(all, interfaceUplinks(name)...)
		}
	}
	return all
}

// interfaceUplinks returns an uplink for each global unicast address of the named interface.
func interfaceUplinks(name string) (all []netfilter.Uplink) {
	nic, err := net.InterfaceByName(name)
	if err != nil {
		return nil // the interface has just been removed
	}
	addresses, _ := nic.Addrs() // an error means the same
	for _, address := range addresses {
		if prefix, err := netip.ParsePrefix(address.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
			all = append(all, netfilter.Uplink{Interface: name, Address: prefix.Addr()})
		}
	}
	return all
}

// uplinksToCheck returns the uplinks for which the firewall is checked, and their encoding, which
// the caller passes to the next call. A machine that is off the network is checked with its last
// uplinks. If it never had any, a dummy address is used, which no rule names.
func (m machine) uplinksToCheck(lastEncoded string) (all []netfilter.Uplink, encoded string) {
	const maxUplinks = 16
	if all = m.currentUplinks(); len(all) == 0 {
		_ = json.Unmarshal([]byte(lastEncoded), &all) // it is empty at the first reading
	}
	if len(all) == 0 {
		return []netfilter.Uplink{{Address: netip.AddrFrom4([4]byte{192, 0, 0, 8})}}, "" // the dummy address of RFC 7600
	}

	slices.SortStableFunc(all, func(a, b netfilter.Uplink) int { return a.Address.BitLen() - b.Address.BitLen() })
	if len(all) > maxUplinks { // Keep both ends of the sorted list, so that both address families remain.
		all = slices.Delete(all, maxUplinks/2, len(all)-maxUplinks/2)
	}
	data, _ := json.Marshal(all) // addresses can always be encoded
	return all, string(data)
}

// hasIPv6Uplink reports whether the uplinks that uplinksToCheck has encoded include an IPv6
// address.
func hasIPv6Uplink(encoded string) bool {
	var all []netfilter.Uplink
	_ = json.Unmarshal([]byte(encoded), &all) // it is empty at the first reading
	return slices.ContainsFunc(all, func(u netfilter.Uplink) bool { return u.Address.Is6() })
}

// findOpenFamily returns "IPv4" or "IPv6" if unknown hosts can connect to unused ports over that
// family, and "" if they cannot. An uplink that nft's rules leave open is also checked against the
// rules of iptables. iptablesRules is the output of iptables-save if the caller has already read
// it, and otherwise nil.
func (m machine) findOpenFamily(ctx context.Context, uplinks []netfilter.Uplink, nft, iptablesRules *ruleListing) (string, error) {
	var setsErr error
	nft.filter.Elements = m.nftSetLoader(ctx, nft.setKinds, &setsErr)
	uplinks = slices.DeleteFunc(uplinks, nft.filter.Refuses)
	if setsErr != nil {
		return "", setsErr
	}

	// For each family, drop the uplinks that iptables protects. The family is open if any uplink
	// remains.
	for _, family := range []struct {
		name, program, legacyTables string
		bits                        int
	}{{"IPv4", "iptables", "/proc/net/ip_tables_names", 32}, {"IPv6", "ip6tables", "/proc/net/ip6_tables_names", 128}} {
		openUplinks := slices.DeleteFunc(slices.Clone(uplinks), func(u netfilter.Uplink) bool { return u.Address.BitLen() != family.bits })
		programs := []string{family.program + "-save"}
		if m.readText(family.legacyTables) != "" {
			programs = append(programs, family.program+"-legacy-save")
		}

		for _, program := range programs {
			// Run the program unless the caller has already read its output, or no open uplink is
			// left to check.
			rules := iptablesRules
			if isRead := rules != nil && program == "iptables-save"; !isRead && len(openUplinks) > 0 {
				rules = newRuleListing()
				if err := m.runProgram(ctx, rules.parseIptables, program); err != nil && causeOf(err) != causeUnsupported {
					return "", err
				}
			}
			openUplinks = slices.DeleteFunc(openUplinks, func(u netfilter.Uplink) bool { return rules.filter.Refuses(u) })
		}
		if len(openUplinks) > 0 {
			return family.name, nil
		}
	}
	return "", nil
}

// nftSetLoader returns a function that asks nft for the elements of a named set or map, at most
// once for each. The first failure is stored in *firstErr. Sets are loaded on demand because lists
// of banned addresses are long; for that reason the listing of the rules omits all elements.
func (m machine) nftSetLoader(ctx context.Context, setKinds map[string]string, firstErr *error) func(table, name string) []any {
	cache := map[string][]any{}
	return func(table, name string) []any {
		key := table + " " + name
		if elements, ok := cache[key]; ok || setKinds[key] == "" {
			return elements
		}

		var output struct {
			Nftables []struct{ Set, Map struct{ Elem []any } }
		}
		parse := func(r io.Reader) error { return json.NewDecoder(r).Decode(&output) }
		*firstErr = cmp.Or(*firstErr, m.runProgram(ctx, parse, "nft", "--json", "list", setKinds[key], key))
		cache[key] = nil
		for _, item := range output.Nftables {
			cache[key] = slices.Concat(cache[key], item.Set.Elem, item.Map.Elem)
		}
		return cache[key]
	}
}
