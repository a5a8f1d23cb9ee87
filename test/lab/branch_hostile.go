//go:build linux

package main

import (
	"fmt"
	"strings"
	"time"
)

func branchBadRoutes() scenario {
	return scenario{
		id: "branch-bad-routes", about: "default, overlapping and unsigned routes are not installed", limit: 2 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			paris := c.branch("paris")
			laptop := c.laptop
			uplink := &branch{router: t.router("uplink", PortRestricted)}
			gw, _ := paris.dualHomedGateway("gw", uplink.lan)
			gw.up()
			web := paris.host("web", 10).nginx()
			unsigned := uplink.host("unsigned", 10).nginx()
			signed := paris.route(branchLAN)
			c.grant(packets("*", "paris-lan", "*"), packets("*", "*", "*"))
			laptop.fetches(httpURL(web.address, 80), web.name)

			overlay := gw.overlay()
			for _, prefix := range []string{
				"0.0.0.0/0", "::/0", "0.0.0.0/1", "128.0.0.0/1", "127.0.0.0/8", "224.0.0.0/24", "fe80::/64",
				overlay[0] + "/32", overlay[1] + "/128", signed.Virtual.String(), "192.168.1.128/25", "192.168.0.0/16",
			} {
				_, err := c.c1.try("gateway", "routes", "add", prefix, "--site", "paris")
				if code := exitCode(err); code != 2 && code != 5 {
					t.fail("%s is not refused as invalid or conflicting: %v", prefix, err)
				}
				t.say("%v", err)
			}
			if _, err := gw.try("gateway", "routes", "add", uplink.lan.prefix+"0/24", "--site", "paris"); exitCode(err) != 3 {
				t.fail("a gateway is not denied a route of its own making: %v", err)
			}
			if routes := c.c1.site("paris").Routes; len(routes) != 1 {
				t.fail("the routes are %v", routes)
			}
			laptop.mustNotTunnel(c.c1.address)
			for address, name := range map[string]string{unsigned.address: unsigned.name, web.address6: web.name} {
				gw.fetches(httpURL(address, 80), name)
				laptop.mustNotTunnel(address)
				t.ip("-n", laptop.name, "route", "add", address, "dev", "warren0")
				laptop.cannotFetch(httpURL(address, 80), "by a route added by hand")
			}

			// Forwarding was switched on for the mesh, not between the gateway's other networks.
			arrived := web.echoServer()
			t.ip("-n", unsigned.name, "route", "add", branchLAN, "via", gw.address)
			unsigned.sendUDP("", web.address, "stranger")
			gw.delivers(web.address, arrived)
			if arrived.count("stranger") > 0 {
				t.fail("the gateway forwards from its uplink into the LAN")
			}
		},
	}
}

func (m *machine) sendUDP(from, to, text string) {
	conn := m.dialUDP(from, to, echoPort)
	defer conn.Close()
	_, err := conn.Write([]byte(text))
	m.t.check(err)
}

// delivers waits until a server has counted a new datagram from this machine.
func (m *machine) delivers(to string, server *echoServer) {
	text := fmt.Sprint(m.t.rand.Uint64())
	m.t.until(verbTime, m.name+" delivers to "+to, func() bool {
		m.sendUDP("", to, text)
		return server.count(text) > 0
	})
}

// branchSpoofing grants every forged source everything, so that only the check
// of the source stands in the way.
func branchSpoofing() scenario {
	return scenario{
		id: "branch-spoofing", about: "a LAN host that forges overlay addresses delivers no packet", limit: 3 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			paris := c.office("paris")
			lyon := c.office("lyon")
			gw := paris.gw
			honest := paris.web
			rogue := paris.host("rogue", 66)
			victim := lyon.host("victim", 20)
			paris.adopt("honest", honest)
			paris.adopt("honest6", honest.ipv6())
			c.grant(`{"src": ["*", "honest", "honest6", "lyon-lan"], "dst": ["*", "paris-lan", "lyon-lan"], "ip": ["*"]}`)
			t.in(gw.name, "sysctl", "-qw", "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.eth0.rp_filter=0")
			t.in(rogue.name, "sysctl", "-qw", "net.ipv6.ip_nonlocal_bind=1")
			t.nft(gw.name, fmt.Sprintf(`table inet wire { chain in {
				type filter hook prerouting priority -500; ether saddr %s udp dport %d counter; }; }`,
				strings.TrimSpace(t.in(rogue.name, "cat", "/sys/class/net/eth0/address")), echoPort))

			atGateway := gw.echoServer()
			targets := []struct {
				addresses [2]string
				server    *echoServer
				control   *machine // may send there
			}{
				{gw.overlay(), atGateway, c.c1},
				{[2]string{gw.address, paris.gateway6()}, atGateway, honest.machine},
				{c.laptop.overlay(), c.laptop.echoServer(), honest.machine},
				{[2]string{lyon.v4.at(victim.address), lyon.v6.at(victim.address6)}, victim.echoServer(), honest.machine},
			}
			paris.staticRoutes(rogue.name, "0.0.0.0/0", "::/0")
			paris.staticRoutes(honest.name, "0.0.0.0/0", "::/0")
			sent := 0
			for _, source := range [][2]string{c.c1.overlay(), gw.overlay(), {paris.web4, paris.web6}, {lyon.web4, lyon.web6}} {
				for family, from := range source {
					t.ip("-n", rogue.name, "addr", "add", from, "dev", "lo")
					for _, target := range targets {
						to := target.addresses[family]
						if to == from {
							continue // would not leave the host
						}
						target.control.delivers(to, target.server)
						for range 10 {
							rogue.sendUDP(from, to, "forged")
							sent++
						}
						t.until(10*time.Second, "the forged packets have reached the gateway's interface", func() bool {
							return strings.Contains(t.in(gw.name, "nft", "list", "table", "inet", "wire"), fmt.Sprintf("packets %d ", sent))
						})
						target.control.delivers(to, target.server)
						if n := target.server.count("forged"); n > 0 {
							t.fail("%d packets forged as %s were delivered to %s", n, from, to)
						}
					}
					t.ip("-n", rogue.name, "addr", "del", from, "dev", "lo")
				}
			}
			t.figure("forged_and_dropped", sent)
		},
	}
}
