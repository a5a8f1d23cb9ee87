package subnet

import (
	"fmt"
	"net/netip"
	"os"
	"strings"

	"go4.org/netipx"
)

// skeleton is the table. A line with IP is written for each family, and a line with
// a $set that is empty is left out. Every packet is compared with the sets, not only
// a connection's first, so that a connection ends with its route.
const skeleton = `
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

// ruleset is an nft script that replaces the table's rules in one transaction.
func ruleset(tunnel string, s *service, host topology, on owned) string {
	common := map[string]string{
		"tunnel":   `"` + tunnel + `"`,
		"switched": braces(`"%s"`, on.IPv4),
		"bridged":  braces(`"%[1]s" . "%[1]s"`, host.bridges),
	}
	if on.IPv6 {
		common["switched6"] = "ipv6"
	}
	sets4 := sets(ipv4, s, host)
	sets6 := sets(ipv6, s, host)
	var b strings.Builder
	fmt.Fprintf(&b, "add %[1]s\nflush %[1]s\n%[1]s {", ourTable)
	for line := range strings.Lines(skeleton) {
		b.WriteString(fill(line, common, sets4))
		if strings.Contains(line, "IP ") {
			b.WriteString(fill(line, common, sets6))
		}
	}
	return b.String() + "}\n"
}

func fill(line string, common, sets map[string]string) string {
	complete := true
	line = os.Expand(strings.ReplaceAll(line, "IP ", "$family "), func(name string) string {
		value := common[name] + sets[name]
		complete = complete && value != ""
		return value
	})
	if !complete {
		return ""
	}
	return line
}

func sets(f family, s *service, host topology) map[string]string {
	own, virtual := s.lans()
	var toOwn, toVirtual []string
	for _, r := range s.routes {
		if f.has(r.Prefix) {
			toOwn = append(toOwn, r.Virtual.String()+" : "+r.Prefix.String())
			toVirtual = append(toVirtual, r.Prefix.String()+" : "+r.Virtual.String())
		}
	}
	set := func(prefixes []netip.Prefix, except ...netip.Prefix) string {
		var b netipx.IPSetBuilder
		for _, p := range f.of(prefixes) {
			b.AddPrefix(p)
		}
		for _, p := range except {
			b.RemovePrefix(p)
		}
		merged, _ := b.IPSet() // an invalid prefix is left out
		return braces("%s", merged.Prefixes())
	}
	return map[string]string{
		"family": string(f), "overlay": set(s.overlay), "exit": set(s.exit, host.local()...),
		"own": set(own), "virtual": set(virtual), "guarded": set(s.guarded),
		"to_own": braces("%s", toOwn), "to_virtual": braces("%s", toVirtual),
	}
}

// braces writes an anonymous set; of no elements, nothing.
func braces[T any](format string, elements []T) string {
	if len(elements) == 0 {
		return ""
	}
	texts := make([]string, len(elements))
	for i, e := range elements {
		texts[i] = fmt.Sprintf(format, e)
	}
	return "{ " + strings.Join(texts, ", ") + " }"
}
