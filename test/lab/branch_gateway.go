//go:build linux

package main

import (
	"strings"
	"time"
)

// branchShort needs no package beyond those of make full.
func branchShort() scenario {
	return scenario{
		id: "branch", about: "two equal LANs at once, behind a kernel and a userspace gateway", limit: 3 * time.Minute, short: true,
		run: func(t *runner) {
			const page = `sed -n '/^\r$/q'; printf 'HTTP/1.0 200 OK\r\n\r\n'; echo `
			c := t.company()
			sites := map[string][]string{}
			for _, mode := range []string{"kernel", "userspace"} {
				b := c.branch(mode)
				b.gateway(mode+"-gw").up("--tun", mode)
				web := b.host(mode+"-web", 10)
				t.serve(web.name, 80, page+mode)
				sites[mode] = []string{b.route(branchLAN).at(web.address), b.route(branchLAN6).at(web.address6), b.adopt("web", web)}
			}
			c.grant(packets("laptop", "kernel-lan", "tcp:80"), packets("laptop", "userspace-lan", "tcp:80"), packets("c1", "*", "*"))
			for mode, hosts := range sites {
				for _, host := range hosts {
					c.laptop.fetches(httpURL(host, 80), mode)
				}
				c.c1.cannotFetch(httpURL(hosts[0], 80), "by a grant on *")
			}
		},
	}
}

func branchGateway(mode string) scenario {
	return scenario{
		id: "branch-" + mode, about: "TCP, UDP and ping through a " + mode + " gateway, in both families, within the grant", limit: 3 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			paris := c.branch("paris")
			laptop := c.laptop
			gw := paris.gateway("gw")
			if mode == "userspace" {
				gw.dropRoot()
			}
			gw.up()
			web := paris.host("web", 10).services()
			other := paris.host("other", 11).nginx()
			v4 := paris.route(branchLAN, "--tag", "office")
			v6 := paris.route(branchLAN6, "--tag", "office")
			virtual := v4.at(web.address)
			addresses := []string{virtual, v6.at(web.address6), web.address, web.address6}
			c.settle()
			laptop.cannotFetch(httpURL(virtual, 80), "without a grant")
			c.grant(packets("*", "*", "*"))
			laptop.cannotFetch(httpURL(virtual, 80), "by a grant on *")

			c.grant(packets("laptop", "tag:office", "*"))
			laptop.exchanges(web, addresses...)
			laptop.fetches(httpURL(virtual, 80)+"/from", gw.address)
			if s := laptop.site("paris"); s.Gateways[0].Mode != mode || s.Routes[0].ServedBy != gw.name {
				t.fail("the site is listed as %+v", s)
			}
			if absent := v4.at("192.168.1.99"); laptop.pingable(absent) || laptop.connects(absent) {
				t.fail("the gateway answers for a host that does not exist")
			}
			t.serve(gw.name, 80, "cat")
			if laptop.connects(gw.overlayIPv4()) {
				t.fail("a grant on the LAN opens the gateway's overlay address")
			}

			live := laptop.openConnection(virtual, counterPort)
			flow := laptop.dialUDP("", virtual, echoPort)
			t.until(verbTime, "UDP is echoed", func() bool { return echoed(flow, 100) })
			paris.adopt("web", web)
			c.grant(packets("laptop", "web", "tcp:80"))
			t.until(10*time.Second, "the UDP flow ends with its grant", func() bool { return !echoed(flow, 100) })
			live.cut()
			for _, address := range []string{virtual, web.address} {
				laptop.fetches(httpURL(address, 80), web.name)
				laptop.cannotFetch(httpURL(address, 8080), "outside the grant's ports")
			}
			laptop.cannotFetch(httpURL(v4.at(other.address), 80), "by a grant on its neighbour")

			gw.stop()
			if rules := t.in(gw.name, "nft", "list", "ruleset"); rules != "" {
				t.fail("the gateway left rules behind:\n%s", rules)
			}
			c.c1.crash()
			gw.up()
			laptop.fetches(httpURL(virtual, 80), web.name)
		},
	}
}

// forwarding is a machine's nftables rules, and the forwarding sysctls that are on.
func (m *machine) forwarding() string {
	return m.t.in(m.name, "sh", "-c", "nft list ruleset; grep 1 /proc/sys/net/*/conf/*/forwarding || true")
}

func branchKilled() scenario {
	return scenario{
		id: "branch-killed", about: "what a killed gateway leaves is removed by a start in userspace mode, and by leave", limit: 3 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			paris := c.office("paris")
			gw := paris.gw
			c.grant(packets("laptop", "paris-lan", "*"))
			kill := func() {
				c.laptop.fetches(httpURL(paris.web4, 80), paris.web.name)
				gw.crash()
				if gw.forwarding() == "" {
					t.fail("there is nothing to remove")
				}
			}
			kill()
			gw.up("--tun", "userspace")
			t.until(verbTime, "the start has removed it", func() bool { return gw.forwarding() == "" })
			c.laptop.fetches(httpURL(paris.web4, 80), paris.web.name)
			gw.stop()
			gw.up("--tun", "kernel")
			kill()
			gw.must("leave", "--yes")
			if left := gw.forwarding(); left != "" {
				t.fail("after leave the machine still has:\n%s", left)
			}
		},
	}
}

// hint is what status advises for a problem; empty if the machine does not have it.
func (m *machine) hint(code string) string {
	type problem struct{ Code, Hint string }
	for _, p := range want[struct{ Problems []problem }](m, "status").Problems {
		if p.Code == code {
			return p.Hint
		}
	}
	return ""
}

func branchFirewall() scenario {
	return scenario{
		id: "branch-firewall", about: "a FORWARD policy of drop is named, and the advice mends it", limit: 6 * time.Minute,
		run: func(t *runner) {
			const blocked = "forwarding-blocked"
			c := t.company()
			paris := c.branch("paris")
			gw := paris.gateway("gw")
			gw.up()
			web := paris.host("web", 10).nginx()
			v4 := httpURL(paris.route(branchLAN).at(web.address), 80)
			v6 := httpURL(paris.route(branchLAN6).at(web.address6), 80)
			c.grant(packets("laptop", "paris-lan", "tcp:80"))
			for _, firewall := range []struct{ url, setup string }{
				{v4, "iptables -N DOCKER-USER; iptables -A DOCKER-USER -j RETURN; iptables -A FORWARD -j DOCKER-USER; iptables -P FORWARD DROP"},
				{v6, "ip6tables -P FORWARD DROP"},
				{v4, "nft 'add table inet office; add chain inet office forward { type filter hook forward priority 0; policy drop; }'"},
			} {
				c.laptop.fetches(firewall.url, web.name)
				t.in(gw.name, "sh", "-ec", firewall.setup)
				c.laptop.cannotFetch(firewall.url, "after "+firewall.setup)
				t.until(time.Minute, "status names the firewall", func() bool { return gw.hint(blocked) != "" })
				advice := gw.hint(blocked)
				t.say("the advice is: %s", advice)
				t.until(time.Minute, "the laptop shows the advice", func() bool {
					out, err := c.laptop.command(t.ctx, "gateway", "sites").CombinedOutput()
					return err == nil && strings.Contains(string(out), advice)
				})
				t.in(gw.name, "sh", "-ec", strings.ReplaceAll(advice, "sudo ", ""))
				c.laptop.fetches(firewall.url, web.name)
				t.until(time.Minute, "the problem is gone", func() bool { return gw.hint(blocked) == "" })
			}
			t.in(gw.name, "nft", "flush", "ruleset") // as a reload of nftables.service does
			c.laptop.fetches(v4, web.name)
		},
	}
}
