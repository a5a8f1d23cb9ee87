//go:build linux

package main

import (
	"os"
	"strings"
	"time"
)

// office is a branch with a kernel gateway, a host at .10 and both routes signed.
type office struct {
	*branch

	gw     *machine
	web    *host
	v4, v6 route
	// web4 and web6 are the host's virtual addresses.
	web4, web6 string
}

func (c *company) office(site string) *office {
	o := &office{branch: c.branch(site)}
	o.gw = o.gateway(site + "-gw")
	o.gw.up()
	o.web = o.host(site+"-web", 10).services()
	o.v4, o.v6 = o.route(branchLAN), o.route(branchLAN6)
	o.web4, o.web6 = o.v4.at(o.web.address), o.v6.at(o.web.address6)
	return o
}

// staticRoutes has a namespace in the LAN send to these destinations by the gateway.
func (o *office) staticRoutes(ns, ipv4, ipv6 string) {
	o.t.ip("-n", ns, "route", "replace", ipv4, "via", o.gw.address)
	o.t.ip("-n", ns, "route", "replace", ipv6, "via", o.gateway6())
}

func (o *office) gateway6() string { return o.lan.prefix6 + o.gw.address[len(o.lan.prefix):] }

func branchOverlap() scenario {
	return scenario{
		id: "branch-overlap", about: "two equal LANs by name and virtual address; the own prefix only while it is unique", limit: 3 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			paris := c.office("paris")
			laptop := c.laptop
			own4 := paris.web.address
			own6 := paris.web.address6
			c.grant(packets("laptop", "paris-lan", "*"))
			laptop.fetches(httpURL(own4, 80), "paris-web")
			laptop.fetches(httpURL(own6, 80), "paris-web")
			live := laptop.openConnection(paris.web4, counterPort)

			lyon := c.office("lyon")
			t.until(verbTime, "the shared prefixes are not routed", func() bool { return !laptop.tunnels(own4) && !laptop.tunnels(own6) })
			laptop.cannotFetch(httpURL(lyon.web4, 80), "by a grant on the other site")
			c.grant(packets("laptop", "paris-lan", "*"), packets("laptop", "lyon-lan", "*"))
			for _, o := range []*office{paris, lyon} {
				laptop.exchanges(o.web, o.web4, o.web6)
				laptop.fetches(httpURL(o.adopt("printer", o.web), 80), o.web.name)
				laptop.fetches(httpURL(o.adopt("printer6", o.web.ipv6()), 80), o.web.name)
			}
			laptop.mustNotTunnel(own4, own6)

			c.c1.must("gateway", "routes", "remove", branchLAN, "--site", "lyon", "--yes")
			laptop.fetches(httpURL(own4, 80), "paris-web")
			laptop.cannotFetch(httpURL(lyon.web4, 80), "after its route was removed")
			live.echoes(verbTime)
			live.close()
		},
	}
}

func branchSiteToSite() scenario {
	return scenario{
		id: "branch-site-to-site", about: "hosts with equal addresses in two LANs reach each other, in the direction granted", limit: 3 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			paris := c.office("paris")
			lyon := c.office("lyon")
			paris.staticRoutes(paris.name, lyon.v4.Virtual.String(), lyon.v6.Virtual.String())
			lyon.staticRoutes(lyon.name, paris.v4.Virtual.String(), paris.v6.Virtual.String())
			c.grant(packets("*", "*", "*"), packets("*", "lyon-lan", "*"))
			paris.gw.fetches(httpURL(lyon.web4, 80), "lyon-web")
			paris.web.cannotFetch(httpURL(lyon.web4, 80), "by its gateway's grant")

			c.grant(packets("paris-lan", "lyon-lan", "*"))
			paris.web.exchanges(lyon.web, lyon.web4, lyon.web6)
			lyon.web.cannotFetch(httpURL(paris.web4, 80), "against the grant's direction")
			lyon.web.cannotFetch(httpURL(paris.web6, 80), "against the grant's direction")

			c.grant(packets("lyon-lan", "paris-lan", "*"), packets("paris-lan", "laptop", "tcp:80"))
			lyon.web.exchanges(paris.web, paris.web4, paris.web6)
			(&host{machine: c.laptop}).nginx()
			laptop := c.laptop.overlay()
			paris.staticRoutes(paris.name, laptop[0], laptop[1])
			paris.web.fetches(httpURL(laptop[0], 80)+"/from", paris.web4)
			paris.web.fetches(httpURL(laptop[1], 80)+"/from", paris.web6)
			paris.web.cannotFetch(httpURL(laptop[0], 8080), "outside the grant's ports")
		},
	}
}

func branchAtHome() scenario {
	return scenario{
		id: "branch-at-home", about: "a laptop reaches the LAN it is in directly, and may refuse routes", limit: 3 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			paris := c.office("paris")
			laptop := c.laptop
			own4 := paris.web.address
			own6 := paris.web.address6
			c.grant(packets("laptop", "paris-lan", "*"))
			laptop.fetches(httpURL(own4, 80)+"/from", paris.gw.address)

			laptop.move(paris.lan)
			laptop.fetches(httpURL(own4, 80)+"/from", laptop.address)
			laptop.fetches(httpURL(paris.web4, 80), "paris-web")
			laptop.mustNotTunnel(own4, own6)
			paris.gw.mustNotTunnel(own4, own6)

			home := c.branch("home") // no site, but the same addresses
			home.host("television", 10).nginx()
			laptop.move(home.lan)
			laptop.fetches(httpURL(paris.web4, 80), "paris-web")
			laptop.fetches(httpURL(own4, 80), "television")
			laptop.fetches(httpURL(own6, 80), "television")

			laptop.move(c.cafe.lan)
			laptop.fetches(httpURL(own4, 80), "paris-web")

			laptop.crash()
			laptop.up("--accept-routes=false")
			laptop.reaches(paris.gw.name, verbTime, "somehow", func(path) bool { return true })
			laptop.mustNotTunnel(own4, own6, paris.web4, paris.web6)
			paris.adopt("web", paris.web)
			c.settle()
			if _, err := laptop.try("ping", "web"); exitCode(err) != 3 || !strings.Contains(err.Error(), "--accept-routes") {
				t.fail("ping does not say that routes are refused: %v", err)
			}
			laptop.stop()
			laptop.up("--accept-routes=true")
			laptop.fetches(httpURL(paris.web4, 80), "paris-web")
		},
	}
}

func branchPrivateMachine() scenario {
	return scenario{
		id: "branch-private-machine", about: "a private machine routes its one service, and none of its owner's own traffic", limit: 3 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			paris := c.office("paris")
			paris.adopt("intranet", paris.web)
			other := paris.v4.at(paris.host("payroll", 20).nginx().address)

			// The owner's own server has an address of the firm's LAN, and lies behind the default route.
			home := t.router("home", PortRestricted)
			nas := &host{machine: &machine{t: t, name: home.name, address: paris.web.address}}
			t.check(os.Mkdir(nas.state(), 0o700))
			t.ip("-n", home.name, "addr", "add", nas.address+"/32", "dev", "lo")
			nas.nginx()

			pc := t.enrol(c.c1, "pc", home.lan, "--owner-device", "--service", "intranet:80", "--yes")
			pc.up()
			pc.fetches(httpURL(paris.web4, 80), "paris-web")
			pc.cannotFetch(httpURL(paris.web4, 8080), "outside the service's port")
			pc.fetches(httpURL(nas.address, 80), "home")
			pc.mustNotTunnel(nas.address, paris.web.address6, paris.gw.address, other)
		},
	}
}
