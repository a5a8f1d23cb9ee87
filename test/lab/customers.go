//go:build linux

package main

import (
	"fmt"
	"time"
)

// customerOffice is a customer's "Main Office", with a gateway, a member tagged web, and a LAN
// host dc1. Both customers use the same LAN addresses.
type customerOffice struct {
	gw, web *machine
	dc1     *host
	// webAddress is an overlay address, and dc1Address a virtual one.
	webAddress, dc1Address string
	lan                    route
}

func (c *company) customerOffice(code string) *customerOffice {
	b := c.branch(code)
	o := &customerOffice{}
	o.gw = c.t.enrol(c.c1, code+"-gw", b.lan, "--role", "gateway", "--customer", code, "--site", code+"/Main Office")
	o.gw.up()
	o.web = c.t.enrol(c.c1, code+"-web", c.t.internet(), "--customer", code, "--tag", "web")
	o.web.up()
	(&host{machine: o.web}).nginx()
	o.dc1 = b.host(code+"-dc1", 10).nginx()
	o.lan = want[route](c.c1, "gateway", "routes", "add", branchLAN, "--site", code+"-main-office")
	c.c1.must("gateway", "adopt", "dc1", o.dc1.address, "--site", code+"-main-office")
	o.webAddress, o.dc1Address = o.web.overlayIPv4(), o.lan.at(o.dc1.address)
	return o
}

// cutOffFrom waits until m has no way to a web server, and ends the scenario if it answers pings.
func (m *machine) cutOffFrom(address, why string) {
	m.t.until(verbTime, m.name+" loses "+address+" "+why, func() bool { return m.fetch(httpURL(address, 80)) == "" })
	m.cannotFetch(httpURL(address, 80), why)
	if m.pingable(address) {
		m.t.fail("%s pings %s %s", m.name, address, why)
	}
}

func customers() scenario {
	return scenario{
		id: "customers", about: "packets pass between two customers only by a grant that says so", limit: 6 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			acme := c.customerOffice("acme")
			bolt := c.customerOffice("bolt")
			t.ip("-n", acme.dc1.name, "route", "replace", bolt.lan.Virtual.String(), "via", acme.gw.address)
			boltWeb := httpURL(bolt.webAddress, 80)
			boltDC := httpURL(bolt.dc1Address, 80)

			const everybody = `{"src": ["*", "dc1"], "dst": ["tag:web", "dc1"], "ip": ["tcp:80"]`
			c.grant(everybody + "}")
			acme.web.fetches(boltWeb, "bolt-web")
			acme.web.fetches(boltDC, "bolt-dc1")
			acme.dc1.fetches(boltDC, "bolt-dc1")

			c.c1.must("customers", "add", "acme", "--name", "Acme", "--yes")
			c.settle()
			acme.web.cutOffFrom(bolt.webAddress, "once customers are boundaries")
			acme.web.cutOffFrom(bolt.dc1Address, "behind the other customer's gateway")
			acme.dc1.cutOffFrom(bolt.dc1Address, "from LAN to LAN")
			bolt.web.cutOffFrom(acme.webAddress, "in the other direction")
			acme.web.fetches(httpURL(acme.dc1Address, 80), "acme-dc1")
			c.laptop.fetches(boltDC, "bolt-dc1")

			c.grant(everybody + `, "within": "each"}`)
			c.laptop.cannotFetch(boltDC, "from outside the template's customers")
			bolt.web.fetches(boltDC, "bolt-dc1")
			acme.web.cutOffFrom(bolt.dc1Address, "by a template")

			c.c1.must("device", "set", "acme-web", "--customer", "bolt", "--yes")
			acme.web.fetches(boltDC, "bolt-dc1")
			acme.web.cutOffFrom(acme.dc1Address, "after moving to the other customer")
			c.c1.must("device", "set", "acme-web", "--customer", "acme", "--yes")

			c.grant(packets("customer:acme", "customer:bolt", "tcp:80"))
			acme.web.fetches(boltWeb, "bolt-web")
			acme.dc1.fetches(boltDC, "bolt-dc1")
			bolt.web.cannotFetch(httpURL(acme.webAddress, 80), "against the grant's direction")

			end := time.Now().Add(20 * time.Second)
			c.grant(fmt.Sprintf(`%s, "across": true, "until": %q}`, everybody, end.Format(time.RFC3339)))
			bolt.web.fetches(httpURL(acme.webAddress, 80), "acme-web")
			c.c1.stop()
			t.pause(time.Until(end))
			bolt.web.cutOffFrom(acme.webAddress, "after the grant's end, without a controller")
		},
	}
}
