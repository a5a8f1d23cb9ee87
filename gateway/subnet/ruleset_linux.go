package subnet

import (
	"fmt"
	"net/netip"
	"os"
	"strings"

	"go4.org/netipx"
)

// tableTemplate is the template for warren's nftables table. A line that contains IP is written
// once for each address family. A line that names an empty $set is left out.
//
// $own holds the real prefixes of the LANs, $virtual their virtual prefixes, and $guarded the
// sources that belong in the tunnel. $switched and $switched6 match the forwarding that is on only
// for warren.
//
// Every packet is compared with the sets, not only a connection's first, so that removing a route
// ends its connections.
const tableTemplate = `
chain antispoof {
	type filter hook prerouting priority -300; policy accept;
	iifname { $tunnel, "lo" } accept
	# A provider may use the mesh's IPv4 range too, so the routes decide.
	IP saddr $guarded fib saddr . iif oif missing drop
	IP daddr $overlay fib daddr type local fib daddr . iif type != local drop
	IP saddr $own fib daddr type unicast fib saddr . iif oif missing drop
}
chain input {
	type filter hook input priority -1; policy accept;
	iifname != $tunnel accept
	IP daddr $overlay accept
	ct original IP daddr $overlay accept
	ct direction reply accept
	ct state invalid drop
	# The gateway is a host of its LAN, but no part of the internet behind its exit.
	IP daddr $own accept
	goto refuse
}
chain forward {
	type filter hook forward priority -1; policy accept;
	iifname $tunnel goto from_tunnel
	oifname $tunnel goto to_tunnel
	# With br_netfilter, frames that are only bridged come by here too.
	iifname . oifname $bridged accept
	meta nfproto ipv4 iifname $switched drop
	meta nfproto $switched6 drop
}
chain from_tunnel {
	ct state invalid,untracked drop
	oifname $tunnel goto refuse
	ct direction original jump inbound
	ct direction reply jump outbound
	goto refuse
}
chain to_tunnel {
	ct direction reply jump inbound
	ct direction reply goto refuse
	ct direction original jump outbound
	drop
}
# Connections that began in the tunnel.
chain inbound {
	ct original IP daddr $own goto admit
	ct original IP daddr $virtual ct reply IP saddr $own goto admit
	ct original IP daddr $exit ct reply IP saddr $exit goto admit
	# A container's port that is published on the gateway's overlay address.
	ct original IP daddr $overlay ct status dnat goto admit
}
# Connections that began in a LAN.
chain outbound {
	ct original IP saddr $own goto admit
}
chain admit {
	# The tunnel's filter judges SYNs alone, and conntrack would pick up the rest.
	ct state new tcp flags & (fin|syn|rst|ack) != syn goto refuse
	tcp flags & (syn|rst) == syn tcp option maxseg size set rt mtu
	accept
}
chain refuse {
	meta l4proto tcp reject with tcp reset
	reject with icmpx type admin-prohibited
}
chain translate {
	dnat IP prefix to IP daddr map $to_own
}
chain prerouting {
	type nat hook prerouting priority -101; policy accept;
	iifname $tunnel goto translate
}
chain output {
	type nat hook output priority -101; policy accept;
	goto translate
}
chain postrouting {
	type nat hook postrouting priority 99; policy accept;
	oifname $tunnel snat IP prefix to IP saddr map $to_virtual
	oifname { $tunnel, "lo" } accept
	ct original IP daddr $overlay accept
	iifname $tunnel masquerade
	ct original IP daddr $virtual masquerade
}
`

// rulesetScript returns an nft script that replaces the table's rules in one transaction.
func rulesetScript(tunnel string, plan *kernelPlan, host topology, owned ownedForwarding) string {
	common := map[string]string{
		"tunnel":   `"` + tunnel + `"`,
		"switched": formatSet(`"%s"`, owned.IPv4),
		"bridged":  formatSet(`"%[1]s" . "%[1]s"`, host.bridges),
	}
	if owned.IPv6 {
		common["switched6"] = "ipv6"
	}
	sets4 := familySets(ipv4, plan, host)
	sets6 := familySets(ipv6, plan, host)

	var b strings.Builder
	fmt.Fprintf(&b, "add %[1]s\nflush %[1]s\n%[1]s {", ourTable)
	for line := range strings.Lines(tableTemplate) {
		b.WriteString(expandLine(line, common, sets4))
		if strings.Contains(line, "IP ") {
			b.WriteString(expandLine(line, common, sets6))
		}
	}
	return b.String() + "}\n"
}

// expandLine replaces IP and the $names in a line of the template. It returns "" if one of the
// names has no value.
func expandLine(line string, common, sets map[string]string) string {
	complete := true
	line = os.Expand(strings.ReplaceAll(line, "IP ", "$family "), func(name string) string {
		// Each name is in at most one of the two maps.
		value := common[name] + sets[name]
		complete = complete && value != ""
		return value
	})
	if !complete {
		return ""
	}
	return line
}

// familySets returns the values of the template's $names that differ between the address families.
func familySets(f family, plan *kernelPlan, host topology) map[string]string {
	lans, virtual := plan.lanPrefixes()
	var toReal, toVirtual []string
	for _, r := range plan.routes {
		if f.includes(r.Prefix) {
			toReal = append(toReal, r.Virtual.String()+" : "+r.Prefix.String())
			toVirtual = append(toVirtual, r.Prefix.String()+" : "+r.Virtual.String())
		}
	}

	mergedSet := func(prefixes []netip.Prefix, except ...netip.Prefix) string {
		var b netipx.IPSetBuilder
		for _, p := range f.filterPrefixes(prefixes) {
			b.AddPrefix(p)
		}
		for _, p := range except {
			b.RemovePrefix(p)
		}
		merged, _ := b.IPSet() // an invalid prefix is left out
		return formatSet("%s", merged.Prefixes())
	}

	return map[string]string{
		"family": string(f), "overlay": mergedSet(plan.overlay), "exit": mergedSet(plan.exit, host.attachedNetworks()...),
		"own": mergedSet(lans), "virtual": mergedSet(virtual), "guarded": mergedSet(plan.tunnelSources),
		"to_own": formatSet("%s", toReal), "to_virtual": formatSet("%s", toVirtual),
	}
}

// formatSet formats the elements as an anonymous nft set. It returns "" if there are none.
func formatSet[T any](format string, elements []T) string {
	if len(elements) == 0 {
		return ""
	}
	texts := make([]string, len(elements))
	for i, e := range elements {
		texts[i] = fmt.Sprintf(format, e)
	}
	return "{ " + strings.Join(texts, ", ") + " }"
}
